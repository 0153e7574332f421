#!/usr/bin/env python3
"""Writes the pages of the manual that are made of the programs' own lists.

    tools/manual/renew.py            after a change of options.def or commands.def
    tools/manual/renew.py --check    changes nothing, and fails if a page is out of date

The C preprocessor reads the lists, as it does for the programs. Nothing has to be built.
"""
import ast
import pathlib
import subprocess
import sys
from collections.abc import Iterable, Sequence

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
KINDS = {"BOOL": "true, false", "INT": "number", "LONG": "number", "DOUBLE": "fraction",
         "STRING": "text", "DURATION": "time", "SIZE": "size", "RATE": "rate", "LIST": "list",
         "MAP": "map"}


def rows(path: str, **macros: str) -> list[tuple[str, ...]]:
    """The rows of a list. Each macro is given as "(parameters) what makes a row of them"."""
    defines = [f"-D{name}{text.replace(') ', ')=(', 1)})," for name, text in macros.items()]
    text = subprocess.run(["cc", "-E", "-P", "-x", "c", '-DNULL=""', *defines, ROOT / path],
                          capture_output=True, text=True, check=True).stdout
    return list(ast.literal_eval(f"[{text}]"))


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def table(head: Sequence[str], body: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"
    return line(head) + "|---" * len(head) + "|\n" + "".join(map(line, body))


def by_reason(what: str, named: Iterable[tuple[str, str]]) -> str:
    """A table with a row for each reason, and all names that have it."""
    names: dict[str, list[str]] = {}
    for name, reason in sorted(named):
        names.setdefault(reason, []).append(code(name))
    return table((what, "why"), ((", ".join(some), reason) for reason, some in names.items()))


def values(kind: str, allowed: str) -> str:
    if kind == "ENUM":
        return ", ".join(word for word in allowed.split("|") if "." not in word)
    words = allowed.split()
    bounds = next((word for word in words if ".." in word), None)
    if bounds is None:
        return KINDS[kind]
    least, most = bounds.split("..")
    unit = f" {words[0]}" if kind in ("DURATION", "SIZE", "RATE") else ""
    return f"{least} to {most}{unit}" if most else f"{least}{unit} or more"


def options_page() -> str:
    path = "server/config/options.def"
    options = rows(path, X="(n,t,a,d,e,h) #n,#t,a,d,#e,h")
    acting = sorted((code(name), values(kind, allowed), code(default), text)
                    for name, kind, allowed, default, effect, text in options
                    if effect not in ("NO_EFFECT", "REFUSED"))

    def having(effect: str) -> list[tuple[str, str]]:
        return [(row[0], row[5]) for row in options if row[4] == effect]
    gone = [(name, why) for name, why in rows(path, GONE="(n,h) #n,h")]
    older = sorted((code(old), code(new)) for old, new in rows(path, ALIAS="(o,n,u) #o,#n"))
    return f"""# All options

[Configure a node](configuration.md) says where they stand. A dot is a level of nesting in the file.
Times are written as `500ms`, `10s`, `3h`; sizes as `64KiB`, `2GiB`; rates as `24MiB/s`.

## Options that act

{table(("option", "values", "default", "what it is"), acting)}
## Refused

These promise safety that Helenus does not give. A node starts only if they are off.

{by_reason("options", having("REFUSED"))}
## Without effect

These are accepted, so that a `cassandra.yaml` can be taken as it is.

{by_reason("options", having("NO_EFFECT") + gone)}
## Older names

{table(("older name", "option"), older)}"""


def nodetool_page() -> str:
    path = "tools/nodetool/commands.def"
    working = sorted((code(f"{name} {words}".strip()), text)
                     for name, words, text in rows(path, COMMAND="(n,w,l,m,h) #n,w,h"))

    def having(macro: str) -> list[tuple[str, str]]:
        return [(name, why) for name, why in rows(path, **{macro: "(n,w,l,m,h,y) #n,y"})]
    return f"""# The commands of nodetool

`nodetool help COMMAND` tells a command's options; [Watch a cluster](monitoring.md#nodetool) tells of
logins and exit statuses.

## Commands that act

{table(("command", "what it does"), working)}
## Nothing to do

These say so on standard error and end with exit status 0, so that scripts go on.

{by_reason("commands", having("NEEDLESS"))}
## Values without effect

These print what the configuration has, laid out as Cassandra does, and say why on standard error.

{by_reason("commands", having("NOMINAL"))}
## Refused

These say why, and end with exit status 1.

{by_reason("commands", having("MISSING"))}"""


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    for name, text in (("options.md", options_page()), ("nodetool.md", nodetool_page())):
        page = HERE / name
        text += "\n<!-- Made by tools/manual/renew.py: change the program's list, not this page. -->\n"
        if not sys.argv[1:]:
            page.write_text(text)
        elif page.read_text() != text:
            sys.exit(f"tools/manual/{name} is out of date: run tools/manual/renew.py")


if __name__ == "__main__":
    main()
