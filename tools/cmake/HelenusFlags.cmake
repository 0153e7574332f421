# Compiler and linker flags, the same for every target of the project.
include_guard()
include(CheckCCompilerFlag)
include(CheckLinkerFlag)
include(HelenusVersion)

add_library(helenus_flags INTERFACE)
target_compile_definitions(helenus_flags INTERFACE _GNU_SOURCE HELENUS_VERSION="${PROJECT_VERSION}")
target_include_directories(helenus_flags INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/generated)

# Frame pointers stay, so that profilers and crash reports see whole stacks at no measurable cost.
# Strict aliasing is off: rows and frames are read out of byte strings in many places.
target_compile_options(helenus_flags INTERFACE
    -fno-omit-frame-pointer -fno-strict-aliasing -fno-common -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=
    -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition -Wvla
    -Wimplicit-fallthrough -Wpointer-arith -Wwrite-strings -Wundef -Wformat=2 -Wnested-externs
    -Wredundant-decls)
# ccache passes the sources by relative paths. Messages and stacks name them from the root as well.
file(RELATIVE_PATH to_sources ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
target_compile_options(helenus_flags INTERFACE -ffile-prefix-map=${to_sources}=)
# A fused multiply-add rounds once, so functions and similarities would differ between nodes.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    target_compile_options(helenus_flags INTERFACE -ffp-contract=off)
endif()
foreach(flag logical-op duplicated-cond alloc-zero)
    string(MAKE_C_IDENTIFIER "HAVE_W${flag}" have)
    check_c_compiler_flag(-W${flag} ${have})
    if(${have})
        target_compile_options(helenus_flags INTERFACE -W${flag})
    endif()
endforeach()
# Warnings are errors with the compilers that the tests use. With a profile, they depend on what the
# training run did. `cmake --compile-no-warning-as-error` overrides this.
if("${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\."
   AND NOT HELENUS_PROFILE)
    set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
endif()
if(EXISTS ${CMAKE_SOURCE_DIR}/cql/base/banned.h)
    target_compile_options(helenus_flags INTERFACE
        "SHELL:-include ${CMAKE_SOURCE_DIR}/cql/base/banned.h")
endif()
target_link_options(helenus_flags INTERFACE -Wl,--as-needed -Wl,-z,relro,-z,now)

if(HELENUS_SANITIZE)
    # gcc's flow analysis sees paths that only the instrumentation adds: that one warning is off.
    target_compile_options(helenus_flags INTERFACE
        -fsanitize=${HELENUS_SANITIZE} -fno-sanitize-recover=all
        $<$<C_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    target_link_options(helenus_flags INTERFACE -fsanitize=${HELENUS_SANITIZE})
    # As clang has it. The shared one spends a tenth of a test looking for its thread's data. Some
    # distributions have only that.
    check_linker_flag(C "-fsanitize=address,undefined;-static-libasan;-static-libubsan" HAVE_STATIC_ASAN)
    if(HAVE_STATIC_ASAN)
        target_link_options(helenus_flags INTERFACE -static-libasan -static-libubsan)
    endif()
    target_compile_definitions(helenus_flags INTERFACE HELENUS_SANITIZED=1)
elseif(CMAKE_BUILD_TYPE MATCHES "^(RelWithDebInfo|Check)$")
    # A distribution's CFLAGS may have set another level.
    target_compile_options(helenus_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong)
endif()
if(HELENUS_FUZZ)
    target_compile_options(helenus_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

if(CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo AND CMAKE_C_COMPILER_ID STREQUAL GNU)
    # Link-time optimisation: 7 to 9 % fewer instructions an operation (tests/counts).
    target_compile_options(helenus_flags INTERFACE -flto=auto)
    # The warning comes of a size that an assertion has ruled out.
    target_link_options(helenus_flags INTERFACE -flto=auto -O2 -Wno-alloc-size-larger-than)
    # ar and ranlib that can read such objects.
    set(CMAKE_AR ${CMAKE_C_COMPILER_AR})
    set(CMAKE_RANLIB ${CMAKE_C_COMPILER_RANLIB})
elseif(NOT CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo AND NOT CMAKE_CROSSCOMPILING)
    # The builds with tests link hundreds of programs, and gold takes half of ld's time. mold 1.10 is
    # faster still, but with some sizes of code it makes a program that cannot be loaded.
    check_linker_flag(C -fuse-ld=gold HAVE_GOLD)
    if(HAVE_GOLD)
        target_link_options(helenus_flags INTERFACE -fuse-ld=gold -Wl,--build-id=none)
    endif()
endif()

# Optimisation by what the programs did when tools/train ran them: 9 % fewer instructions an
# operation, for twice the compiler's time. tools/build --profiled does both steps.
set(HELENUS_PROFILE "" CACHE STRING "make: programs that note what they do; use: go by these notes")
if(HELENUS_PROFILE STREQUAL make)
    target_compile_options(helenus_flags INTERFACE -fprofile-generate -fprofile-update=atomic)
    target_link_options(helenus_flags INTERFACE -fprofile-generate)
elseif(HELENUS_PROFILE STREQUAL use)
    target_compile_options(helenus_flags INTERFACE
        -fprofile-use -fprofile-partial-training -Wno-missing-profile)
    target_link_options(helenus_flags INTERFACE -fprofile-use)
endif()
