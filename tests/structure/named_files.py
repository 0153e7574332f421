#!/usr/bin/env python3
"""Checks that the files that comments name exist: a reader who is sent to one must find it.

    named_files.py ROOT

A name counts when it ends as a file of ours does. It may be a path from the root, or from the
file's own folder or one above it, or the bare name of any file in the tree. A comment that names
a file that is not there is planted first and must be found.
"""
import collections
import pathlib
import re
import sys

TOP = ["cql", "storage", "repair", "server", "client", "tools", "tests"]
NAMED = re.compile(r"(?<![\w./<-])((?:[\w-]+/)*[\w-]+\.(?:c|h|def|re|y|py|md|yaml))\b(?![\w/(*-])")
COMMENT = re.compile(r"/\*.*?\*/|//[^\n]*", re.DOTALL)
# What others have, or what is made when it is built.
ELSEWHERE = {"cassandra.yaml", "helenus.yaml", "ev.h", "lmdb.h", "pthread.h", "gmp.h", "grammar.h",
             "grammar.c", "lexer.c",
             "protocol.py", "segment.py"}


def comments(path: pathlib.Path, text: str) -> str:
    if path.suffix == ".py":
        return text
    # Includes are looked at by the compiler.
    return "\n".join(COMMENT.findall(text))


def missing(root: pathlib.Path, path: pathlib.Path, text: str,
            names: collections.Counter[str]) -> list[str]:
    found = []
    for name in sorted(set(NAMED.findall(comments(path, text)))):
        if pathlib.PurePath(name).name in ELSEWHERE:
            continue
        there = names[name] if "/" not in name else any((p / name).exists() for p in path.parents
                                                        if root in (p, *p.parents))
        if not there:
            found.append(name)
    return found


def main() -> None:
    root = pathlib.Path(sys.argv[1]).resolve()
    files = [p for top in TOP for p in sorted((root / top).rglob("*"))
             if p.is_file() and not any(part.startswith(".") or part == "node_modules"
                                        for part in p.relative_to(root).parts)]
    names = collections.Counter(p.name for p in files)
    planted = "/* See server/node/nowhere.c, shard.c and no_such_file.h. */"
    if missing(root, root / "server/shard/shard.c", planted,
               names) != ["no_such_file.h", "server/node/nowhere.c"]:
        sys.exit("a comment that names files that are not there was not found")
    wrong = 0
    for path in files:
        if path.suffix not in (".c", ".h", ".def", ".re", ".y"):
            continue
        for name in missing(root, path, path.read_text(errors="replace"), names):
            print(f"{path.relative_to(root)} names {name}, which is not there")
            wrong += 1
    print(f"{len(files)} files, {wrong} names of files that are not there")
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
