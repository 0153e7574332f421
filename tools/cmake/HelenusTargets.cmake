# How a folder becomes a library, a main file a program, and a test file a test.
include_guard()

set(GENERATED ${CMAKE_BINARY_DIR}/generated)
set_property(GLOBAL PROPERTY HELENUS_LIBRARIES "")

# helenus_generate(<folder> <sources_out>): runs re2c on its *.re and lemon on its *.y.
# Any conflict of lemon fails the build (lemon exits 1 on a conflict).
# x.re becomes x.c and grammar.y becomes grammar.c and grammar.h, included as "<folder>/grammar.h".
function(helenus_generate folder sources_out)
    set(out_dir ${GENERATED}/${folder})
    set(sources "")
    file(GLOB lexers CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.re)
    file(GLOB grammars CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.y)
    file(GLOB lists CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.def)
    if(lexers OR grammars)
        file(MAKE_DIRECTORY ${out_dir})
        find_program(RE2C re2c REQUIRED)
        find_program(LEMON lemon REQUIRED)
        # lemon looks for its template only under the prefix that it was built for.
        cmake_path(GET LEMON PARENT_PATH lemon_dir)
        if(EXISTS ${lemon_dir}/../share/lemon/lempar.c)
            set(template -T${lemon_dir}/../share/lemon/lempar.c)
        endif()
    endif()
    if(HELENUS_WERROR)
        set(werror -Werror)
    endif()
    foreach(source ${lexers})
        get_filename_component(name ${source} NAME_WE)
        add_custom_command(OUTPUT ${out_dir}/${name}.c
            COMMAND ${RE2C} -W ${werror} --no-generation-date --output ${out_dir}/${name}.c ${source}
            DEPENDS ${source} ${lists} VERBATIM)
        list(APPEND sources ${out_dir}/${name}.c)
    endforeach()
    foreach(source ${grammars})
        get_filename_component(name ${source} NAME_WE)
        add_custom_command(OUTPUT ${out_dir}/${name}.c ${out_dir}/${name}.h
            COMMAND ${LEMON} ${template} -d${out_dir} ${source}
            DEPENDS ${source} ${lists} VERBATIM)
        list(APPEND sources ${out_dir}/${name}.c ${out_dir}/${name}.h)
    endforeach()
    # What the generators write is correct C but not our style. NDEBUG leaves out lemon's tracing,
    # which would print to a stream.
    if(sources)
        set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS
            "-DNDEBUG;-Wno-missing-prototypes;-Wno-unused;-Wno-unused-parameter;-Wno-shadow;-Wno-sign-compare;-Wno-type-limits;-Wno-implicit-fallthrough;-Wno-redundant-decls;-Wno-undef;-I${CMAKE_SOURCE_DIR}/${folder}")
    endif()
    set(${sources_out} ${sources} PARENT_SCOPE)
endfunction()

# helenus_embed(<folder> <sources_out>): each *.html, *.css and *.js as the bytes of <name>_<extension>.
function(helenus_embed folder sources_out)
    set(sources "")
    file(GLOB_RECURSE files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.html
        ${CMAKE_SOURCE_DIR}/${folder}/*.css ${CMAKE_SOURCE_DIR}/${folder}/*.js)
    foreach(source ${files})
        get_filename_component(file ${source} NAME)
        string(REPLACE "." "_" name ${file})
        set(out ${GENERATED}/${folder}/${name}.c)
        add_custom_command(OUTPUT ${out}
            COMMAND ${CMAKE_COMMAND} -DIN=${source} -DOUT=${out} -DNAME=${name}
                    -P ${CMAKE_SOURCE_DIR}/tools/cmake/Embed.cmake
            DEPENDS ${source} ${CMAKE_SOURCE_DIR}/tools/cmake/Embed.cmake VERBATIM)
        list(APPEND sources ${out})
    endforeach()
    set(${sources_out} ${sources} PARENT_SCOPE)
endfunction()

# helenus_library(<target> <folder> LAYERS <targets> LIBRARIES <system libraries> [ALSO <folders>])
# With the folders in it, and those that ALSO names. main.c of a folder is left to helenus_program.
function(helenus_library target folder)
    cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "LAYERS;LIBRARIES;ALSO")
    set(patterns ${folder} ${arg_ALSO})
    list(TRANSFORM patterns REPLACE ".+" "${CMAKE_SOURCE_DIR}/\\0/*.c")
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
    list(FILTER sources EXCLUDE REGEX "/main\\.c$")
    helenus_generate(${folder} generated)
    helenus_embed(${folder} embedded)
    list(APPEND sources ${generated} ${embedded})
    add_library(${target} STATIC ${sources})
    target_link_libraries(${target} PUBLIC helenus_flags ${arg_LAYERS} ${arg_LIBRARIES})
    target_compile_options(${target} PRIVATE ${HELENUS_LTO_COMPILE})
    # The fuzz build makes the fuzz targets and what they link, nothing else.
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ${HELENUS_FUZZ})
    set_property(GLOBAL APPEND PROPERTY HELENUS_LIBRARIES ${target})
    set_property(GLOBAL PROPERTY HELENUS_FOLDER_${folder} ${target})
endfunction()

# helenus_program(<target> <main file> <libraries>...): bin/<target>. Beside tests also
# plain/<target>: the same objects without link-time optimisation, which takes a minute after each
# change. The target plain is all of those.
function(helenus_program target main)
    if(HELENUS_FUZZ)
        return()
    endif()
    add_library(${target}-main OBJECT ${main})
    target_link_libraries(${target}-main PUBLIC ${ARGN})
    target_compile_options(${target}-main PRIVATE ${HELENUS_LTO_COMPILE})
    add_executable(${target})
    target_link_libraries(${target} PRIVATE ${target}-main)
    # ccache cannot keep a link. So beside tests, only the programs that are measured pay for one
    # with optimisation.
    if(NOT HELENUS_TESTS OR target MATCHES "^(helenusd|helenus-stress)$")
        target_link_options(${target} PRIVATE ${HELENUS_LTO_LINK})
    else()
        target_link_options(${target} PRIVATE -fno-lto)
    endif()
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
    if(HELENUS_TESTS)
        add_executable(${target}-plain EXCLUDE_FROM_ALL)
        target_link_libraries(${target}-plain PRIVATE ${target}-main helenus_quick_link)
        set_target_properties(${target}-plain PROPERTIES OUTPUT_NAME ${target}
            RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/plain)
        add_dependencies(plain ${target}-plain)
    endif()
endfunction()
add_custom_target(plain)

# helenus_test(<name> <label> COMMAND <word>... [NEEDS <target>...]): one ctest. tools/test builds
# the target of its name before it runs it; a test that is no program of its own gets one here.
function(helenus_test name label)
    cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "COMMAND;NEEDS")
    list(GET arg_COMMAND 0 program)
    if(TARGET ${program} AND NOT CMAKE_CROSSCOMPILING)
        list(POP_FRONT arg_COMMAND)
        list(PREPEND arg_COMMAND
            ${CMAKE_SOURCE_DIR}/tools/cmake/run-test ${name} $<TARGET_FILE:${program}>)
    endif()
    add_test(NAME ${name} COMMAND ${arg_COMMAND})
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 300
        ENVIRONMENT "${HELENUS_TEST_ENVIRONMENT}")
    if(CMAKE_CROSSCOMPILING) # it runs in an emulator
        set_tests_properties(${name} PROPERTIES TIMEOUT 3600)
    endif()
    if(NOT TARGET ${name})
        add_custom_target(${name} DEPENDS ${arg_NEEDS})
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
    target_link_libraries(${shared} INTERFACE ${ARGN} cmocka m helenus_quick_link)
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
        helenus_test(${name} ${label} COMMAND ${name})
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
        else()
            add_executable(${name} ${source} ${CMAKE_SOURCE_DIR}/${folder}/replay.c)
            helenus_test(${name} fuzz COMMAND ${name} ${CMAKE_SOURCE_DIR}/${folder}/corpus/${short})
        endif()
        target_link_libraries(${name} PRIVATE ${libraries} helenus_flags helenus_quick_link)
        set_target_properties(${name} PROPERTIES
            RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
        # libFuzzer's entry points have no header of their own.
        target_compile_options(${name} PRIVATE -Wno-missing-prototypes)
    endforeach()
endfunction()
