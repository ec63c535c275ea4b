# The hardening of a Debian package, for every build and for h2o and libraft too.
include(CheckCCompilerFlag)
include(CheckSymbolExists)

add_compile_options(-fPIE -fstack-protector-strong -fstack-clash-protection)
add_link_options(-pie LINKER:-z,relro,-z,now,-z,noexecstack)

# Control-flow protection has one flag for x86-64, and another for ARM.
check_c_compiler_flag(-fcf-protection HAS_CF_PROTECTION)
if(HAS_CF_PROTECTION)
    add_compile_options(-fcf-protection)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    add_compile_options(-mbranch-protection=standard)
endif()

# A level that the compiler or the packager has chosen stays. It needs optimization, and would hide
# calls from the sanitizers.
set(CMAKE_REQUIRED_FLAGS -O2)
check_symbol_exists(_FORTIFY_SOURCE "" HAS_FORTIFY_LEVEL)
unset(CMAKE_REQUIRED_FLAGS)
if(NOT HAS_FORTIFY_LEVEL AND NOT POSTOFFICE_SANITIZE)
    add_compile_options($<$<CONFIG:Release,RelWithDebInfo,MinSizeRel>:-D_FORTIFY_SOURCE=3>)
endif()
