#!/bin/sh
# man.sh PAGE VERSION ABOUT COMMAND...: writes the page of the manual (build/…/helenusd.8) from
# the program's help, which the command prints.
set -eu
page=$1 version=$2 about=$3
shift 3
mkdir -p "$(dirname "$page")"
ASAN_OPTIONS=detect_leaks=0 "$@" >"$page.help"
awk -v name="$(basename "${page%.*}")" -v section="${page##*.}" -v version="$version" \
    -v about="$about" \
    -f "$(dirname "$0")/man.awk" "$page.help" >"$page"
rm "$page.help"
