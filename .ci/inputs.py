#!/usr/bin/env python3
"""Names the results of checks after their inputs, by the rules of .ci/inputs.toml.

  inputs.py result NAME    prints the name of the result of a job or a subject
  inputs.py rust-tests     prints, for each subject with Rust tests, that name, a space, and the tests

The inputs are the files in git's index, and the versions of the tools on standard input.
"""

import fnmatch
import hashlib
import subprocess
import sys
from functools import cached_property
from pathlib import Path
from typing import Any

import tomllib

RULES = ".ci/inputs.toml"
# A pattern names a file, a folder or a Rust module.
ENDINGS = ("", "/*", ".rs")


class Inputs:
    def __init__(self, rules: dict[str, Any], files: dict[str, str], tools: str) -> None:
        """`files` maps each path to its mode and the hash of its content."""
        self.rules = rules
        self.files = files
        self.tools = tools

    def select(self, patterns: list[str]) -> set[str]:
        """Returns the matching files. `@NAME` stands for a group, and `!` takes files out again."""
        selected: set[str] = set()
        for pattern in patterns:
            if pattern.startswith("!"):
                selected -= self.select([pattern[1:]])
            elif pattern.startswith("@"):
                selected |= self.select(self.rules["groups"][pattern[1:]])
            else:
                found = {path for ending in ENDINGS for path in fnmatch.filter(self.files, pattern + ending)}
                if not found:
                    sys.exit(f'{RULES}: "{pattern}" matches no file. Name the new place, or remove it.')
                selected |= found
        return selected

    def result(self, name: str) -> str:
        if name in self.rules["subjects"]:
            kind = "subject"
            paths = self.select(self.rules["subjects"][name]["paths"]) | self.unclaimed
        else:
            kind = "job"
            paths = self.files.keys() - self.select(self.rules["ignored-by"][name])
        inputs = [(path, self.files[path]) for path in sorted(paths)]
        return f"{kind}-{name}-{hashlib.sha256(repr((inputs, self.tools)).encode()).hexdigest()}"

    @cached_property
    def unclaimed(self) -> set[str]:
        of_subjects = (self.select(subject["paths"]) for subject in self.rules["subjects"].values())
        return self.files.keys() - self.select(self.rules["without-subject"]).union(*of_subjects)


def indexed_files() -> dict[str, str]:
    listing = subprocess.run(["git", "ls-files", "--stage", "-z"], check=True, stdout=subprocess.PIPE, text=True)
    entries = (entry.partition("\t") for entry in listing.stdout.split("\0") if entry)
    return {path: content for content, _, path in entries}


def main() -> None:
    rules = tomllib.loads(Path(RULES).read_text(encoding="utf-8"))
    inputs = Inputs(rules, indexed_files(), sys.stdin.read())
    match sys.argv[1:]:
        case ["result", name]:
            print(inputs.result(name))
        case ["rust-tests"]:
            for name, subject in rules["subjects"].items():
                if "tests" in subject:
                    print(inputs.result(name), subject["tests"])
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
