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
    shard_iterator_read streams_at leftovers_expect leftovers_pin receipt_recall receipt_attach
    seals_earliest)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(helenus-sim ${sources})
# For check_corrections.c, and the bugs of the level merged with its runs.
list(APPEND wraps store_tree_sums leaf_stretch_at leaf_walk_next run_sums_step runs_least_us
    runs_show store_tree_entries run_list_replace loss_may_uncover run_reader_begin
    level_table_decode)
# For sim_stretches.c.
list(APPEND wraps stretch_memory_note_write stretches_compare)
# For sim_stream.c, sim_situations.c and deletion_expiry.c.
list(APPEND wraps store_take_piece store_take_mutation batch_replay_note_stored result_diff
    store_sums_ask)
# For check_copies.h.
list(APPEND wraps electorate_is_written replicas_add_spares)
# For sim_files.c.
list(APPEND wraps readdir closedir)
# For plant_queries.c.
list(APPEND wraps select_allow_reads select_next_read)
# For check_invariants.c.
list(APPEND wraps saved_runs_open saved_level_link ranges_given_up_since store_set_pending
    store_replay_pending control_losses_tried)
list(APPEND wraps coord_read_reply coord_read_tick shard_end_turn control_message control_tick
    voter_serve ask_put_reply columns_take_payloads)
target_link_libraries(helenus-sim PRIVATE run connection)
foreach(name ${wraps})
    target_link_options(helenus-sim PRIVATE -Wl,--wrap=${name})
endforeach()
set_target_properties(helenus-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

# Shorter stacks of allocations than other tests keep (a failing seed is repeated with whole ones), and none kept after their function: the
# same code runs in the unit tests with these.
list(TRANSFORM HELENUS_TEST_ENVIRONMENT REPLACE "^ASAN_OPTIONS=detect_stack_use_after_return=1"
    "ASAN_OPTIONS=malloc_context_size=5:quarantine_size_mb=64")

# simulate(<name> <tier> <option>...): a seed takes ten times as long with sanitizers.
function(simulate name tier)
    helenus_test(${name} sim TIER ${tier} long-ctest NEEDS helenus-sim
        COMMAND helenus-sim --seed 1 ${ARGN})
endfunction()
simulate(sim quick --seeds 8)
# Mixes that chance would seldom give so few seeds.
simulate(sim_space rest --space --seeds 2)
simulate(sim_pressure rest --pressure --seeds 6)
simulate(sim_shares rest --shares --seeds 2)
simulate(sim_minority quick --only --minority --registers --collections --logged --datacenters --seeds 8)
simulate(sim_large_votes rest --only --no-faults --rows --large-rows --transactional --seeds 8)
simulate(sim_wrong_clock quick --only --wrong-clock --registers --logged --seeds 6)
simulate(sim_nodetool rest --only --no-faults --nodetool --ddl --runs --seeds 6)
simulate(sim_lookups rest --only --small --lookups --seeds 2)
simulate(sim_vectors quick --only --small --vectors --snapshots --seeds 3)
simulate(sim_vector_restarts quick --only --one-node --vectors --kills --nodetool --seeds 4)
simulate(sim_dynamodb quick --only --small --dynamodb --seeds 3)
simulate(sim_dynamodb_ring rest --only --small --dynamodb --joins --directories --no-faults --seeds 2)
simulate(sim_dynamodb_purges quick --only --small --dynamodb --short-grace --floors --no-faults --seeds 1)
simulate(sim_dynamodb_clocks quick --only --small --dynamodb --wrong-clock --downtime --no-datacenters --seeds 1)
simulate(sim_dynamodb_pauses quick --only --small --dynamodb --access --pauses --no-datacenters --seeds 2)
simulate(sim_offers quick --only --small --datacenters --cas --transactions --dynamodb --late-messages --seeds 3)
simulate(sim_floors quick --only --small --floors --cas --transactions --no-one-node --seeds 4)
simulate(sim_token_moves quick --only --small --token-moves --rows --cas --counters --seeds 2)
simulate(sim_forced_purges quick --only --small --forced-purges --seeds 2)
simulate(sim_catch_up quick --only --small --catch-up --rows --cas --counters --no-kills --seeds 3)
simulate(sim_queue quick --only --small --queue --short-grace --joins --seeds 3)
simulate(sim_queries quick --only --small --queries --partitions --no-one-node --seeds 3)
simulate(sim_cidrs quick --only --small --cidrs --seeds 3)
simulate(sim_repair_console quick --only --small --rows --kills --repair-console --seeds 2)
simulate(sim_held_formats rest --only --upgrade --ddl --access --seeds 3)
simulate(sim_drops quick --drops --seeds 4)
simulate(sim_rehearsal quick --rehearsal --seeds 2)
simulate(sim_deletions quick --deletions --cause forcecompact --seeds 12)
simulate(sim_ttl_limits quick --deletions --cause ttl_limit --seeds 12)
# Each of these ends with the first seed that reaches its row of situations.def.
set(aimed --seeds 40 --only --small --no-faults --no-one-node)
simulate(sim_large_piece quick --until PIECE_OVERFLOWS ${aimed} --no-datacenters --vectors --joins
    --no-runs)
simulate(sim_recent_copies quick --until MIXED_COPY_FILLS ${aimed} --no-datacenters --rows --indexed
    --joins)
simulate(sim_old_hints quick --until BATCH_URGENT ${aimed} --no-datacenters --rows --viewed --directories
    --absences)
simulate(sim_restarted_rounds quick --until ROUNDS_OUTDATED ${aimed} --datacenters --cas --alters --logged
    --token-moves)
simulate(sim_cidr_drain quick --until CHANGE_DRAINED ${aimed} --no-datacenters --registers --cidrs
    --kills)
simulate(sim_repaired_votes quick --until VOTE_REPAIRED ${aimed} --no-datacenters --cas --repairs --kills)
simulate(sim_spares quick --until SPARE_COUNTS ${aimed} --no-datacenters --rows --cas --counters
    --replication --kills)
# Only in about half of such seeds does the limit depend on the repair's sweep. The first is one.
simulate(sim_ttl_limit_with_runs quick --until TTL_LIMIT_SWEEPS --seed 5 --seeds 40 --deletions --runs
    --no-datacenters --source hint --cause ttl_limit)

set(sim $<TARGET_FILE:helenus-sim>)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
if(HELENUS_SANITIZE)
    helenus_test(sim_sanitized sim TIER long-sim ALONE TIMEOUT 7200 NEEDS helenus-sim
        COMMAND ${sim} --seed 100001 --seeds 500 --jobs ${cores})
    return()
endif()

set(script ${HELENUS_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR})
helenus_test(sim_repeats sim TIER quick NEEDS helenus-sim COMMAND ${script}/repeats.py ${sim})
simulate(sim_more rest --seed 9 --seeds 4)
simulate(sim_large rest --large 20 --seeds 2)
# Three passes through all pairs of a source of old data and a cause of a purge.
helenus_test(sim_deletion_pairs sim TIER rest FIRST NEEDS helenus-sim
    COMMAND ${sim} --deletions --all-pairs --seed 1 --seeds 288)
helenus_test(sim_plants sim TIER rest FIRST NEEDS helenus-sim
    COMMAND ${script}/plants.py ${sim} --jobs ${cores} --tier rest)

# at_length(<name> <seconds> <word>...)
function(at_length name seconds)
    helenus_test(${name} sim TIER long-sim ALONE TIMEOUT ${seconds} NEEDS helenus-sim
        COMMAND ${ARGN})
endfunction()
at_length(sim_all_plants 7200 ${script}/plants.py ${sim} --jobs ${cores})
at_length(sim_more_deletion_pairs 900 ${sim} --deletions --all-pairs --seed 1 --seeds 960)
at_length(sim_largest 7200 ${sim} --large 300 --seed 1 --seeds 4 --jobs ${cores})
# A seed takes a core about two seconds: the limit allows for three times that.
math(EXPR seconds "180000 / ${cores}")
at_length(sim_coverage ${seconds} sh -c [[rm -f coverage &&
    "$0" --seed 1 --seeds 30000 --jobs "$1" --coverage coverage &&
    "$0" --coverage coverage --report]] ${sim} ${cores})
at_length(sim_paxos_schedules 3600 env SCHEDULES=5000000 $<TARGET_FILE:test_paxos_joint>)
add_dependencies(sim_paxos_schedules test_paxos_joint)

# The hash of all events and messages must be the same on arm64.
if(NOT CMAKE_CROSSCOMPILING)
    set(builds ${CMAKE_SOURCE_DIR}/build)
    helenus_test(sim_arm64 sim TIER long-arm64 ALONE TIMEOUT 3600 NEEDS helenus-sim
        COMMAND ${script}/repeats.py ${sim} qemu-aarch64 -cpu cortex-a72 -L ${builds}/sysroot-arm64
                ${builds}/arm64/bin/helenus-sim)
endif()
