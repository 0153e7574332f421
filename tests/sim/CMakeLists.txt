# The simulator. Planted bugs (plant.c), and some faults and checks, stand in front of the functions named here: the
# linker sees to that, and only in this program.
set(wraps store_tree_stream coord_write_reply commitlog_sync store_synced_seq commitlog_trim store_replay store_state_put range_list_add
    row_merge hint_is_useless hint_outcome_of coord_write_is_settled level_reached replicas_in view_refuses lane_send
    result_digest result_diff_behind result_resolve store_read
    horizon_for_purge merge_partition purge_partition repair_session_new store_tree_rows atom_sum_body
    move_plan_make move_plan_counts rebuild_tell horizons_stand store_write_as
    store_set_schema emptying_begin hint_put unit_found entries_merge shard_drops_late
    context_eval_selector modify_cells_push request_id_follow schema_patch_apply shard_syncs alive_stale_table batch_of_row kv_write_commit
    replicas_have view_new schema_ask_replication missed_add catch_up_tick
    link_clock_moment gate_judge gate_put store_read_whole shard_message window_answered latency_score_us latency_is_silent
    round_state_promise proposal_has rounds_follow_tables rounds_reserve_missing first_votes_note common_time_judge
    joint_answer joint_attempt round_answer ask_put proposer_finish deputy_take_promise
    proposal_decode modify_element_ticks write_back_take view_refuses_outdated
    kv_write_begin kv_slot_empty kv_copy_note store_copy_end reserve_lend reserve_is_enough
    shard_place_attached replicas_lack_attached mend_send change_log_attach uuid_of_ticks
    needs_check needs_masks access_drop_role access_add_role change_outcome
    mend_copy kv_set_aside lost_log_settle log_line control_twin gossip_announce metadata_open
    retry_policy_delay_us kv_page_is_in_memory extent_get log_bundle_decompress
    entries_purge level_filter_may_have kv_patch
    store_run_job_end store_sweep_ask run_list_void kv_immutable_remove crypt_rn crypt_gensalt_rn
    slices_reply hot_partitions_check call_log_replay gate_takes_room
    job_step_returned backups_work share_split shard_sweep repair_put_prepared repair_plan_grid_bits
    section_is_useful section_take_check repair_replica_request
    upkeep_check_ended store_check_end overload_serve turn_end
    view_search_has view_search_next_cut
    pointers_write level_is_possible proposal_pointers_send pointer_of_row
    view_refuses_without_pointers own_request_read pointers_may_be_missing change_begin
    directories_hold pointer_is_superseded pointer_put_removal
    round_state_limit round_state_unsettled voter_complete leftover_rows_write
    horizons_set_votes horizon_waits_for_floor decision_is_below_floor proposal_is_newer_than
    purge_may_uncover mutation_put_noted combined_command_of repairer_start moves_may_pass_over
    unavailable_add unavailable_expire control_missed_since_s
    expiry_read table_cap_horizon table_refuse_ttl schema_advance_ttl_limits store_tree_expiry
    horizon_has_passed recent_end_pass level_adopt
    store_resume_vectors store_vector_sets candidate_put nearest_consume rank_take token_of_key
    search_effort control_time_is_unsure items_check_basis change_check_unprotected
    shard_own_change timestamps_next restore_items_prepare_copy restore_items_check_target
    item_stream_begin items_drop_table
    call_fail_as call_select item_action_read item_load_scalar item_pick_of execute_items
    shard_iterator_read streams_at leftovers_expect leftovers_pin receipt_recall seals_earliest)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(helenus-sim ${sources})
# For check_corrections.c, and the bugs of the level merged with its runs.
list(APPEND wraps store_tree_sums leaf_stretch_at leaf_walk_next run_sums_step runs_least_us
    runs_show store_tree_entries run_list_replace runs_others_horizon_s run_reader_begin)
# For sim_stretches.c.
list(APPEND wraps stretch_memory_note_write stretches_compare)
# For sim_stream.c, sim_situations.c and deletion_expiry.c.
list(APPEND wraps store_take_piece store_take_mutation batch_replay_note_stored result_diff
    store_sums_ask)
# For sim_files.c.
list(APPEND wraps readdir closedir)
# For plant_queries.c.
list(APPEND wraps select_allow_reads select_next_read)
# For check_invariants.c.
list(APPEND wraps saved_runs_open saved_level_link)
list(APPEND wraps coord_read_reply coord_read_tick shard_end_turn control_message control_tick
    voter_serve ask_put_reply columns_take_payloads)
target_link_libraries(helenus-sim PRIVATE run connection)
foreach(name ${wraps})
    target_link_options(helenus-sim PRIVATE -Wl,--wrap=${name})
endforeach()
set_target_properties(helenus-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

# A seed takes ten times as long in the sanitized build. The long tier runs both at length (tools/test).
set(seeds 8)
if(HELENUS_SANITIZE)
    set(seeds 5)
endif()
# Shorter stacks of allocations than other tests keep (a failing seed is repeated with whole ones), and none kept after their function: the
# same code runs in the unit tests with these.
list(TRANSFORM HELENUS_TEST_ENVIRONMENT REPLACE "^ASAN_OPTIONS=detect_stack_use_after_return=1"
    "ASAN_OPTIONS=malloc_context_size=5:quarantine_size_mb=64")

function(simulate name)
    helenus_test(${name} sim TIER quick long-ctest COMMAND helenus-sim --seed 1 ${ARGN} NEEDS helenus-sim)
    set_tests_properties(${name} PROPERTIES TIMEOUT 900)
endfunction()
simulate(sim --seeds ${seeds})
helenus_test(sim_repeats sim TIER quick NEEDS helenus-sim COMMAND ${HELENUS_PYTHON}
    ${CMAKE_CURRENT_SOURCE_DIR}/repeats.py $<TARGET_FILE:helenus-sim>)
# Mixes that chance would seldom give so few seeds.
simulate(sim_space --space --seeds 2)
simulate(sim_pressure --pressure --seeds 6)
simulate(sim_shares --shares --seeds 2)
simulate(sim_minority --only --minority --registers --collections --logged --datacenters --seeds 8)
simulate(sim_large_votes --only --no-faults --rows --large-rows --transactional --seeds 8)
simulate(sim_wrong_clock --only --wrong-clock --registers --logged --seeds 6)
simulate(sim_nodetool --only --no-faults --nodetool --ddl --runs --seeds 6)
simulate(sim_lookups --only --small --lookups --seeds 2)
simulate(sim_vectors --only --small --vectors --snapshots --seeds 3)
simulate(sim_vector_restarts --only --one-node --vectors --kills --nodetool --seeds 4)
simulate(sim_dynamodb --only --small --dynamodb --seeds 3)
simulate(sim_dynamodb_ring --only --small --dynamodb --joins --directories --no-faults --seeds 2)
simulate(sim_dynamodb_purges --only --small --dynamodb --short-grace --floors --no-faults --seeds 1)
simulate(sim_dynamodb_clocks --only --small --dynamodb --wrong-clock --downtime --no-datacenters --seeds 1)
simulate(sim_dynamodb_upgrade --only --small --dynamodb --upgrade --access --pauses --no-datacenters --seeds 2)
simulate(sim_offers --only --small --datacenters --cas --transactions --dynamodb --late-messages --seeds 3)
simulate(sim_floors --only --small --floors --cas --transactions --no-one-node --seeds 4)
simulate(sim_token_moves --only --small --token-moves --rows --cas --counters --seeds 2)
simulate(sim_forced_purges --only --small --forced-purges --seeds 2)
simulate(sim_catch_up --only --small --catch-up --rows --cas --counters --no-kills --seeds 3)
simulate(sim_queue --only --small --queue --short-grace --joins --seeds 3)
simulate(sim_queries --only --small --queries --partitions --no-one-node --seeds 3)
simulate(sim_queries_upgrade --only --small --queries --upgrade --no-one-node --seeds 8)
simulate(sim_cidrs --only --small --cidrs --seeds 3)
simulate(sim_repair_console --only --small --rows --kills --repair-console --seeds 2)
simulate(sim_held_formats --only --upgrade --ddl --access --seeds 3)
simulate(sim_rehearsal --rehearsal --seeds 2)
simulate(sim_deletions --deletions --cause forcecompact --seeds 12)
simulate(sim_ttl_limits --deletions --cause ttl_limit --seeds 12)
# Each of these ends with the first seed that reaches its row of situations.def.
set(aimed --seeds 40 --only --small --no-faults --no-one-node)
simulate(sim_large_piece --until PIECE_OVERFLOWS ${aimed} --no-datacenters --vectors --joins
    --no-runs)
simulate(sim_recent_copies --until MIXED_COPY_FILLS ${aimed} --no-datacenters --rows --indexed
    --joins)
simulate(sim_old_hints --until BATCH_URGENT ${aimed} --no-datacenters --rows --viewed --directories
    --absences)
simulate(sim_restarted_rounds --until ROUNDS_OUTDATED ${aimed} --datacenters --cas --alters --logged
    --token-moves)
simulate(sim_cidr_drain --until CHANGE_DRAINED ${aimed} --no-datacenters --registers --cidrs --kills)
simulate(sim_repaired_votes --until VOTE_REPAIRED ${aimed} --no-datacenters --cas --repairs --kills)
# Only in about half of such seeds does the limit depend on the repair's sweep. The first is one.
simulate(sim_ttl_limit_with_runs --until TTL_LIMIT_SWEEPS --seed 5 --seeds 40 --deletions --runs
    --no-datacenters --source hint --cause ttl_limit)
if(NOT HELENUS_SANITIZE)
    # Five passes through all pairs of a source of old data and a cause of a purge. The long tier
    # runs more seeds of this test and of the next.
    simulate(sim_deletion_pairs --deletions --all-pairs --seeds 480)
    simulate(sim_more --seed 9 --seeds 4)
    simulate(sim_large --large 20 --seeds 2)
    helenus_test(sim_plants sim TIER rest NEEDS helenus-sim COMMAND ${HELENUS_PYTHON}
        ${CMAKE_CURRENT_SOURCE_DIR}/plants.py $<TARGET_FILE:helenus-sim> --jobs 1 --tier rest)
    set_tests_properties(sim_plants PROPERTIES TIMEOUT 900)
    set_tests_properties(sim_deletion_pairs sim_plants PROPERTIES COST 100)
endif()
