# shellcheck shell=bash
# shellcheck disable=SC2154 # variables that the caller sets
# The steps of a test run: their logs, how far they are, and the verdict. Sourced by tools/test and
# tools/soak.
#
# A step tells its result through files, so it may run in the background. steps_begin sets `logs`
# and `scratch`; the caller sets `python` and `filter`, and `strict=true` if a skipped or unsteady
# test is a failure. `unsteady_before` may name a file that lists the unsteady tests of earlier
# runs; a test that is unsteady again is a failure.

unsteady_max=5 # end-to-end tests that fail: more of them are no accident

# steps_begin LOGS: what runs in the background ends with this shell.
steps_begin()
{
    logs=$1
    memory_scratch=
    scratch=$(mktemp -d "${TMPDIR:-/tmp}/helenus-test.XXXXXX")
    mkdir -p "$logs" "$scratch/running"
    : >"$scratch/results"
    : >"$scratch/unsteady"
    : >"$scratch/expected" # the tests that have failed as expected
    : >"$scratch/skipped" # lines of "COUNT REASON"
    trap steps_end EXIT
    trap 'exit 130' INT TERM
    show_progress &
    disown
}

# descendants PID: the processes that it has started, theirs, and so on.
descendants()
{
    local child
    for child in $(pgrep -P "$1"); do
        echo "$child"
        descendants "$child"
    done
}

steps_end()
{
    # shellcheck disable=SC2046
    kill $(descendants $$) 2>/dev/null
    rm -rf "$scratch" ${memory_scratch:+"$memory_scratch"}
}

# keep_data_in_memory: from now on, nodes keep their data in /dev/shm if it has 4 GiB free. On a
# disk, most tests spend much of their time waiting for fdatasync().
keep_data_in_memory()
{
    local free_kib
    free_kib=$(df -k --output=avail /dev/shm 2>/dev/null | tail -n 1)
    if ((${free_kib:-0} >= 4 << 20)) &&
        memory_scratch=$(mktemp -d /dev/shm/helenus-test.XXXXXX); then
        export HELENUS_MEMORY_DIRECTORY=$memory_scratch
    fi
}

clock()
{
    printf '%2d:%02d' $((SECONDS / 60)) $((SECONDS % 60))
}

# say LINE: in the place of the line that tells the progress.
say()
{
    if [ -t 1 ]; then
        printf '\r\033[K'
    fi
    echo "$1"
}

# On a terminal one line tells how far the running steps are; elsewhere a line each half minute.
# Ninja, ctest and pytest all count as 12/345.
show_progress()
{
    local pause_s=30 line step far
    if [ -t 1 ]; then
        pause_s=1
    fi
    while sleep $pause_s >/dev/null && [ -d "$scratch" ]; do
        line=
        for step in "$scratch"/running/*; do
            [ -e "$step" ] || continue
            step=${step##*/}
            far=$(tail -c 4000 "$logs/$step.log" 2>/dev/null |
                grep -aoE '[0-9]+/[0-9]+(\]| Test)' | tail -n 1)
            line+="${line:+, }$step${far:+ ${far%%[] ]*}}"
        done
        if [ -t 1 ]; then
            printf '\r\033[K%s  %.70s' "$(clock)" "$line"
        elif [ -n "$line" ]; then
            echo "$(clock)  running: $line"
        fi
    done
}

# logged STEP SECONDS COMMAND...: runs the command into the step's log, and returns its status.
logged()
{
    local step=$1 limit_s=$2 status=0
    shift 2
    : >"$scratch/running/$step"
    (
        TIMEFORMAT='%0U + %0S'
        time timeout -k 10 "$limit_s" "$@" >"$logs/$step.log" 2>&1 </dev/null
    ) 2>"$scratch/$step.cpu" &
    # Only `wait` hears ctrl-C at once.
    wait $! || status=$?
    rm -f "$scratch/running/$step"
    if [ $status = 124 ]; then
        echo "stopped after $limit_s s" >>"$logs/$step.log"
    fi
    return $status
}

# report STEP PASSED FAILED START: notes a step's counts and prints its line, and the end of its log
# when anything in it failed. START is what SECONDS was when it began.
report()
{
    local cpu
    cpu=$(grep -sxE '[0-9]+ \+ [0-9]+' "$scratch/$1.cpu" || echo 0)
    echo "$1 $2 $3" >>"$scratch/results"
    say "$(printf '%s  %-22s %5d passed %5d failed %6d s %6d s CPU' "$(clock)" "$1" "$2" "$3" \
        $((SECONDS - $4)) $((cpu)))"
    if [ "$3" -gt 0 ]; then
        echo "---- the end of $logs/$1.log"
        grep -avE '\.\.\. +Passed |^ +Start +[0-9]+: |\] PASSED ' "$logs/$1.log" | tail -n 60
        echo "----"
    fi
}

# run_one STEP SECONDS COMMAND...: a step that is one test, passed when it exits 0.
run_one()
{
    local start=$SECONDS
    if logged "$@"; then
        report "$1" 1 0 $start
    else
        report "$1" 0 1 $start
        return 1
    fi
}

# number_before WORD LINE: the number that stands before a word, or 0: "3 failed, 20 passed".
number_before()
{
    local n
    n=$(grep -oE "[0-9]+ $1" <<<"$2" | tail -n 1)
    echo "${n%% *}" | grep . || echo 0
}

# count STEP SECONDS COMMAND...: runs a step whose last line with "N passed" or "N failed" tells its
# counts, which n_passed and n_failed have afterwards. One that fails without counting a failure, or
# counts nothing, is one failure.
count()
{
    local status=0 line
    logged "$@" || status=$?
    line=$(grep -aE '[0-9]+ (passed|failed|error|skipped|xfailed)' "$logs/$1.log" | tail -n 1)
    n_passed=$(number_before passed "$line")
    n_failed=$(($(number_before failed "$line") + $(number_before errors? "$line")))
    sed -nE 's/^SKIPPED \[([0-9]+)\] /\1 /p' "$logs/$1.log" >>"$scratch/skipped"
    sed -n 's/^XFAIL //p' "$logs/$1.log" >>"$scratch/expected"
    # pytest exits with 5 when a filter leaves nothing to run.
    if [ -n "$filter" ] && [ $status = 5 ] && [ $((n_passed + n_failed)) = 0 ]; then
        return
    fi
    if [ "$n_failed" = 0 ] &&
        { [ $status != 0 ] ||
            [ $((n_passed + $(number_before '(skipped|xfailed)' "$line"))) = 0 ]; }; then
        echo "exit status $status, and no test is said to have failed" >>"$logs/$1.log"
        n_failed=1
    fi
}

run_counting()
{
    local start=$SECONDS n_passed n_failed
    count "$@"
    report "$1" "$n_passed" "$n_failed" $start
}

# run_pytest STEP SECONDS FOLDER OPTION...: what fails runs once more, with the machine to itself.
# What passes then counts as passed, and the verdict names it as unsteady. After a sanitizer's
# report there is no second try: a fault that shows only now and then is still a fault.
run_pytest()
{
    local step=$1 limit_s=$2 start=$SECONDS n_passed n_failed first_passed
    local pytest=("$python" -m pytest -v -rfEsx --tb=short --durations=20
        -o console_output_style=count -o "cache_dir=$scratch/$step-cache" "$3")
    shift 3
    count "$step" "$limit_s" "${pytest[@]}" "$@" ${filter:+-k "$filter"}
    if [ "$n_failed" -gt 0 ] && [ "$n_failed" -le "$unsteady_max" ] &&
        grep -qE '^(FAILED|ERROR) ' "$logs/$step.log" &&
        ! grep -q 'a sanitizer has reported' "$logs/$step.log"; then
        first_passed=$n_passed
        stop_ahead
        count "$step-again" "$limit_s" "${pytest[@]}" --last-failed --last-failed-no-failures none
        n_passed=$((n_passed + first_passed))
        comm -23 <(failed_tests "$step") <(failed_tests "$step-again") >>"$scratch/unsteady"
    fi
    if [ $((n_passed + n_failed)) -gt 0 ]; then
        report "$step" "$n_passed" "$n_failed" $start
    fi
}

failed_tests()
{
    sed -nE 's/^(FAILED|ERROR) (.*)/\2/p' "$logs/$1.log" | sed 's/ - .*//' | sort -u
}

# ahead COMMAND...: does work that a later step would do, in time that nobody else wants, until
# stop_ahead. Where Linux shares the processors by sessions, `nice` alone would not hold it back.
ahead()
{
    # shellcheck disable=SC2016
    setsid nice -n 19 bash -c 'echo 19 >/proc/self/autogroup; exec "$@"' ahead "$@" \
        >/dev/null 2>&1 </dev/null &
    ahead_pid=$!
}

stop_ahead()
{
    if [ -n "${ahead_pid-}" ]; then
        kill -- "-$ahead_pid" 2>/dev/null
        wait "$ahead_pid" 2>/dev/null
        while pgrep -s "$ahead_pid" -r R,S,D >/dev/null; do
            sleep 0.1
        done
        ahead_pid=
    fi
}

# unsteady_failures: prints the unsteady tests that count as failures, and remembers all of them.
unsteady_failures()
{
    local name
    while read -r name; do
        if ${strict:-false} || grep -qsxF "$name" "${unsteady_before:-/dev/null}"; then
            echo "$name"
        else
            echo "$name" >>"${unsteady_before:-/dev/null}"
        fi
    done <"$scratch/unsteady"
}

# verdict: closes with "N passed, N failed, N skipped", and fails when any test did, or none ran.
verdict()
{
    local step passed=0 failed=0 n_passed n_failed failures=() unsteady skipped=0 n reason expected
    while read -r step n_passed n_failed; do
        passed=$((passed + n_passed))
        failed=$((failed + n_failed))
        if [ "$n_failed" -gt 0 ]; then
            failures+=("$step")
        fi
    done <"$scratch/results"
    say ''
    sed 's/^/unsteady, passed only at the second try: /' "$scratch/unsteady"
    unsteady=$(grep -c . "$scratch/unsteady" | grep -vx 0)
    while read -r n reason; do
        echo "skipped $n: $reason"
        skipped=$((skipped + n))
    done <"$scratch/skipped"
    sed 's/^/expected failure: /' "$scratch/expected"
    expected=$(grep -c . "$scratch/expected" | grep -vx 0)
    n=$(unsteady_failures | wc -l)
    if [ "$n" -gt 0 ]; then
        ${strict:-false} || echo "$n of the unsteady tests were so before: see $unsteady_before"
        failures+=("unsteady tests")
        passed=$((passed - n))
        failed=$((failed + n))
    fi
    if ${strict:-false} && [ $skipped -gt 0 ]; then
        failures+=("skipped tests")
        failed=$((failed + skipped))
    fi
    if [ ${#failures[@]} -gt 0 ]; then
        echo "failed: ${failures[*]}"
    fi
    if [ $((passed + failed)) = 0 ]; then
        echo "no test of this tier has '$filter' in its name"
        failed=1
    fi
    printf '%s' "$passed passed, $failed failed, $skipped skipped"
    echo "${unsteady:+, $unsteady unsteady}${expected:+, $expected xfailed}"
    [ "$failed" = 0 ]
}
