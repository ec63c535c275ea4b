# h2o and libraft, compiled from the sources that scripts/sources pins, and linked in. Their own
# build files would need libraries and tools for parts that we do not use.
set(unpacked ${CMAKE_BINARY_DIR}/sources)
set(get_sources ${CMAKE_CURRENT_LIST_DIR}/../scripts/sources)
file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/../http/patches/*.patch)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${get_sources} ${patches})
execute_process(COMMAND ${get_sources} ${unpacked} OUTPUT_QUIET RESULT_VARIABLE failed)
if(failed)
    message(FATAL_ERROR "cannot get the sources of h2o and libraft: see the lines above.")
endif()

# Their warnings are not ours to mend, but the sanitizers check them like our own code.
function(add_foreign_library name folder)
    list(TRANSFORM ARGN PREPEND ${unpacked}/${folder}/)
    add_library(${name} STATIC ${ARGN})
    target_include_directories(${name} SYSTEM PUBLIC ${unpacked}/${folder}/include)
    target_compile_definitions(${name} PRIVATE _GNU_SOURCE _FILE_OFFSET_BITS=64)
    target_compile_options(${name} PRIVATE -w -fno-strict-aliasing)
    if(POSTOFFICE_SANITIZE)
        target_compile_options(${name} PRIVATE -fsanitize=${POSTOFFICE_SANITIZE}
            -fno-omit-frame-pointer -fno-sanitize-recover=all)
    endif()
endfunction()

# The step core, without its own I/O.
file(GLOB files RELATIVE ${unpacked}/raft ${unpacked}/raft/src/*.c)
list(FILTER files EXCLUDE REGEX "src/(uv|fixture|syscall|compress)")
add_foreign_library(libraft raft ${files})
target_compile_definitions(libraft PRIVATE V0_ENABLED)
set_target_properties(libraft PROPERTIES OUTPUT_NAME raft)

file(GLOB files RELATIVE ${unpacked}/h2o ${unpacked}/h2o/lib/common/*.c ${unpacked}/h2o/lib/core/*.c
    ${unpacked}/h2o/lib/http2/*.c ${unpacked}/h2o/deps/libyrmcds/*.c)
list(FILTER files EXCLUDE REGEX "/(yc.*|counter|set_compression|file|serverutil|logconf)\\.c$")
add_foreign_library(h2o h2o ${files} lib/http1.c lib/tunnel.c lib/handler/chunked.c
    lib/handler/headers_util.c lib/handler/mimemap.c deps/cloexec/cloexec.c
    deps/picohttpparser/picohttpparser.c)
foreach(folder cloexec golombset klib libgkc libyrmcds picohttpparser yoml)
    target_include_directories(h2o SYSTEM PUBLIC ${unpacked}/h2o/deps/${folder})
endforeach()
target_compile_definitions(h2o PUBLIC H2O_USE_LIBUV=0)
target_link_libraries(h2o PUBLIC PkgConfig::OPENSSL Threads::Threads m)
# It adds 0 to NULL, and passes NULL with a length of 0.
if(POSTOFFICE_SANITIZE)
    target_compile_options(h2o PRIVATE -fno-sanitize=pointer-overflow,nonnull-attribute)
    target_compile_definitions(h2o PRIVATE H2O_NO_RECYCLE)
endif()
# It reads what strangers send, so it is fuzzed too.
if(POSTOFFICE_FUZZ)
    target_compile_options(h2o PRIVATE -fsanitize=fuzzer-no-link)
endif()
