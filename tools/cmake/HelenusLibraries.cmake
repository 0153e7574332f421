# Finds the libraries of tools/dependencies.txt, and checks their versions. The library libNAME
# becomes the target NAME. All problems are reported together.
#
# A library may be under any prefix in CMAKE_PREFIX_PATH, or wherever pkg-config says. Some libraries
# are installed without a file for pkg-config; their version is then not checked, except LMDB's.
include_guard()

# The host's pkg-config describes the host's libraries, which a cross build cannot use.
if(NOT CMAKE_CROSSCOMPILING)
    find_package(PkgConfig QUIET)
endif()
# The installed programs find a library under another prefix too.
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)

# helenus_find_library(<name> <header> <module> <minimum> <problem_out>)
function(helenus_find_library name header module minimum problem_out)
    if(PKG_CONFIG_FOUND AND NOT (${name}_INCLUDE_DIR AND ${name}_LIBRARY))
        pkg_check_modules(PC_${name} QUIET ${module})
    endif()
    find_path(${name}_INCLUDE_DIR ${header}
        HINTS ${PC_${name}_INCLUDE_DIRS} ${PC_${name}_INCLUDEDIR})
    find_library(${name}_LIBRARY ${name} HINTS ${PC_${name}_LIBRARY_DIRS} ${PC_${name}_LIBDIR})
    mark_as_advanced(${name}_INCLUDE_DIR ${name}_LIBRARY)
    if(NOT ${name}_INCLUDE_DIR OR NOT ${name}_LIBRARY)
        set(${problem_out} "lib${name} ${minimum} or later, with ${header}, was not found" PARENT_SCOPE)
        return()
    endif()

    # pkg-config may know another copy than the one that was found.
    set(is_described OFF)
    if(PC_${name}_FOUND AND PC_${name}_INCLUDEDIR)
        cmake_path(IS_PREFIX PC_${name}_INCLUDEDIR ${${name}_INCLUDE_DIR} NORMALIZE is_described)
    endif()
    if(is_described AND PC_${name}_VERSION VERSION_LESS minimum)
        set(${problem_out} "${${name}_LIBRARY} is version ${PC_${name}_VERSION}, \
but ${minimum} or later is needed" PARENT_SCOPE)
        return()
    endif()
    add_library(${name} UNKNOWN IMPORTED GLOBAL)
    set_target_properties(${name} PROPERTIES IMPORTED_LOCATION ${${name}_LIBRARY}
        INTERFACE_INCLUDE_DIRECTORIES ${${name}_INCLUDE_DIR})
    set_property(GLOBAL APPEND PROPERTY HELENUS_INCLUDE_DIRS ${${name}_INCLUDE_DIR})
endfunction()

# helenus_read_numbers(<header> <numbers_out> <macro>...): the values of the macros, joined by dots.
function(helenus_read_numbers header numbers_out)
    file(READ ${header} text)
    set(numbers "")
    foreach(macro ${ARGN})
        string(REGEX MATCH "#define[ \t]+${macro}[ \t]+([0-9]+)" definition "${text}")
        list(APPEND numbers "${CMAKE_MATCH_1}")
    endforeach()
    list(JOIN numbers . numbers)
    set(${numbers_out} ${numbers} PARENT_SCOPE)
endfunction()

# Helenus reads LMDB's pages itself, so a newer LMDB can be as wrong as an older one.
function(helenus_check_lmdb problem_out)
    set(range ${CMAKE_SOURCE_DIR}/storage/kv/kv_version.h)
    set(header ${lmdb_INCLUDE_DIR}/lmdb.h)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${range} ${header})
    helenus_read_numbers(${range} oldest KV_LMDB_MAJOR KV_LMDB_MINOR KV_LMDB_PATCH_MIN)
    helenus_read_numbers(${range} newest KV_LMDB_MAJOR KV_LMDB_MINOR KV_LMDB_PATCH_MAX)
    helenus_read_numbers(${header} found MDB_VERSION_MAJOR MDB_VERSION_MINOR MDB_VERSION_PATCH)
    if(found VERSION_LESS oldest OR found VERSION_GREATER newest)
        set(${problem_out} "${header} is LMDB ${found}, but Helenus supports only ${oldest} to \
${newest}: see \"LMDB\" in tools/manual/install.md" PARENT_SCOPE)
    endif()
endfunction()

# Debian 12 has llhttp only as sources, in the package node-llhttp. Clears the problem if they are
# there.
function(helenus_compile_llhttp minimum problem_out)
    find_path(llhttp_SOURCE_DIR llhttp.c PATH_SUFFIXES share/llhttp)
    cmake_path(SET headers NORMALIZE ${llhttp_SOURCE_DIR}/../include/llhttp)
    if(NOT llhttp_SOURCE_DIR OR NOT EXISTS ${headers}/llhttp.h)
        return()
    endif()
    helenus_read_numbers(${headers}/llhttp.h found LLHTTP_VERSION_MAJOR LLHTTP_VERSION_MINOR)
    if(found VERSION_LESS minimum)
        return()
    endif()
    add_library(llhttp STATIC EXCLUDE_FROM_ALL
        ${llhttp_SOURCE_DIR}/api.c ${llhttp_SOURCE_DIR}/http.c ${llhttp_SOURCE_DIR}/llhttp.c)
    target_include_directories(llhttp SYSTEM PUBLIC ${headers})
    target_link_libraries(llhttp PRIVATE helenus_flags)
    # Version 8 has two parsers. The strict one checks line ends and targets as version 9 does.
    target_compile_options(llhttp PRIVATE -w -DLLHTTP_STRICT_MODE=1)
    # llhttp calls its callbacks through a pointer with another character type, which clang checks.
    target_compile_options(llhttp PRIVATE $<$<C_COMPILER_ID:Clang>:-fno-sanitize=function>)
    set(${problem_out} "" PARENT_SCOPE)
endfunction()

function(helenus_find_libraries)
    set(table ${CMAKE_SOURCE_DIR}/tools/dependencies.txt)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${table})
    set(row_pattern "^lib([^ ]+) +([a-z]+) +library +([^ ,]+),([^ ]+) +([0-9]+(\\.[0-9]+)*)")
    file(STRINGS ${table} rows REGEX "${row_pattern}")
    set(problems "")
    foreach(row ${rows})
        string(REGEX MATCH "${row_pattern}" row "${row}")
        set(name ${CMAKE_MATCH_1})
        set(tier ${CMAKE_MATCH_2})
        set(minimum ${CMAKE_MATCH_5})
        set(problem "")
        helenus_find_library(${name} ${CMAKE_MATCH_3} ${CMAKE_MATCH_4} ${minimum} problem)
        if(name STREQUAL lmdb AND NOT problem)
            helenus_check_lmdb(problem)
        elseif(name STREQUAL llhttp AND problem)
            helenus_compile_llhttp(${minimum} problem)
        endif()
        if(problem)
            # The next attempt searches again.
            unset(${name}_INCLUDE_DIR CACHE)
            unset(${name}_LIBRARY CACHE)
            unset(PC_${name}_FOUND CACHE)
        endif()
        if(problem AND tier STREQUAL try)
            string(APPEND problems "  ${problem}\n")
        elseif(problem)
            message(STATUS "For the tests: ${problem}")
        endif()
    endforeach()
    if(problems)
        message(FATAL_ERROR "These libraries are missing or have the wrong version:\n${problems}"
            "tools/setup --tier try installs what is missing. To use a library under another "
            "prefix, add that prefix to CMAKE_PREFIX_PATH.")
    endif()
endfunction()

helenus_find_libraries()
