"""The releases of server/cluster/releases.def, and the formats of their directories."""

import re

import helenus


def listed(name, pattern):
    return re.findall(pattern, (helenus.ROOT / 'server/cluster' / name).read_text(), re.M)


ROWS = listed('releases.def', r'^X\("(.*?)", "(.*?)", (\d+),')
COMMITS = {number: commit for number, commit, _ in ROWS}
*OLDER, PREVIOUS = COMMITS
PREVIOUS_FORMAT = 1 + int(ROWS[-1][2])
# It equals that of the previous release until this version gets a feature.
FORMAT = max(PREVIOUS_FORMAT, 1 + int(listed('features.def', r'^X\(\w+, (\d+),')[-1]))


def format_of(directory):
    return int((directory / 'format').read_text().split()[2])
