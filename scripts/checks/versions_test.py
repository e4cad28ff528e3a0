#!/usr/bin/env python3
"""Tests `versions.py` with changed copies of the real files."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from versions import ASSIGNMENT, PLACES, RELEASES, find

ROOT = Path(__file__).resolve().parents[2]
VERSION = find(ROOT / "Cargo.toml", ASSIGNMENT)[0]
COMMIT = "ab" * 20


def read(file: str) -> str:
    return (ROOT / file).read_text(encoding="utf-8")


def check(changed: dict[str, str], record: str = "9f975ad4") -> str:
    """Runs the script with these contents of files, and returns what it prints."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "tests/fixtures", record).mkdir(parents=True)
        for file in [*PLACES, RELEASES, "CHANGELOG.md"]:
            Path(folder, file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / file, Path(folder, file))
        for file, content in changed.items():
            Path(folder, file).write_text(content, encoding="utf-8")
        script = ROOT / "scripts/checks/versions.py"
        ran = subprocess.run([sys.executable, "-B", script, folder], capture_output=True, text=True, check=False)
    assert ran.returncode == (1 if ran.stderr else 0), ran
    return ran.stderr


def with_release(line: str) -> str:
    return check({RELEASES: f"{read(RELEASES)}{line}\n"})


class Versions(unittest.TestCase):
    def test_the_unchanged_files_pass(self) -> None:
        self.assertEqual(check({}), "")

    def test_the_version_is_above_that_of_each_release(self) -> None:
        for released in (VERSION, "99.0.0"):
            self.assertIn(f"abababab was released as {released}", with_release(f"{released} {COMMIT}"))

    def test_a_release_has_a_commit_and_its_own_version(self) -> None:
        self.assertIn("two releases", with_release(f"0.1.0 {COMMIT}"))
        self.assertIn("needs a version", with_release(f"- {COMMIT}"))
        self.assertIn("whole commit hash", with_release("0.0.9 abababab"))

    def test_a_recorded_release_is_listed(self) -> None:
        self.assertIn("lacks the recorded release abababab", check({}, record="abababab"))

    def test_each_package_has_the_version(self) -> None:
        for file in PLACES:
            stale = read(file).replace(VERSION, "0.0.7")
            if file == "Cargo.toml":
                stale = stale.replace("0.0.7", VERSION, 1)
            self.assertIn(f"{file} has the version 0.0.7", check({file: stale}))

    def test_a_pattern_that_finds_nothing_fails(self) -> None:
        self.assertIn("names no version", check({"client-lib/web/package.json": "{}"}))

    def test_the_changelog_has_each_version(self) -> None:
        for version in (VERSION, "0.1.1"):
            changelog = read("CHANGELOG.md").replace(f"## {version}", "## Unreleased")
            self.assertIn(f"no section for {version}", check({"CHANGELOG.md": changelog}))


if __name__ == "__main__":
    unittest.main()
