#!/usr/bin/env python3
"""Checks that the manual is whole where it is installed, and says what the programs' lists say.

    manual.py ROOT

Rules: the index links every page. A page links only to pages beside it and headings that they have.
The pages that are made of lists are up to date. A limit that names an option is that option's
default. The guide, which is all that the index lists before its reference, keeps to its length.
One violation of each rule on texts is planted first.
"""
import pathlib
import re
import subprocess
import sys

LIMITS = "sizing-and-limits.md"
GUIDE_WORDS_MAX = 40_000


def anchors(text: str) -> set[str]:
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            for title in re.findall(r"^#+ (.*)", text, re.M)}


def links(text: str) -> list[tuple[str, str]]:
    prose = re.sub(r"(?m)^    .*|`[^`\n]*`", "", text)
    return re.findall(r"\]\((?!\w+://)([^)#\s]*)#?([^)\s]*)\)", prose)


def problems(pages: dict[str, str]) -> list[str]:
    linked = {"README.md", *(page for page, _ in links(pages["README.md"]))}
    found = [f"README.md does not link {name}" for name in sorted(set(pages) - linked)]
    for name, text in sorted(pages.items()):
        for page, anchor in links(text):
            if (page or name) not in pages:
                found.append(f"{name} links {page}, which is not installed with it")
            elif anchor and anchor not in anchors(pages[page or name]):
                found.append(f"{name} links {page}#{anchor}, which is no heading")
    guide = {"README.md", *(page for page, _ in links(pages["README.md"].split("## Reference")[0]))}
    words = sum(len(pages.get(name, "").split()) for name in guide)
    if words > GUIDE_WORDS_MAX:
        found.append(f"the guide has {words} words: move exact rules to the reference")
    defaults = dict(re.findall(r"^\| `(\S+)` \|[^|]*\| `(.*?)` \|", pages["options.md"], re.M))
    limits = re.findall(r"\| (\S+) \| `(\S+)` \|$", pages[LIMITS], re.M)
    return found + [f"{LIMITS}: {option} is {defaults.get(option)}, not {value}"
                    for value, option in limits if defaults.get(option) != value]


def prove() -> None:
    fine = {"README.md": "[a](options.md#1-its-name) [b](sizing-and-limits.md) [c](https://c)\n",
            "options.md": "## 1. It's name\n| `size` | size | `1KiB` | a text |\n",
            LIMITS: "# Top\n[up](#top)\n| a row | 1KiB | `size` |\n"}
    if problems(fine):
        sys.exit(f"good pages are refused: {problems(fine)}")
    for name, text in (("alone.md", ""), (LIMITS, "[a](../README.md)"),
                       (LIMITS, "[a](options.md#top)"), (LIMITS, "word " * GUIDE_WORDS_MAX),
                       (LIMITS, "| a | 2KiB | `size` |")):
        if len(problems({**fine, name: fine.get(name, "") + text})) != 1:
            sys.exit(f"planted in {name} and not found: {text}")


def main() -> None:
    prove()
    folder = pathlib.Path(sys.argv[1]) / "tools/manual"
    pages = {path.name: path.read_text() for path in folder.glob("*.md")}
    found = problems(pages)
    for line in found:
        print(line)
    stale = subprocess.run([sys.executable, folder / "renew.py", "--check"], check=False).returncode
    print(f"{len(pages)} pages, {len(found)} problems")
    sys.exit(bool(found or stale))


if __name__ == "__main__":
    main()
