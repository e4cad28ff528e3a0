#!/usr/bin/env python3
"""Prints cargo's flags for the test programs that may contain a test with one of the given names.

A program counts if its sources contain each part of a name, such as `chat` and `a_reply` of
`chat::a_reply`. If there is none, a macro may make the name, so the flags select all programs.
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ALL = ["--workspace", "--tests"]
# These tests list the tests of all other programs.
NEEDS_ALL = Path("tests/e2e/wire/conformance.rs")


class Program(NamedTuple):
    package: str
    flag: str
    root: Path


def output(*command: str) -> str:
    return subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True).stdout


def programs() -> list[Program]:
    metadata = json.loads(output("cargo", "metadata", "--no-deps", "--format-version=1"))
    found = []
    for package in metadata["packages"]:
        for target in (target for target in package["targets"] if target["test"]):
            kind = target["kind"][0]
            flag = f"--{kind}={target['name']}" if kind in ("test", "bin") else "--lib"
            found.append(
                Program(package["name"], flag, Path(target["src_path"]).relative_to(metadata["workspace_root"]))
            )
    return found


def owners(file: Path, among: list[Program]) -> list[Program]:
    """Returns the program whose root is this file, or else those in the nearest folder above it."""
    for place in (file, *file.parents):
        if found := [program for program in among if place in (program.root, program.root.parent)]:
            return found
    return []


def files_with(pattern: str) -> list[Path]:
    return list(map(Path, output("git", "grep", "--untracked", "-lE", "-e", pattern, "--", "*.rs").splitlines()))


def flags(names: list[str]) -> list[str]:
    among = programs()
    selected: set[Program] = set()
    for name in names:
        parts = [part for part in name.split("::") if part]
        found = set(among)
        for part in parts:
            pattern = f"mod [a-z0-9_]*{re.escape(part)}[ ;]" if f"{part}::" in name else re.escape(part)
            found &= {program for file in files_with(pattern) for program in owners(file, among)}
        if not found or all(part in NEEDS_ALL.read_text(encoding="utf-8") for part in parts):
            return ALL
        selected |= found
    packages = {"rove-features"} | {program.package for program in selected}
    return [f"--package={package}" for package in sorted(packages)] + sorted({program.flag for program in selected})


if __name__ == "__main__":
    print(*flags(sys.argv[1:]))
