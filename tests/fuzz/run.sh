#!/usr/bin/env bash
# Runs a target of build/fuzz on a copy of its corpus, for FUZZ_SECONDS (120) from FUZZ_SEED (a new
# one). An input that it fails on is kept in build/fuzz-found.
#
#   tests/fuzz/run.sh fuzz_key
set -eu
cd "$(dirname "$0")/../.."
seconds=${FUZZ_SECONDS:-120}
dictionary=tests/fuzz/dictionaries/${1#fuzz_}.dict
[ -f "$dictionary" ] || dictionary=
found=$(mktemp -d)
trap 'rm -rf "$found"' EXIT
mkdir -p build/fuzz-found
timeout --foreground -k 10 $((seconds * 3 + 60)) "build/fuzz/fuzz/$1" -max_total_time="$seconds" \
    -seed="${FUZZ_SEED:-0}" -timeout=10 -rss_limit_mb=2048 -print_final_stats=1 \
    -artifact_prefix="build/fuzz-found/$1-" ${dictionary:+"-dict=$dictionary"} \
    "$found" "tests/fuzz/corpus/${1#fuzz_}"
