#!/usr/bin/env python3
"""Generates the manual pages that are derived from the programs' own lists.

    tools/manual/renew.py            rewrites the pages; run it after changing one of the .def files
    tools/manual/renew.py --check    changes nothing, and fails if a page is out of date

The C preprocessor reads the lists, as it does for the programs, so no build is needed.
"""
import ast
import pathlib
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterable, Sequence

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
KINDS = {"BOOL": "true, false", "INT": "number", "LONG": "number", "DOUBLE": "decimal number",
         "STRING": "text", "DURATION": "duration", "SIZE": "size", "RATE": "rate", "LIST": "list",
         "MAP": "map"}


def rows(path: str, **macros: str) -> list[tuple[str, ...]]:
    """The rows of a list. Each macro is given as "(parameters) what makes a row of them"."""
    defines = [f"-D{name}{text.replace(') ', ')=(', 1)})," for name, text in macros.items()]
    text = subprocess.run(["cc", "-E", "-P", "-x", "c", '-DNULL=""', f"-I{ROOT}", *defines,
                           ROOT / path], capture_output=True, text=True, check=True).stdout
    return list(ast.literal_eval(f"[{text}]"))


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def table(head: Sequence[str], body: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"
    return line(head) + "|---" * len(head) + "|\n" + "".join(map(line, body))


def by_reason(what: str, named: Iterable[tuple[str, str]]) -> str:
    """A table with a row for each reason, which lists all names that share it."""
    names: dict[str, list[str]] = {}
    for name, reason in sorted(named):
        names.setdefault(reason, []).append(code(name))
    return table((what, "Reason"), ((", ".join(some), reason) for reason, some in names.items()))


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


def anchor(title: str) -> str:
    return title.lower().replace(" ", "-")


def option_sections(listed: Iterable[tuple[str, ...]]) -> dict[str, list[tuple[str, ...]]]:
    """The table rows of the supported options, by the title of their section."""
    sections: dict[str, list[tuple[str, ...]]] = {}
    title = ""
    for row in listed:
        if len(row) == 1:
            title = row[0]
            continue
        name, kind, allowed, default, effect, text = row
        if effect in ("NO_EFFECT", "REFUSED"):
            continue
        if not title:
            sys.exit(f"options.def: {name} has an effect, so it belongs in a SECTION with a title")
        shown = "see description" if "Default: " in text else code(default)
        sections.setdefault(title, []).append((code(name), values(kind, allowed), shown, text))
    return sections


def options_page() -> str:
    path = "server/config/options.def"
    listed = rows(path, X="(n,t,a,d,e,h) #n,#t,a,d,#e,h", SECTION="(t) t,")
    sections = option_sections(listed)
    titles = [*sections, "Refused", "Without effect", "Older names"]
    contents = "".join(f"- [{title}](#{anchor(title)})\n" for title in titles)
    head = ("Option", "Values", "Default", "Description")
    tables = "".join(f"## {title}\n\n{table(head, body)}\n" for title, body in sections.items())

    def having(effect: str) -> list[tuple[str, str]]:
        return [(row[0], row[5]) for row in listed if row[4:5] == (effect,)]
    gone = [(name, why) for name, why in rows(path, GONE="(n,h) #n,h")]
    older = sorted((code(old), code(new)) for old, new in rows(path, ALIAS="(o,n,u) #o,#n"))
    return f"""# Configuration options

This page lists every option of `helenusd`. The [basic options](#basic-options) are the ones to
consider when you set up a new cluster. [Configuration](configuration.md) explains how to set an
option in `helenus.yaml` or on the command line. For how much memory and disk a node needs, see
[Sizing and limits](sizing-and-limits.md).

A dot in a name stands for one level of nesting in `helenus.yaml`. Write durations as `500ms`, `10s`
or `3h`, sizes as `64KiB` or `2GiB`, and rates as `24MiB/s`. If the Default column is empty, the
option is not set by default. A guardrail threshold that is not set is not checked.

{contents}
{tables}## Refused

These Cassandra options enable protections that Helenus does not support. The node refuses to start
if one of them is enabled.

{by_reason("Options", having("REFUSED"))}
## Without effect

Helenus accepts these options so that you can reuse an existing `cassandra.yaml`, but they have no
effect. If you set one, the node writes a warning with the reason to the server log at startup.

{by_reason("Options", having("NO_EFFECT") + gone)}
## Older names

Helenus also accepts these names from earlier versions of Cassandra.

{table(("Older name", "Current name"), older)}"""


def nodetool_page() -> str:
    path = "tools/nodetool/commands.def"
    working = sorted((code(f"{name} {words}".strip()), text)
                     for name, words, text in rows(path, COMMAND="(n,w,l,m,h) #n,w,h"))

    def having(macro: str) -> list[tuple[str, str]]:
        return [(name, why) for name, why in rows(path, **{macro: "(n,w,l,m,h,y) #n,y"})]
    return f"""# nodetool commands

This page lists every command of `nodetool`. To see the options of a command, run
`nodetool help COMMAND`. [Its reference](reference-monitoring.md#nodetool) says how it logs in and what its
exit statuses mean.

A setting that you change with `nodetool` lasts until the node restarts, except for the settings of
automatic repair. To make the change permanent, also set the [option](options.md) in `helenus.yaml`.

## Supported commands

{table(("Command", "Description"), working)}
## Nothing to do

These Cassandra commands are not needed in Helenus. They print the reason on standard error and exit
with status 0, so that existing scripts continue to run.

{by_reason("Commands", having("NEEDLESS"))}
## Values without effect

These commands print a value in Cassandra's format, for scripts that parse it. The value has no
effect in Helenus, and the command prints the reason on standard error.

{by_reason("Commands", having("NOMINAL"))}
## Refused

These Cassandra commands are not supported. They print the reason and exit with status 1.

{by_reason("Commands", having("MISSING"))}"""


def metrics_page() -> str:
    checks = [(code(name), text)
              for name, text in rows("server/admin/health/health.def", X="(n,h) #n,h")]
    metrics = sorted((code(name), kind, text)
                     for name, kind, text in rows("server/admin/metrics/metrics.def",
                                                  X="(n,t,h) #n,#t,h"))
    return f"""# Metrics and health checks

This page lists the health checks and the metrics of a node. [Monitoring](monitoring.md) explains
how to collect them and how to set up dashboards and alerts. It also describes the additional
metrics that a node exports under Cassandra's names.

## Health checks

`nodetool health` and the `/health` endpoint report each check that finds a problem, with details
and a recommended action. The metric `helenus_health` has the status of every check.

{table(("Check", "Meaning"), checks)}
## Metrics

Each node serves these metrics in the Prometheus text format at `/metrics` on its admin port (7199
by default).

{table(("Metric", "Type", "Description"), metrics)}"""


SAMPLE_SCHEMA = """\
CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
USE shop;
CREATE TABLE users (name text PRIMARY KEY, email text, age int, tags set<text>);
CREATE TABLE orders (customer text, id int, item text, total decimal, PRIMARY KEY (customer, id));
CREATE TABLE visits (page text PRIMARY KEY, n counter);
CREATE TABLE accounts (name text PRIMARY KEY, balance int) WITH transactional_mode = 'full';
CREATE INDEX orders_by_item ON orders (item);
CREATE MATERIALIZED VIEW users_by_email AS SELECT * FROM users
  WHERE email IS NOT NULL AND name IS NOT NULL PRIMARY KEY (email, name);
CREATE TYPE address (street text, city text);
CREATE FUNCTION longer (most int, word text) RETURNS NULL ON NULL INPUT
  RETURNS int LANGUAGE java AS 'return Math.max(most, word.length());';
CREATE AGGREGATE longest (text) SFUNC longer STYPE int INITCOND 0;
CREATE ROLE reports;
GRANT SELECT ON TABLE orders TO reports;"""


def cql_topic(name: str, syntax: str, text: str, example: str) -> str:
    def link(topic: re.Match[str]) -> str:
        title = topic[1].replace("_", "\0")  # is not wrapped
        return f"[{title}](#{anchor(topic[1].replace('_', ' '))})"
    prose = re.sub(r"HELP ([A-Z_]+)", link, text.replace("<", "\\<"))
    prose = textwrap.fill(prose, 100, break_on_hyphens=False).replace("\0", " ")
    return (f"## {name.replace('_', ' ')}\n\n{textwrap.indent(syntax, '    ')}\n\n{prose}\n"
            + (f"\n```cql\n{example}\n```\n" if example else ""))


def cql_page() -> str:
    topics = [row for row in rows("client/shell/help_cql.def", X="(n,s,t,e) #n,s,t,e") if row[1]]
    # DESCRIBE is a statement too, although HELP lists it among the shell's commands.
    topics += [(*row, "DESCRIBE TABLE orders;")
               for row in rows("client/shell/help.def", X="(n,s,t) #n,s,t") if row[0] == "DESCRIBE"]
    sections = "\n".join(cql_topic(*topic) for topic in sorted(topics))
    return f"""# CQL reference

This page gives the syntax of each CQL statement with an example, in alphabetical order. It also
covers the [data types](#types), their literals and the [built-in functions](#functions). In cqlsh,
`HELP` followed by a heading of this page prints the same text. See also the
[features of Cassandra 6](cql6.md) and the [unsupported features](reference-cql-differences.md).

In the syntax, `<name>` is a placeholder, `[ ]` encloses an optional part, `|` separates
alternatives, and `...` repeats the preceding item.

Each example works on this sample schema. Views, functions and roles need the options
`materialized_views_enabled`, `user_defined_functions_enabled` and `authenticator`.

```cql
{SAMPLE_SCHEMA}
```

{sections}"""


def java_page() -> str:
    path = "cql/func/java/library.def"
    classes = rows(path, CLASS="(i,n,k) #i,n,#k")
    # Classes of one kind share their members. Those without instances have no kind in common.
    group_of = {i: i if kind == "VOID" else kind for i, _, kind in classes}
    names: dict[str, list[str]] = {}
    for i, name, _ in classes:
        if "." in name or i == "Array":
            names.setdefault(group_of[i], []).append(name)
    members: dict[str, dict[str, None]] = {group: {} for group in names}
    for i, signature in rows(path, STATIC="(i,s,...) #i,s", METHOD="(i,s,...) #i,s"):
        members[group_of[i]][signature.partition("(")[0].split()[-1]] = None
    for kind, parent in rows(path, KIND="(k,p,t) #k,#p"):
        if kind in names and parent in names and parent != "OBJECT":
            members[kind][f"and those of {names[parent][0].rpartition('.')[2]}"] = None
    body = [(", ".join(map(code, names[group])), ", ".join(members[group])) for group in names]
    return f"""# Java classes for user-defined functions

This page lists the classes and members that the body of a
[user-defined function](user-defined-functions.md) can use. `new` stands for constructors. Every
class also has the members of `java.lang.Object`. A method that is listed may lack some of its
overloads, and CREATE FUNCTION warns if a body uses one of those.

{table(("Classes", "Members"), sorted(body))}"""


def releases_page() -> str:
    listed = rows("server/cluster/releases.def", X="(n,c,f,p) n,c,#f,p")
    body = [(number, code(printed or f"{number}+git…"), code(commit[:8]), str(1 + int(features)))
            for number, commit, features, printed in reversed(listed)]
    return f"""# Releases

The previous release, from which a [rolling upgrade](upgrade-and-rollback.md) works, is {body[0][0]}. The
[changelog](changelog.md) says what each release brings.

Releases before 0.3.0 do not print their own number. Look up the output of `helenusd --version`:

{table(("Release", "It prints", "Commit", "Highest directory format"), body)}
The digits after `git` are the time of the commit. For a build between two releases, follow the
upgrade steps of the later one too.

The first line of the file `format` in a data directory has its format. Tell the releases that print
0.1.0 apart by that, or follow the upgrade steps from 0.1.2 on.
"""


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    pages = {"options.md": options_page(), "nodetool.md": nodetool_page(),
             "metrics.md": metrics_page(), "cql-reference.md": cql_page(),
             "java-classes.md": java_page(), "releases.md": releases_page()}
    for name, text in pages.items():
        page = HERE / name
        text += "\n<!-- Generated by tools/manual/renew.py. Edit the .def file, not this page. -->\n"
        if not sys.argv[1:]:
            page.write_text(text)
        elif not page.exists() or page.read_text() != text:
            sys.exit(f"tools/manual/{name} is out of date: run tools/manual/renew.py")


if __name__ == "__main__":
    main()
