# The tests that run the programs of a build: goldens, end-to-end tests and measurements.
set(bin ${CMAKE_BINARY_DIR}/bin)

# script_test(<name> ...): the arguments are those of helenus_test. It runs in the top folder.
function(script_test name)
    helenus_test(${name} programs ${ARGN})
    set_tests_properties(${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

# goldens(<tier> <folder of the programs>): the server's answers, and the sessions of our cqlsh.
function(goldens tier programs)
    foreach(suite golden golden_cqlsh)
        script_test(${suite} TIER ${tier} FIRST NEEDS programs
            COMMAND ${HELENUS_PYTHON} tests/golden/on_node.py ${suite} ${programs})
    endforeach()
endfunction()

# e2e(<name> <tier> <files at a time> <markers> [FILES <file>...] [ENVIRONMENT <name=value>...])
# Several files run at a time, as the tests often wait; with 0, nothing else runs. A node that tests
# share serves one file. xdist's own order would leave the files with a single long test to the end.
function(e2e name tier workers markers)
    cmake_parse_arguments(PARSE_ARGV 4 arg "" "" "FILES;ENVIRONMENT")
    list(TRANSFORM arg_FILES PREPEND tests/e2e/)
    if(NOT arg_FILES)
        set(arg_FILES tests/e2e)
    endif()
    set(timeout 2400)
    if(tier MATCHES ^long)
        set(timeout 28800)
    endif()
    set(order FIRST)
    if(workers EQUAL 0)
        set(order ALONE)
    endif()
    script_test(${name} TIER ${tier} ${order} TIMEOUT ${timeout} NEEDS programs
        ENVIRONMENT HELENUSD=${bin}/helenusd ${arg_ENVIRONMENT}
        COMMAND ${HELENUS_PYTHON} -m pytest ${arg_FILES} -m ${markers} -v -rfEsx --tb=short
                -o console_output_style=count -o cache_dir=${CMAKE_BINARY_DIR}/pytest/${name}
                -n ${workers} --dist loadfile --no-loadscope-reorder)
endfunction()

if(CMAKE_CROSSCOMPILING)
    goldens(long-arm64 tests/e2e/arm64)
    add_dependencies(golden helenus-sim) # for sim_arm64
elseif(HELENUS_SANITIZE STREQUAL thread)
    # A round takes minutes on two cores. Five rounds run each of the test's jobs once.
    e2e(e2e_threads long-tsan 0 "long or not long" ENVIRONMENT MIXED_LOOPS=16 MIXED_ROUNDS=5
        FILES test_mixed_load.py test_addresses.py test_runs.py test_threads.py
              test_process.py::test_probes_during_the_replay)
elseif(HELENUS_SANITIZE)
    e2e(e2e_sanitized sanitized 3 "sanitized and not (slow or long or measure)")
    goldens(long-asan ${bin})
    e2e(e2e long-asan 2 "not (long or measure)")
    e2e(e2e_long long-asan 0 "long and not (arm64 or measure)")
elseif(CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo)
    e2e(e2e_slow rest 6 "slow and not (long or measure)")
    e2e(e2e_measure rest 0 "measure and not long")
    # A node that is held up does more of what it does by the clock.
    script_test(counts TIER rest ALONE NEEDS programs ENVIRONMENT HELENUSD=${bin}/helenusd
        COMMAND ${HELENUS_PYTHON} tests/counts/run.py)
    goldens(long-e2e ${bin})
    e2e(e2e_long long-e2e 0 "long and not arm64")
    script_test(size TIER long-size TIMEOUT 14400 NEEDS programs
        COMMAND tools/measure/real_size.py --programs ${bin} --memory 4G --cassandra 10)
else()
    script_test(lint TIER quick COMMAND tools/lint)
    goldens(quick ${bin})
    e2e(e2e quick 6 "not (slow or long or measure)")
    e2e(e2e_filtered filtered 6 "not (long or measure)") # in the place of e2e, with a filter
    e2e(e2e_arm64 long-arm64 0 arm64)
    script_test(clang TIER long-clang TIMEOUT 7200 COMMAND tools/build --preset clang all)
    # These test the last commit, not the files of the working tree.
    script_test(systems_testing TIER long-systems ALONE TIMEOUT 21600
        COMMAND tests/systems/debian.sh testing fresh try test package container)
    script_test(systems_13 TIER long-systems ALONE TIMEOUT 21600
        COMMAND tests/systems/debian.sh trixie fresh try test package)
endif()
