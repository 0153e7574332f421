#!/usr/bin/env python3
"""Checks with nm that no function of the libraries is called by nobody, or by tests alone.

    uncalled.py ROOT COMPILER archive...

A function counts as called when another object of the libraries needs it, when a program's main.c
names it, or when its own file does so twice (the compiler may have put it inline there). Those that
are there for tests are listed in FOR_TESTS. A planted library proves the check at each run.
"""
import collections
import pathlib
import re
import subprocess
import sys
import tempfile

TOP = ["cql", "storage", "repair", "server", "client", "tools"]
# functions → why only tests call it
FOR_TESTS = {
    r"disk_sim_\w+": "the simulated disk",
    r"(coord_read|shard|control)_check_invariants": "the simulator calls them after each event",
    "cql_parse_(term|type)|type_from_json": "a way for fuzzers straight into a parser",
    "directory_close|edit_history_set_max": "what a process does by ending, or never changes",
    "auto_repair_of|repairer_of|connection_outstanding|internode_listener_port|kv_ahead_page"
    "|control_passes_members_over"
    "|permits_lent|repair_records_next|store_tree_wanted": "a look at a state that is private",
    "cluster_command_name|nodetool_help_synopsis|decimal_precision": "what others are checked by",
}
NO_CODE = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])\'', re.DOTALL)


def names_in(path):
    """How often the code of a file has each name; with the lists that lie beside it."""
    text = path.read_text("utf-8")
    lists = [path.with_name(name) for name in re.findall(r'#include ".*/(\w+\.def)"', text)]
    text += "".join(p.read_text("utf-8") for p in lists if p.exists())
    return collections.Counter(re.findall(r"\w+", NO_CODE.sub("", text)))


def symbols(archives):
    """(source's name, kind, symbol) for each symbol of each object that others can see."""
    out = subprocess.run(["nm", "-A", "-g", *archives], capture_output=True, text=True, check=True)
    for line in out.stdout.splitlines():
        if m := re.fullmatch(r"[^:]+:([^:]+)\.o: *\w* +(\w) (\w+)", line):
            yield m.groups()


def uncalled(root, archives):
    sources = collections.defaultdict(list)
    for top in TOP:
        for path in (root / top).rglob("*.c"):
            sources[path.name].append(path)
    listed = list(symbols(archives))
    called = {name for _, kind, name in listed if kind == "U"}
    called.update(*(names_in(path) for path in sources["main.c"]))
    # What has no source is generated.
    return {name: source for source, kind, name in listed
            if kind == "T" and name not in called and sources[source]
            and all(names_in(path)[name] < 2 for path in sources[source])}


PLANTED = {
    "a.c": "int lonely(void) { return 1; } /* lonely() */\n"
           "int inner(void) { return 2; }\n"
           "int outer(void) { return inner(); }\n",
    "b.c": "int outer(void);\nint first(void) { return outer(); }\n",
}


def prove(compiler):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name, "cql")
        folder.mkdir()
        (folder / "main.c").write_text("int main(void) { return first(); }\n")
        for file, text in PLANTED.items():
            (folder / file).write_text(text)
            subprocess.run([compiler, "-O2", "-c", file, "-o", f"{file}.o"], cwd=folder, check=True)
            subprocess.run(["ar", "rc", "lib.a", f"{file}.o"], cwd=folder, check=True)
        found = uncalled(folder.parent, [folder / "lib.a"])
    if found != {"lonely": "a.c"}:
        sys.exit(f"the check does not tell the planted function from the others: {found}")


def main():
    prove(sys.argv[2])
    found = uncalled(pathlib.Path(sys.argv[1]), sys.argv[3:])
    problems = [f"{source}: nothing calls {name}()" for name, source in sorted(found.items())
                if not any(re.fullmatch(pattern, name) for pattern in FOR_TESTS)]
    problems += [f"FOR_TESTS has {pattern}, which is called, or gone" for pattern in FOR_TESTS
                 if not any(re.fullmatch(pattern, name) for name in found)]
    print(*problems, f"{len(problems)} problems", sep="\n")
    sys.exit(bool(problems))


main()
