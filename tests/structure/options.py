#!/usr/bin/env python3
"""Checks that an option of helenusd has one row.

    options.py ROOT

Rules: server/config/options.def has each name once. No other list of the server has a row with an
option's name and a number or a truth value, which would be its bounds or its default again. A
command that changes a setting names one that there is. One violation of each is planted first.
"""
import collections
import pathlib
import re
import sys

OPTIONS, SETTINGS = "server/config/options.def", "server/shard/settings.def"
# Lists of other things, which may have the name of an option: "rack" with its number in gossip.
FREE = {"server/cluster/gossip/gossip_keys.def"}
TEXT = r'"(?:\\.|[^"\\])*"'
ROW = re.compile(rf'^([A-Z]+)\(((?:{TEXT}|[^"()]|\([^()]*\))*)\)', re.M)
COLUMN = re.compile(rf'(?:{TEXT}|[^",])+')
VALUE = re.compile(r"-?\d+ ?[a-zA-Z/]*|.*\d\.\.\d*|true|false|U?INT\d+_MAX")
COMMANDS = ("SWITCH", "AMOUNT")


def rows(text: str) -> list[tuple[str, list[str]]]:
    """The macro and the columns of each row, without their quotes."""
    return [(macro, [column.strip().strip('"') for column in COLUMN.findall(columns)])
            for macro, columns in ROW.findall(text)]


def problems(lists: dict[str, str]) -> list[str]:
    own = rows(lists[OPTIONS])
    names = collections.Counter(row[0] for macro, row in own if macro not in COMMANDS)
    found = [f"{OPTIONS}: {name} has {n} rows" for name, n in names.items() if n > 1]
    known = set(names) | {row[0].split(".")[-1] for macro, row in own if macro == "REPAIR"}
    known.discard("NULL")  # stands for no name
    for path in sorted(set(lists) - FREE - {OPTIONS}):
        found += [f"{path}: {name} has its bounds and default in {OPTIONS}"
                  for _, row in rows(lists[path]) if any(map(VALUE.fullmatch, row))
                  for name in sorted(known.intersection(row))]
    both = own + rows(lists[SETTINGS])
    settings = {row[5 if macro == "LIVE" else 0] for macro, row in both
                if macro in ("LIVE", "SETTING")}
    return found + [f"{row[0]} changes {row[1]}, which is no setting" for macro, row in both
                    if macro in COMMANDS and row[1] not in settings]


def prove() -> None:
    fine = {OPTIONS: 'X(a, INT, "1..9", "3", SETS(a),\n  "one, (two")\nALIAS(old, a, "")\n'
                     'LIVE(b, BOOL, "", "true", f, on, "")\nSWITCH(stop, on, false)\n'
                     'REPAIR(group.c, INT, "", "1", c, "", 0, "", NULL)\n',
            SETTINGS: "SETTING(paused, BOOL, g)\nSWITCH(pause, paused, true)\n",
            "server/x.def": 'FLAG(B, b, "a text")\nX(other, 1)\n'}
    if problems(fine):
        sys.exit(f"good lists are refused: {problems(fine)}")
    for path, row in ((OPTIONS, 'LIVE(a, INT, "", "3", f, g, "")'), (OPTIONS, 'GONE(old, "")'),
                      (OPTIONS, 'AMOUNT(set, b, "", "", 1)'), (SETTINGS, 'SHOWN(a, f, 1000)'),
                      ("server/x.def", 'X(field, "c",\n  "s 1..64")')):
        if len(problems({**fine, path: fine[path] + row})) != 1:
            sys.exit(f"planted in {path} and not found: {row}")


def main() -> None:
    prove()
    root = pathlib.Path(sys.argv[1])
    lists = {str(p.relative_to(root)): p.read_text() for p in root.glob("server/**/*.def")}
    found, count = problems(lists), len(rows(lists[OPTIONS]))
    if count != len(re.findall(r"^[A-Z]+\(", lists[OPTIONS], re.M)):
        found.append(f"{OPTIONS}: a row cannot be read")
    for line in found:
        print(line)
    print(f"{count} rows, {len(lists)} lists, {len(found)} violations")
    sys.exit(bool(found))


if __name__ == "__main__":
    main()
