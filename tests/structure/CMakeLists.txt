# Tests of the structure itself. Each script proves itself: it plants the violations that it exists
# to find, in a copy or an object of its own, and fails if it does not see them.
get_property(libraries GLOBAL PROPERTY HELENUS_LIBRARIES)
set(archives "")
foreach(library ${libraries})
    list(APPEND archives ${library}=$<TARGET_FILE:${library}>)
endforeach()

function(check_structure name)
    helenus_test(structure_${name} structure
        COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${ARGN})
    set_tests_properties(structure_${name} PROPERTIES TIMEOUT 120)
endfunction()
foreach(name includes readmes named_files options width manual)
    check_structure(${name} ${CMAKE_SOURCE_DIR})
endforeach()
check_structure(tiers ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
check_structure(headers ${CMAKE_SOURCE_DIR} ${GENERATED} ${CMAKE_C_COMPILER} NEEDS lang)
check_structure(purity ${CMAKE_C_COMPILER} ${archives} NEEDS ${libraries})
list(TRANSFORM archives REPLACE "^[^=]*=" "")
check_structure(uncalled ${CMAKE_SOURCE_DIR} ${CMAKE_C_COMPILER} ${archives} NEEDS ${libraries})
