# Every test that tools/test runs is a ctest; see README.md.
include(HelenusTests)
set(HELENUS_TEST_ENVIRONMENT
    "ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1"
    "UBSAN_OPTIONS=print_stacktrace=1"
    "TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1")

if(NOT HELENUS_FUZZ)
    include(programs.cmake)
endif()
# Linking hundreds of tests with link-time optimisation would take hours.
if(CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo)
    return()
endif()

helenus_fuzz_targets(tests/fuzz)
target_link_options(fuzz_s3 PRIVATE -Wl,--wrap=http_call)
if(HELENUS_FUZZ)
    return()
endif()

foreach(library base types func schema data access lang wire plan storage repair cluster coord
                internode execute session node admin config run connection client_io format edit copy
                http options shell stress migrate launcher pod item dynamodb)
    helenus_tests(tests/unit/${library} test_${library} unit ${library})
endforeach()
target_link_options(test_storage_store PRIVATE -Wl,--wrap=kv_write_commit)
target_link_options(test_storage_stream PRIVATE
    -Wl,--wrap=level_adopt,--wrap=map_locate,--wrap=kv_write_commit)
target_link_options(test_storage_ahead PRIVATE -Wl,--wrap=kv_seek,--wrap=piece_check)
target_link_options(test_storage_patching PRIVATE -Wl,--wrap=pwrite)
target_link_options(test_storage_view_searches PRIVATE -Wl,--wrap=store_read_sources)
target_link_options(test_repair_session_recent PRIVATE -Wl,--wrap=recent_end_leaf)
target_link_options(test_run_shard_fault PRIVATE -Wl,--wrap=pread)
target_link_options(test_admin_health PRIVATE -Wl,--wrap=control_view,--wrap=control_is_ready)
target_link_options(test_admin_relay PRIVATE -Wl,--wrap=control_view)
# Whole nodes in one thread.
add_library(test_world STATIC unit/node/world.c)
target_link_libraries(test_world PRIVATE node cmocka)
foreach(library shard control parts views paxos repairer)
    helenus_tests(tests/unit/${library} test_${library} unit test_world ${library})
endforeach()
target_link_options(test_parts_ranges_given_up PRIVATE -Wl,--wrap=store_state_put)
target_link_options(test_parts_upkeep PRIVATE
    -Wl,--wrap=store_room,--wrap=store_has_room_to_compact,--wrap=store_compact_begin)
target_link_options(test_paxos_first_votes PRIVATE -Wl,--wrap=schema_use_rounds)
target_link_options(test_paxos_room PRIVATE -Wl,--wrap=store_write_as)
foreach(test forward proposer)
    target_link_options(test_paxos_${test} PRIVATE
        -Wl,--wrap=rounds_follow_tables,--wrap=rounds_reserve_missing)
endforeach()
target_link_libraries(test_coord_mend PRIVATE test_world)
target_link_libraries(test_internode_lane PRIVATE plan)
target_link_libraries(test_parts_items PRIVATE paxos)
target_link_libraries(test_shard_cold_reads PRIVATE paxos)
helenus_tests(tests/unit/nodetool test_nodetool unit nodetool_lib)
helenus_tests(tests/model test_model model storage plan coord)
foreach(test map store)
    target_link_options(test_model_model_${test} PRIVATE -Wl,--wrap=columns_take_payloads)
endforeach()
target_link_options(test_model_model_stretches PRIVATE
    -Wl,--wrap=stretch_memory_note_write,--wrap=stretch_memory_forget,--wrap=stretch_memory_add)
target_link_options(test_model_model_skip PRIVATE
    -Wl,--wrap=horizon_for_purge,--wrap=mortal_due_bytes)
foreach(function horizon_for_purge leaf_walk_next merged_scan_begin run_delta_some runs_least_us)
    target_link_options(test_model_model_merged PRIVATE -Wl,--wrap=${function})
endforeach()
foreach(function entries_merge entries_put entries_filter_key index_build_advance index_flush_begin
        index_scan_some level_filter_finish run_flush_list store_holds store_indexes_load
        store_runs_for_read)
    target_link_options(test_storage_index_rules PRIVATE -Wl,--wrap=${function})
endforeach()
foreach(function cache_writer_end generation_totals index_flush_end store_can_resume_vectors
        store_lacks tail_next vector_upkeep_replayed vectors_publish vectors_record_put
        vectors_write)
    target_link_options(test_model_model_near PRIVATE -Wl,--wrap=${function})
endforeach()
helenus_tests(tests/fault test_fault fault storage plan)
add_subdirectory(sim)
# The Java interpreter against answers recorded from the JDK.
add_executable(jdk_answer jdk/answer.c ${CMAKE_SOURCE_DIR}/server/run/zone_files.c)
target_link_libraries(jdk_answer PRIVATE func os pthread)
if(NOT CMAKE_CROSSCOMPILING) # the script starts the program without an emulator
    helenus_test(jdk_recorded unit TIER quick sanitized NEEDS jdk_answer COMMAND ${HELENUS_PYTHON}
        ${CMAKE_CURRENT_SOURCE_DIR}/jdk/compare.py $<TARGET_FILE:jdk_answer> --recorded)
endif()
# The shape of the tree does not depend on the build: it is checked in the plain one only (where,
# besides, nm does not see the calls that sanitizers add).
if(NOT HELENUS_SANITIZE)
    add_subdirectory(structure)
    helenus_test(counts_members counts TIER long-e2e NEEDS test_control_members
        COMMAND ${HELENUS_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/counts/members.py
                $<TARGET_FILE:test_control_members>)
endif()
