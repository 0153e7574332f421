#!/usr/bin/env python3
"""Checks that every folder with sources has a README.md that names its header and source files, and
that no link in a README leads to a file that is not there.

    readmes.py ROOT

A file counts as named when its whole name stands in the text; x.h stands for x.c too. Each file
that begins a row of a table must be there. Folders of tests need a README each, but not a line for
every test.
"""
import os
import re
import sys

TOP = ["cql", "storage", "repair", "server", "client", "tools", "tests"]
SOURCE = re.compile(r"\.(c|h|re|y|def|py)$")
# Folders that their parent's README describes.
PART_OF_PARENT = re.compile(r"^tests/(unit|e2e|golden|fuzz)/.")


def named(text, name):
    names = {name, re.sub(r"\.c$", ".h", name)}
    return name == "__init__.py" or not names.isdisjoint(re.findall(r"[\w-]+\.\w+", text))


def strangers(root, folder, text):
    """The files that begin rows of a README's tables, and are not there."""
    cells = re.findall(r"^\| (`[^|]*)\|", text, re.MULTILINE)
    names = [n for cell in cells for n in re.findall(r"`([\w./-]+)`", cell) if SOURCE.search(n)]
    return [n for n in names if not any(os.path.exists(os.path.join(f, n)) for f in (folder, root))]


def problems(root):
    found = []
    for top in TOP:
        for folder, dirs, files in os.walk(os.path.join(root, top)):
            dirs[:] = [d for d in dirs if not d.startswith((".", "__")) and d != "node_modules"]
            path = os.path.relpath(folder, root)
            names = [n for n in files if SOURCE.search(n)]
            if not names or PART_OF_PARENT.match(path):
                continue
            readme = os.path.join(folder, "README.md")
            if not os.path.exists(readme):
                found.append(f"{path}: has no README.md")
                continue
            with open(readme, encoding="utf-8") as f:
                text = f.read()
            if len(text) < 200:
                found.append(f"{path}/README.md: says almost nothing")
            found += [f"{path}/README.md: has a row for {n}, which is not there"
                      for n in strangers(root, folder, text)]
            if not path.startswith("tests"):
                found += [f"{path}/README.md: does not mention {n}" for n in sorted(names)
                          if not named(text, n)]
    return found


def dead_links(path, folder, text):
    return [f"{path}: links to {target}, which does not exist"
            for target in re.findall(r"\]\(([^)#\s]+)", text)
            if "://" not in target and not os.path.exists(os.path.join(folder, target))]


def links(root):
    found = []
    for folder, dirs, files in os.walk(root):
        dirs[:] = [d for d in dirs if not d.startswith(".") and d not in ("build", "node_modules")]
        for name in files:
            if name.endswith(".md"):
                path = os.path.join(folder, name)
                with open(path, encoding="utf-8") as f:
                    found += dead_links(os.path.relpath(path, root), folder, f.read())
    return found


def main():
    if not dead_links("x", "/", "[a](no/such) [b](https://b) [c](#d)"):
        sys.exit("a planted dead link was not found")
    row = "| `hash_map.h`, `map.c` | maps |"
    if named(row, "map.h") or not named(row, "map.c") or len(strangers("/", "/", row)) != 2:
        sys.exit("the check itself is wrong")
    found = problems(sys.argv[1]) + links(sys.argv[1])
    for line in found:
        print(line)
    print(f"{len(found)} problems")
    sys.exit(bool(found))


main()
