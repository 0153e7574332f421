# How a folder becomes a library, and a main file a program.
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
    if(CMAKE_COMPILE_WARNING_AS_ERROR)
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
    # The fuzz build makes the fuzz targets and what they link, nothing else.
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ${HELENUS_FUZZ})
    set_property(GLOBAL APPEND PROPERTY HELENUS_LIBRARIES ${target})
    set_property(GLOBAL PROPERTY HELENUS_FOLDER_${folder} ${target})
endfunction()

# helenus_program(<target> <main file> <libraries>...): bin/<target>.
function(helenus_program target main)
    if(NOT HELENUS_FUZZ)
        add_executable(${target} ${main})
        target_link_libraries(${target} PRIVATE ${ARGN})
        set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
    endif()
endfunction()
