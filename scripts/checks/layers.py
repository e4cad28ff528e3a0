#!/usr/bin/env python3
"""Checks the structure of the client core, and that of the server core's conversations.

- The files with the methods of one type do not call each other in a circle. Imports do not show
  such calls, so `circles.py` cannot find them.
- The layers of `client/conversations/` import only lower ones, and features import no circle.
- The parts of the server's `conversation/` import only lower ones, and no two name the same keys.

Usage: `layers.py [WORKSPACE]`. `scripts/checks/layers_test.py` tests this script.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from circles import Crate, absolute, circles, group_end, tokenize

CONVERSATIONS = ("client", "conversations")
# The lowest first. All other modules are above these.
LAYERS = ("table", "exchange", "base", "features")
# The parts of the server's state machine, the lowest first.
PARTS = (
    "state",
    "files",
    "encryption",
    "unread",
    "records",
    "erasure",
    "membership",
    "posts",
    "import",
    "app",
    "machine",
)
# These names of `keys.rs` belong to no single table or part.
SHARED_KEYS = ("key", "partition", "account_of_member")


class Block(NamedTuple):
    """An `impl` block, with the methods that it defines and those that it calls on `self`."""

    file: Path
    methods: list[str]
    calls: set[str]


def blocks(source: Path) -> dict[tuple[Path, str], list[Block]]:
    """Returns the blocks of each type. Of types with the same name, a block has the nearest."""
    defined: dict[str, list[Path]] = {}
    found: list[tuple[str, Block]] = []
    for file in sorted(path.relative_to(source) for path in source.rglob("*.rs")):
        if "tests" in file.with_suffix("").parts:
            continue
        words = [token.text for token in tokenize((source / file).read_text(encoding="utf-8"))]
        at, head = 0, 0
        while at < len(words):
            end = group_end(words, at)
            if words[at] in ("struct", "enum"):
                defined.setdefault(words[at + 1], []).append(file)
            elif words[at] == "{" and "impl" in words[head:at] and "fn" not in words[head:at]:
                found.append((type_of(words[head:at]), block(file, words[at:end])))
            at, head = end, end if words[at] in ("{", ";") else head
    types: dict[tuple[Path, str], list[Block]] = {}
    for name, one in found:
        homes = [(nearness(home, one.file), home) for home in defined.get(name, [one.file])]
        types.setdefault((max(homes)[1], name), []).append(one)
    return types


def nearness(one: Path, other: Path) -> int:
    return len({one, *one.parents} & {other, *other.parents})


def type_of(head: list[str]) -> str:
    """Returns the last name outside of angle brackets, before `where`."""
    name, depth = "", 0
    for word in head[: head.index("where") if "where" in head else None]:
        depth += (word == "<") - (word == ">")
        name = word if depth == 0 and word.isidentifier() else name
    return name


def block(file: Path, words: list[str]) -> Block:
    methods = [words[at + 1] for at, word in enumerate(words) if word == "fn" and words[at + 1] != "("]
    selves = (at for at in range(len(words) - 3) if words[at : at + 2] in (["self", "."], ["Self", "::"]))
    return Block(file, methods, {words[at + 2] for at in selves if words[at + 3] == "("})


def described(edges: dict[str, dict[str, str]]) -> Iterator[str]:
    for circle in circles(edges):
        closed = (*circle, circle[0])
        yield " ".join(f"{name} ({edges[name][closed[at + 1]]}) ->" for at, name in enumerate(circle)) + f" {circle[0]}"


def type_faults(source: Path) -> Iterator[str]:
    for (_, name), parts in blocks(source).items():
        edges: dict[str, dict[str, str]] = {str(part.file): {} for part in parts}
        for caller in parts:
            for called in parts:
                if caller.file != called.file and (calls := caller.calls & set(called.methods)):
                    edges[str(caller.file)][str(called.file)] = ", ".join(sorted(calls))
        yield from (f"{name} calls in a circle: {circle}" for circle in described(edges))


def layer_faults(source: Path) -> Iterator[str]:
    depth = len(CONVERSATIONS)
    features: dict[str, dict[str, str]] = {}
    for use in Crate(source, source / "lib.rs").uses:
        if not use.module[:depth] == absolute(use)[:depth] == CONVERSATIONS:
            continue
        user, used = use.module[depth:], absolute(use)[depth:]
        if user and used and user[0] in LAYERS and used[0] not in LAYERS[: LAYERS.index(user[0]) + 1]:
            yield f"{use.place}: {user[0]} imports {used[0]}, which is above it"
        elif len(user) > 1 and len(used) > 1 and user[0] == used[0] == "features" and user[1] != used[1]:
            features.setdefault(used[1], {})
            features.setdefault(user[1], {}).setdefault(used[1], use.place)
    yield from (f"features import in a circle: {circle}" for circle in described(features))


def part_faults(source: Path) -> Iterator[str]:
    for user, imported in Crate(source, source / "lib.rs").imports(("conversation",)).items():
        for used, place in imported.items():
            if user in PARTS and used in PARTS[PARTS.index(user) + 1 :]:
                yield f"{place}: {user} imports {used}, which is above it"


def key_faults(folder: Path) -> Iterator[str]:
    owners: dict[str, str] = {}
    for part in PARTS:
        for file in sorted([*folder.glob(f"{part}.rs"), *folder.glob(f"{part}/**/*.rs")]):
            for key in sorted(set(re.findall(r"\bkeys::(table::\w+|[a-z_]+)", file.read_text(encoding="utf-8")))):
                if key not in SHARED_KEYS and owners.setdefault(key, part) != part:
                    yield f"{file.relative_to(folder)}: {part} names keys::{key}, which belongs to {owners[key]}"


def main() -> int:
    workspace = Path(sys.argv[1] if len(sys.argv) > 1 else Path(__file__).parents[2])
    client = workspace / "client-lib/core/src"
    server = workspace / "server/core/src"
    faults = [*type_faults(client), *layer_faults(client)]
    faults += [*type_faults(server / "conversation"), *part_faults(server), *key_faults(server / "conversation")]
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
