#!/usr/bin/env python3
"""Checks that rove-client and rove-protocol keep the Rust API of all releases.

tests/interfaces/RELEASE/rust.rs is a program that uses the API of that release, one item a line.
The check compiles these programs against the present crates. It also checks that new public types
can grow. Only this second part and `--record` read rustdoc's JSON, whose format is not stable.

    scripts/api/rust.py                   check
    scripts/api/rust.py --record COMMIT   write the program for a release
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

from rust_build import Compiler, Json, built_libraries, sources  # noqa: E402
from rust_items import Api  # noqa: E402
from rust_program import HEADER, key_of, program  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
SNAPSHOTS = ROOT / "tests/interfaces"
# An item that both crates export is named by its path in the first one.
PUBLIC = ["rove_protocol", "rove_client"]
PREVIEWS = '--cfg=feature="previews"'
# This feature adds no public item: without it, the calls answer `Unsupported`. The API is read with
# it, and must compile without it. So `--record` fails for an item that needs the feature.
ENCRYPTION = '--cfg=feature="encryption"'
ONLY_WITH_PREVIEWS = '#[cfg(feature="previews")] '


def promises(folder: Path) -> list[str]:
    """Returns the lines of a release's program, without its exceptions."""
    lines = [line for line in (folder / "rust.rs").read_text(encoding="utf-8").splitlines() if key_of(line)]
    file = folder / "rust-exceptions.txt"
    text = file.read_text(encoding="utf-8") if file.exists() else ""
    exceptions = {line for line in text.splitlines() if line and not line.startswith("#")}
    if unknown := exceptions - set(map(key_of, lines)):
        sys.exit(f"{file}: rust.rs has no such line: {', '.join(sorted(unknown))}")
    return [line for line in lines if key_of(line) not in exceptions]


def broken(lines: list[str], compiler: Compiler, *flags: str) -> dict[str, str]:
    """Returns the compiler's error for each promise that is broken."""
    found: dict[str, str] = {}
    # One error can hide others, so the remaining lines are compiled again.
    while errors := compiler.errors([*lines, HEADER], *flags):
        if len(lines) in errors:
            raise RuntimeError(errors[len(lines)])
        found |= {key_of(lines[line]): error for line, error in errors.items()}
        lines = [text for line, text in enumerate(lines) if line not in errors]
    return found


def cannot_grow(api: Api, lines: list[str]) -> list[str]:
    """Returns the types that no release has, and that a new field or variant would break."""
    released = {key_of(line).partition(" (")[0] for line in lines}
    found = []
    for definition, paths in api.paths.items():
        item = api.items.get(definition)
        if item is None or item.kind not in ("struct", "enum") or item.is_non_exhaustive or released & set(paths):
            continue
        # A number with a name, such as `Seq(pub u64)`, never gets a second field.
        is_newtype = item.kind == "struct" and [field.name for field in item.fields()[0]] == ["0"]
        if item.kind == "enum" or (item.fields()[1] and not is_newtype):
            found.append(paths[0])
    return found


def check(directory: Path) -> list[str]:
    """Returns a message for each problem."""
    lines = [line for file in sorted(SNAPSHOTS.glob("*/rust.rs")) for line in promises(file.parent)]
    if not lines:
        return [f"there is no rust.rs in {SNAPSHOTS}"]
    crates, compiler = sources(ROOT), Compiler(directory, built_libraries(ROOT, ROOT))
    # The workspace is always built with both features.
    without_features = compiler.library("rove_client", crates["rove_client"])
    errors = broken(lines, compiler, PREVIEWS)
    for key, error in broken(lines, without_features).items():
        errors.setdefault(key, f"without the features `previews` and `encryption`: {error}")
    print(f"{len(lines)} uses of the Rust API are checked")
    problems = [f"{key} has changed or is gone: {error}" for key, error in sorted(errors.items())]
    api = Api({name: compiler.document(name, source, PREVIEWS, ENCRYPTION) for name, source in crates.items()}, PUBLIC)
    return problems + [f"{path} is new, and needs #[non_exhaustive]" for path in cannot_grow(api, lines)]


def record(commit: str, directory: Path) -> None:
    """Writes the program of a release. It leaves out the lines that other releases have."""
    checkout = directory / "checkout"
    checkout.mkdir()
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-x", "-C", checkout], input=archive, check=True)
    crates, compiler = sources(checkout), Compiler(directory, built_libraries(ROOT, checkout))
    client = crates.pop("rove_client")
    described: dict[str, Json] = {}
    for name, source in crates.items():
        described[name] = compiler.document(name, source, ENCRYPTION)
        compiler = compiler.library(name, source)
    described["rove_client"] = compiler.document("rove_client", client, PREVIEWS, ENCRYPTION)
    lines = program(Api(described, PUBLIC), compiler.library("rove_client", client, PREVIEWS))
    needs_previews = broken(lines, compiler.library("rove_client", client))
    lines = [ONLY_WITH_PREVIEWS * (key_of(line) in needs_previews) + line for line in lines]

    file = SNAPSHOTS / commit / "rust.rs"
    others = {line for other in SNAPSHOTS.glob("*/rust.rs") if other != file for line in promises(other.parent)}
    header = [
        f"// @generated by `scripts/api/rust.py --record {commit}`. Do not edit.",
        "// Uses the Rust API of this release. Lines that another release has are left out.",
        HEADER,
    ]
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("".join(f"{line}\n" for line in header + lines if line not in others), encoding="utf-8")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--record", metavar="COMMIT")
    commit = parser.parse_args().record
    with tempfile.TemporaryDirectory() as directory:
        if commit:
            record(commit, Path(directory))
            return 0
        problems = check(Path(directory))
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
