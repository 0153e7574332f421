# How a test file becomes a ctest, and which tier of tools/test runs it.
include_guard()

# helenus_test(<name> <kind> TIER <tier> [<tier with sanitizers>] COMMAND <word>...
#              [NEEDS <target>...] [TIMEOUT <seconds>] [ENVIRONMENT <name=value>...] [ALONE] [FIRST])
# One ctest, with its kind and its tier as labels. tools/test builds the target of its name before
# it runs it; a test that is no program of its own gets one here. No other test runs beside one that
# is ALONE. One that takes long is started FIRST, so that it is not left over at the end.
function(helenus_test name kind)
    cmake_parse_arguments(PARSE_ARGV 2 arg "ALONE;FIRST" "TIMEOUT" "TIER;COMMAND;NEEDS;ENVIRONMENT")
    if(CMAKE_CROSSCOMPILING AND kind MATCHES "^(unit|model)$")
        set(tier long-arm64)
        set(arg_TIMEOUT 3600) # it runs in an emulator
    elseif(HELENUS_SANITIZE STREQUAL thread AND name MATCHES "^test_run_") # these start threads
        set(tier long-tsan)
    elseif(HELENUS_SANITIZE)
        list(GET arg_TIER -1 tier)
    else()
        list(GET arg_TIER 0 tier)
    endif()
    if(NOT arg_TIMEOUT)
        set(arg_TIMEOUT 900)
    endif()
    list(POP_FRONT arg_COMMAND program)
    if(TARGET ${program})
        set(program ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${program}>)
    endif()
    cmake_path(GET CMAKE_BINARY_DIR FILENAME preset)
    add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/tools/cmake/run-test
        ${CMAKE_SOURCE_DIR}/build/test-logs/${preset}/${name}.log ${program} ${arg_COMMAND})
    set_tests_properties(${name} PROPERTIES LABELS "${kind};${tier}" TIMEOUT ${arg_TIMEOUT}
        RUN_SERIAL ${arg_ALONE} ENVIRONMENT "${HELENUS_TEST_ENVIRONMENT};${arg_ENVIRONMENT}")
    if(arg_FIRST)
        set_tests_properties(${name} PROPERTIES COST 100000)
    endif()
    if(NOT TARGET ${name})
        add_custom_target(${name})
    endif()
    if(arg_NEEDS)
        add_dependencies(${name} ${arg_NEEDS})
    endif()
endfunction()

# helenus_tiers_of(<source> <tiers_out>): what the file's line "/* Tiers: A, and B with sanitizers. */"
# says. Without such a line they are quick and sanitized.
function(helenus_tiers_of source tiers_out)
    file(STRINGS ${source} line REGEX "Tiers: " LIMIT_COUNT 1)
    if(NOT line)
        set(${tiers_out} quick sanitized PARENT_SCOPE)
    elseif(line MATCHES "Tiers: (quick|rest), and (rest|long) with sanitizers")
        string(REPLACE long long-ctest sanitized ${CMAKE_MATCH_2})
        set(${tiers_out} ${CMAKE_MATCH_1} ${sanitized} PARENT_SCOPE)
    else()
        message(FATAL_ERROR "${source}: the line of its tiers is not as tests/README.md says")
    endif()
endfunction()

# helenus_tests(<folder of tests> <prefix> <label> <libraries>...)
# Each test_<x>.c of the folder is one cmocka program <prefix>_<x> and one ctest; any other *.c
# there is a helper, linked into each of them. TEST_FOLDER is the folder, for a test's data.
# Tests spend their time in the libraries and helpers: their own code is hardly optimised.
function(helenus_tests folder prefix label)
    file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/test_*.c)
    file(GLOB helpers CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.c)
    list(FILTER helpers EXCLUDE REGEX "/test_[^/]*\\.c$")
    set(shared ${prefix}-shared)
    add_library(${shared} INTERFACE)
    target_link_libraries(${shared} INTERFACE ${ARGN} cmocka m)
    # cmocka 2 deprecates assert_in_range, but cmocka 1 lacks its successors.
    target_compile_definitions(${shared} INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS)
    if(helpers)
        add_library(${prefix}-helpers OBJECT ${helpers})
        target_link_libraries(${prefix}-helpers PRIVATE ${shared})
        set(helpers $<TARGET_OBJECTS:${prefix}-helpers>)
    endif()
    foreach(source ${tests})
        get_filename_component(name ${source} NAME_WE)
        string(REGEX REPLACE "^test_" "${prefix}_" name ${name})
        add_executable(${name} ${source} ${helpers})
        target_link_libraries(${name} PRIVATE ${shared})
        target_compile_options(${name} PRIVATE -Og)
        # An absolute path in the command keeps other clones from using the cached object.
        file(STRINGS ${source} uses_folder REGEX TEST_FOLDER LIMIT_COUNT 1)
        if(uses_folder)
            target_compile_definitions(${name} PRIVATE TEST_FOLDER="${CMAKE_SOURCE_DIR}/${folder}")
        endif()
        helenus_tiers_of(${source} tiers)
        helenus_test(${name} ${label} TIER ${tiers} COMMAND ${name})
    endforeach()
endfunction()

# helenus_fuzz_targets(<folder>): each fuzz_<x>.c is one program of that name. With HELENUS_FUZZ it
# is a libFuzzer target; otherwise replay.c gives it a main that runs the corpus through it, which
# makes every input ever found a regression test. It links the libraries whose headers it includes.
function(helenus_fuzz_targets folder)
    file(GLOB targets CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/fuzz_*.c)
    foreach(source ${targets})
        get_filename_component(name ${source} NAME_WE)
        string(REGEX REPLACE "^fuzz_" "" short ${name})
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
        file(STRINGS ${source} includes REGEX "^#include \"[^\"]+\"")
        set(libraries "")
        foreach(line ${includes})
            string(REGEX MATCH "\"(([^/]+)(/[^/]+)?)/" folders ${line})
            get_property(of_top GLOBAL PROPERTY HELENUS_FOLDER_${CMAKE_MATCH_2})
            get_property(of_folder GLOBAL PROPERTY HELENUS_FOLDER_${CMAKE_MATCH_1})
            list(APPEND libraries ${of_top} ${of_folder})
        endforeach()
        list(REMOVE_DUPLICATES libraries)
        if(HELENUS_FUZZ)
            add_executable(${name} ${source})
            target_link_options(${name} PRIVATE -fsanitize=fuzzer)
            helenus_test(${name} fuzz TIER long-fuzz TIMEOUT 86400
                COMMAND ${CMAKE_SOURCE_DIR}/${folder}/run.sh ${name})
        else()
            add_executable(${name} ${source} ${CMAKE_SOURCE_DIR}/${folder}/replay.c)
            helenus_tiers_of(${source} tiers)
            helenus_test(${name} fuzz TIER ${tiers}
                COMMAND ${name} ${CMAKE_SOURCE_DIR}/${folder}/corpus/${short})
        endif()
        target_link_libraries(${name} PRIVATE ${libraries} helenus_flags)
        set_target_properties(${name} PROPERTIES
            RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
        # libFuzzer's entry points have no header of their own.
        target_compile_options(${name} PRIVATE -Wno-missing-prototypes)
    endforeach()
endfunction()
