#!/usr/bin/env python3
"""Names the results of checks after their inputs, by the rules of .ci/inputs.toml.

  inputs.py job NAME    prints the name of the job's result
  inputs.py subjects    prints the name of each subject's result, a space, and its tests

The inputs are the files in git's index, and the versions of the tools on standard input.
"""

import hashlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import tomllib

RULES = ".ci/inputs.toml"


def matches(pattern: str, path: str) -> bool:
    """Returns whether the pattern names the path, a folder above it, or its Rust module."""
    return any(fnmatchcase(path, pattern + ending) for ending in ("", "/*", ".rs"))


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
                found = {path for path in self.files if matches(pattern, path)}
                if not found:
                    sys.exit(f'{RULES}: "{pattern}" matches no file. Name the new place, or remove it.')
                selected |= found
        return selected

    def result(self, name: str, is_input: Callable[[str], bool]) -> str:
        inputs = [(path, content) for path, content in sorted(self.files.items()) if is_input(path)]
        return f"{name}-{hashlib.sha256(repr((inputs, self.tools)).encode()).hexdigest()}"

    def job(self, name: str) -> str:
        ignored = self.select(self.rules["ignored-by"][name])
        return self.result(f"job-{name}", lambda path: path not in ignored)

    def subjects(self) -> Iterator[tuple[str, str]]:
        subjects = self.rules["subjects"]
        own = {name: self.select(subject["paths"]) for name, subject in subjects.items()}
        claimed = self.select(self.rules["without-subject"]).union(*own.values())
        unclaimed = self.files.keys() - claimed
        for name, subject in subjects.items():
            inputs = own[name] | unclaimed
            yield self.result(f"subject-{name}", inputs.__contains__), subject["tests"]


def indexed_files() -> dict[str, str]:
    listing = subprocess.run(["git", "ls-files", "--stage", "-z"], check=True, stdout=subprocess.PIPE, text=True)
    entries = (entry.partition("\t") for entry in listing.stdout.split("\0") if entry)
    return {path: content for content, _, path in entries}


def main() -> None:
    rules = tomllib.loads(Path(RULES).read_text(encoding="utf-8"))
    inputs = Inputs(rules, indexed_files(), sys.stdin.read())
    match sys.argv[1:]:
        case ["job", name]:
            print(inputs.job(name))
        case ["subjects"]:
            for result, tests in inputs.subjects():
                print(result, tests)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
