"""Checks that a build still offers what each release in tests/interfaces has offered.

scripts/api/check.sh calls it. tests/interfaces/RELEASE/INTERFACE.txt has one fact a line.
"""

import argparse
import sys
import tempfile
import zipfile
from collections.abc import Callable
from functools import cached_property
from pathlib import Path

import answers
import commands
import native
import plants
import python_api
import scenario
import settings
import typescript
from facts import Texts, broken, to_record
from programs import Programs

ROOT = Path(__file__).resolve().parents[2]
SNAPSHOTS = ROOT / "tests/interfaces"
INTERFACES = ("python", "kotlin", "swift", "typescript", "commands", "settings", "json", "http", "metrics")


def released(interface: str) -> dict[str, list[str]]:
    """Returns the facts of each release that has the interface."""
    files = sorted(SNAPSHOTS.glob(f"*/{interface}.txt"))
    return {file.parent.name: file.read_text(encoding="utf-8").splitlines() for file in files}


def read(folder: Path, pattern: str) -> Texts:
    return {str(file.relative_to(folder)): file.read_text(encoding="utf-8") for file in sorted(folder.rglob(pattern))}


class Build:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.source: Path = options.source.resolve()
        self.sdk: Path = options.sdk.resolve()
        self.dist: Path = options.dist or self.source / "client-lib/web/dist"
        self.programs = Programs(options.bin.resolve(), folder)

    @cached_property
    def helps(self) -> Texts:
        return commands.gather(self.programs, self.source)

    @cached_property
    def played(self) -> scenario.Scenario:
        return scenario.play(self.programs, self.source)

    def wheel(self) -> Texts:
        with zipfile.ZipFile(next(self.sdk.glob("rove-*.whl"))) as wheel:
            return {name: wheel.read(name).decode() for name in wheel.namelist() if name.endswith(".py")}

    def package(self) -> Texts:
        texts = {f"dist/{file.name}": "" for file in self.dist.iterdir()}
        texts.update({f"dist/{name}": text for name, text in read(self.dist, "*.d.ts").items()})
        return {**texts, "package.json": (self.source / "client-lib/web/package.json").read_text(encoding="utf-8")}

    def output(self) -> Texts:
        with_json = {fact.partition(" --json: ")[0] for fact in commands.facts(self.helps) if " --json: " in fact}
        if left_out := sorted(with_json - self.played.output.keys()):
            sys.exit(f"scripts/api/scenario.py must run these commands with --json: {', '.join(left_out)}")
        return self.played.output

    def extractor(self, interface: str) -> tuple[Texts, Callable[[Texts], set[str]]]:
        """Returns the input of an interface, and the function that finds the facts in it."""
        if interface == "python":
            return self.wheel(), lambda texts: python_api.python(texts, next(self.sdk.glob("librove_ffi.*")))
        if interface == "kotlin":
            # The project for Android has the sources of the JVM's package too.
            return read(self.sdk / "android/src/main", "*.kt"), native.kotlin
        if interface == "swift":
            return read(self.sdk / "swift/Sources", "*.swift"), native.swift
        if interface == "typescript":
            return self.package(), typescript.typescript
        if interface == "commands":
            return self.helps, commands.facts
        if interface == "settings":
            known = [fact for facts in released(interface).values() for fact in facts]
            return settings.gather(self.programs, known), settings.facts
        if interface == "json":
            return self.output(), answers.output
        if interface == "http":
            return self.played.http, answers.http
        return self.played.metrics, answers.metrics


def check(interface: str, build: Build) -> bool:
    texts, extract = build.extractor(interface)
    current, releases = extract(texts), released(interface)
    problems = [f"{name} had: {fact}" for name, facts in releases.items() for fact in broken(facts, current)]
    problems += [] if releases else ["no release has a snapshot"]
    problems += plants.failures(interface, texts, extract, current)
    for problem in problems:
        print(f"{interface}: {problem}", file=sys.stderr)
    if not problems:
        kept = ", ".join(f"{len(facts)} facts of {name}" for name, facts in releases.items())
        print(f"{interface}: {kept} hold; {len(plants.PLANTS[interface])} planted changes were judged right")
    return not problems


def record(interfaces: list[str], build: Build, release: str) -> None:
    files = {interface: SNAPSHOTS / release / f"{interface}.txt" for interface in interfaces}
    if existing := [file for file in files.values() if file.exists()]:
        sys.exit(f"{existing[0]} exists, and the snapshot of a release never changes")
    contents = {}
    for interface, file in files.items():
        texts, extract = build.extractor(interface)
        contents[file] = "".join(f"{fact}\n" for fact in to_record(extract(texts)))
    (SNAPSHOTS / release).mkdir(parents=True, exist_ok=True)
    for file, content in contents.items():
        file.write_text(content, encoding="utf-8")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("interfaces", nargs="*", help=f"some of: {', '.join(INTERFACES)} (default: all)")
    parser.add_argument("--record", metavar="RELEASE", help="write the snapshots of a new release instead")
    parser.add_argument("--bin", type=Path, required=True, help="the folder with rove and rove-server")
    parser.add_argument("--sdk", type=Path, required=True, help="the folder that scripts/sdk.sh has written")
    parser.add_argument("--source", type=Path, default=ROOT, help="the checkout of the build (default: this one)")
    parser.add_argument("--dist", type=Path, help="the built npm package (default: client-lib/web/dist there)")
    options = parser.parse_args()
    interfaces = options.interfaces or list(INTERFACES)
    if unknown := set(interfaces) - set(INTERFACES):
        parser.error(f"unknown interface: {', '.join(unknown)}")
    with tempfile.TemporaryDirectory(prefix="rove-api-") as folder:
        build = Build(options, Path(folder))
        if options.record:
            record(interfaces, build, options.record)
            return 0
        results = [check(interface, build) for interface in interfaces]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
