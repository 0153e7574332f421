# shellcheck shell=bash
# shellcheck disable=SC2154 # variables that the caller sets
# The steps that tools/test and tools/soak share: builds and fuzzers. Needs tools/steps.sh.
#
# The caller sets `filter`, and for fuzzers `fuzz_seconds` and `fuzz_seed`. `ctests_left_out` is a
# pattern of ctests that are not built; `turn` is appended to the names of the fuzzers' steps.

jobs=$(nproc 2>/dev/null || echo 1) # on a system without it, tools/setup says what to do
installed=$PWD/build/release/bin

# make_targets PRESET TARGET...: the target `ctests` stands for those that the filter names.
make_targets()
{
    local preset=$1 targets=("${@:2}")
    # Once it is configured, ninja sees by itself when to do so again.
    if [ -n "${HELENUS_WERROR-}" ] &&
        ! grep -qsx "HELENUS_WERROR:BOOL=$HELENUS_WERROR" "build/$preset/CMakeCache.txt"; then
        cmake --preset "$preset" -DHELENUS_WERROR="$HELENUS_WERROR"
    elif [ "build/$preset/build.ninja" -nt CMakePresets.json ]; then
        ninja -C "build/$preset" build.ninja
    else
        cmake --preset "$preset"
    fi || return
    if [ "${2-}" = ctests ]; then
        mapfile -t targets < <(printf '%s\n' "${@:3}" | grep .
            ctest --test-dir "build/$preset" -N ${filter:+-R "$filter"} \
                ${ctests_left_out:+-E "$ctests_left_out"} 2>/dev/null |
                sed -nE 's/^ *Test +#[0-9]+: //p')
    fi
    if [ ${#targets[@]} -gt 0 ]; then
        ninja -C "build/$preset" -j "$jobs" -k 0 "${targets[@]}"
    fi
}
export -f make_targets
export filter jobs ctests_left_out

# keep_passes: from now on, a ctest is not repeated while its program is unchanged, and so are the
# environment and all files other than C sources. See tools/cmake/run-test.
keep_passes()
{
    local sum
    sum=$({
        env | grep -vE '^(_|OLDPWD|SHLVL)='
        find .clang-format CMakeLists.txt cql storage repair server client tools tests \
            -name __pycache__ -prune -o -type f ! -name '*.[ch]' ! -name '*.def' \
            -printf '%p %s %T@\n'
    } | sort | cksum)
    export HELENUS_PASSED=$PWD/build/passed/${sum%% *} HELENUS_UNSTEADY=$scratch/unsteady
    [ -d "$HELENUS_PASSED" ] || rm -rf build/passed
    mkdir -p "$HELENUS_PASSED"
}

# ctests_ahead: runs those ctests of the release build whose passes are kept. The tests
# of threads and sockets have time limits, so they are not run at idle priority.
ctests_ahead()
{
    [ -n "${HELENUS_PASSED-}" ] &&
        ctest --test-dir build/release -j "$jobs" ${filter:+-R "$filter"} \
            -E "^(structure|jdk|test_run|test_client_io)_|^sim_plants|${ctests_left_out:-^$}"
}
export -f ctests_ahead

# build STEP PRESET TARGET...: a build that fails counts as a failure, one that succeeds as nothing.
build()
{
    local step=build-$1 start=$SECONDS status=0
    logged "$step" 1200 bash -c 'make_targets "$@"' build "${@:2}" || status=1
    report "$step" 0 $status $start
    return $status
}

build_programs()
{
    # The links that tools/try has put in their place are not to pass for them.
    find "$installed" -type l -delete 2>/dev/null
    build programs release programs
}

# run_fuzzer TARGET: on a copy of its corpus; an input that it fails on is kept in build/fuzz-found.
# That the corpus is not empty is checked by the ctest of its name.
run_fuzzer()
{
    local dictionary=tests/fuzz/dictionaries/${1#fuzz_}.dict
    [ -f "$dictionary" ] || dictionary=
    mkdir -p "$scratch/$1" build/fuzz-found
    run_one "$1${turn:+-$turn}" $((fuzz_seconds * 3 + 60)) "build/fuzz/fuzz/$1" \
        -max_total_time="$fuzz_seconds" -seed="$fuzz_seed" -timeout=10 -rss_limit_mb=2048 \
        -print_final_stats=1 -artifact_prefix="build/fuzz-found/$1-" \
        ${dictionary:+"-dict=$dictionary"} "$scratch/$1" "tests/fuzz/corpus/${1#fuzz_}"
}

# run_fuzzers TARGET...: as many at a time as there are processors.
run_fuzzers()
{
    local targets=("$@") lane i lanes=()
    for ((lane = 0; lane < jobs; lane++)); do
        for ((i = lane; i < ${#targets[@]}; i += jobs)); do
            run_fuzzer "${targets[i]}"
        done &
        lanes+=($!)
    done
    wait "${lanes[@]}"
}
