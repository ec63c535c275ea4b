# Every fuzz_NAME.c is one target, with its seeds in corpus/NAME. With libFuzzer
# (POSTOFFICE_FUZZ) `ninja fuzz` builds them and scripts/fuzz runs them; without
# it each is a unit test that goes through its seeds.
file(GLOB fuzz_sources CONFIGURE_DEPENDS fuzz_*.c)
add_custom_target(fuzz)
foreach(source ${fuzz_sources})
    get_filename_component(name ${source} NAME_WE)
    string(REPLACE "fuzz_" "" seeds ${name})
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE http targets storage raftlog base
        PkgConfig::JANSSON)
    add_dependencies(fuzz ${name})
    if(POSTOFFICE_FUZZ)
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
        target_sources(${name} PRIVATE replay.c)
        add_test(NAME fuzz/${seeds}
            COMMAND ${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${seeds})
        set_tests_properties(fuzz/${seeds} PROPERTIES TIMEOUT 300 LABELS sanitize)
    endif()
endforeach()

target_link_libraries(fuzz_file PRIVATE cli)
target_link_libraries(fuzz_texts PRIVATE replication)
foreach(name request http1 http2)
    target_sources(fuzz_${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/unit/http/fake_backend.c)
endforeach()
target_link_libraries(fuzz_access PRIVATE access PkgConfig::OPENSSL)
