#!/usr/bin/env python3
"""Checks that all packages have the version of Cargo.toml, and that no release has it.

Usage: versions.py [ROOT]
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

RELEASES = "tests/releases.txt"
VERSION = r"(\d+\.\d+\.\d+)"
ASSIGNMENT = rf'^version = "{VERSION}"'
NPM = rf'"name": "rove-[\w-]+",\s+"version": "{VERSION}"'
MAVEN = rf"chat\.rove:[\w-]+:{VERSION}"
IMAGE = rf"\brove:{VERSION}"
# The files that cannot derive the version from Cargo.toml. Swift packages have none.
PLACES = {
    "Cargo.toml": rf'^rove-[\w-]+ = .*\bversion = "=?{VERSION}"',
    "apps/android/build.gradle.kts": MAVEN,
    "apps/web/package-lock.json": NPM,
    "client-lib/ffi/kotlin/android/README.md": MAVEN,
    "client-lib/ffi/kotlin/android/build.gradle.kts": ASSIGNMENT,
    "client-lib/ffi/kotlin/pom.xml": rf"<artifactId>rove</artifactId>\s+<version>{VERSION}<",
    "client-lib/ffi/python/pyproject.toml": ASSIGNMENT,
    "client-lib/react-native/package-lock.json": NPM,
    "client-lib/react-native/package.json": NPM,
    "client-lib/react/package-lock.json": NPM,
    "client-lib/react/package.json": rf'(?:"version": "|"rove-client": "\^){VERSION}"',
    "client-lib/web/package-lock.json": NPM,
    "client-lib/web/package.json": NPM,
    "docs/operating/containers.md": IMAGE,
    "docs/sdk/kotlin.md": MAVEN,
    "docs/sdk/javascript.md": rf"rove-client-{VERSION}\.tgz",
    "packaging/compose/one-node.yml": IMAGE,
    "packaging/compose/three-nodes.yml": IMAGE,
    "packaging/helm/rove/Chart.yaml": rf'^(?:version|appVersion): "?{VERSION}',
    "tests/conformance/rove_check/__init__.py": rf'^__version__ = "{VERSION}"',
}


def find(file: Path, pattern: str) -> list[str]:
    return re.findall(pattern, file.read_text(encoding="utf-8"), re.MULTILINE)


def numbers(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def check_packages(root: Path, version: str) -> Iterator[str]:
    for file, pattern in PLACES.items():
        found = set(find(root / file, pattern))
        if not found:
            yield f"{file} names no version. Correct its pattern in scripts/checks/versions.py."
        for other in sorted(found - {version}):
            yield f"{file} has the version {other}, but the workspace has {version}."


def check_releases(root: Path, version: str) -> Iterator[str]:
    commits = []
    versions = [version]
    for line in find(root / RELEASES, r"^[^#\n].*"):
        if not re.fullmatch(rf"(-|{VERSION}) [0-9a-f]{{40}}", line):
            yield f"{RELEASES}: `{line}` is not a version and a whole commit hash."
            continue
        released, commit = line.split()
        commits.append(commit)
        if released == "-":
            if len(versions) > 1:
                yield f"{RELEASES}: {commit[:8]} needs a version."
            continue
        if numbers(released) >= numbers(version):
            yield f"Cargo.toml has the version {version}, but {commit[:8]} was released as {released}. Raise it."
        elif released in versions:
            yield f"{RELEASES}: two releases have the version {released}."
        versions.append(released)
    for record in sorted((root / "tests/fixtures").iterdir()):
        # The first fixture is named after a month.
        if re.fullmatch("[0-9a-f]+", record.name) and not any(commit.startswith(record.name) for commit in commits):
            yield f"{RELEASES} lacks the recorded release {record.name}."
    for missing in sorted(set(versions) - set(find(root / "CHANGELOG.md", rf"^## {VERSION}"))):
        yield f"CHANGELOG.md has no section for {missing}."


def main() -> None:
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[2]
    version = find(root / "Cargo.toml", ASSIGNMENT)[0]
    sys.exit("\n".join([*check_packages(root, version), *check_releases(root, version)]) or None)


if __name__ == "__main__":
    main()
