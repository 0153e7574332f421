#!/usr/bin/env python3
"""Checks that the version is not a released one, and that all files which state it agree.

    version.py ROOT

The version is that of CMakeLists.txt, and the releases are in server/cluster/releases.def. One
violation of each rule is planted first.
"""
import pathlib
import re
import sys

PROJECT, RELEASES = "CMakeLists.txt", "server/cluster/releases.def"
CHANGELOG = "tools/manual/changelog.md"
# Where the version is repeated. The Python fixture reads it, and Go modules have none.
STATED = {"tools/install/chart/Chart.yaml": r"^version: (\S+)",
          "client/java/pom.xml": r"^  <version>(.*?)<",
          "client/java/README.md": r"<version>(.*?)</version><scope>test",
          "README.md": r"This is version ([\d.]*\d)"}


def ordered(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def problems(files: dict[str, str]) -> list[str]:
    version, = re.findall(r"^project\(helenus VERSION (\S+)", files[PROJECT], re.M)
    numbers = [*re.findall(r'^X\("(.*?)"', files[RELEASES], re.M), version]
    found = [f"{later} is not above the release {earlier}: raise the version in {PROJECT}"
             for earlier, later in zip(numbers, numbers[1:], strict=False)
             if ordered(later) <= ordered(earlier)]
    found += [f"{name} does not have the version {version}" for name, pattern in STATED.items()
              if re.findall(pattern, files[name], re.M) != [version]]
    if re.findall(r"^## (.*)", files[CHANGELOG], re.M) != numbers[::-1]:
        found.append(f"{CHANGELOG} must have the sections {', '.join(numbers[::-1])}")
    return found


def prove(files: dict[str, str]) -> None:
    version = re.findall(r"^## (.*)", files[CHANGELOG], re.M)[0]
    released = {RELEASES: f'{files[RELEASES]}X("{version}", "", 0, NULL)\n',
                CHANGELOG: f"## {version}\n{files[CHANGELOG]}"}
    others = [{name: files[name].replace(version, "0.0.1")} for name in (*STATED, CHANGELOG)]
    for planted in (released, *others):
        if len(problems(files | planted)) != 1:
            sys.exit(f"planted in {', '.join(planted)} and not found")


def main() -> None:
    root = pathlib.Path(sys.argv[1])
    files = {name: (root / name).read_text() for name in (PROJECT, RELEASES, CHANGELOG, *STATED)}
    if found := problems(files):
        sys.exit("\n".join(found))
    prove(files)


if __name__ == "__main__":
    main()
