#!/usr/bin/env python3
"""Finds import circles between the top-level modules of each crate of the workspace.

A module imports another one if its code has a path through `crate::` or `super::` to that module,
or to a name that the crate's root re-exports from it. Tests, comments and strings do not count.

Usage: `circles.py [WORKSPACE]`. `scripts/checks/circles_test.py` tests this script.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

TOKEN = re.compile(
    r"""(?P<skip>//[^\n]*|[bc]?r(?P<hashes>\#*)".*?"(?P=hashes)|'(?:\\.[^']*|[^\\'])')"""
    r"""|"(?:\\.|[^"\\])*"|/\*|::|(?:r\#)?\w+|\S""",
    re.DOTALL,
)
COMMENT_MARK = re.compile(r"/\*|\*/")
ONLY_IN_TESTS = re.compile(r"cfg\((?:test|all\((?:[^()]*,)?test(?:,.*)?\))\)")
PUBLIC_ITEM = re.compile(r"^pub(?:\([^)]*\))? (?:\w+ )*?(?:struct|enum|trait|type|fn|const|static) (?!fn )(\w+)", re.M)
ITEMS = ("fn", "impl", "mod", "struct", "enum", "trait", "type", "const", "static", "use")

# For the root of a crate, the modules whose children are checked too.
NESTED = {
    "apps/terminal/src/lib.rs": r"cli(::.*)?",
    "client-lib/core/src/lib.rs": r"accounts|connection|conversation|messages|requests|storage",
}

Names = tuple[str, ...]


class Token(NamedTuple):
    text: str
    line: int


class Use(NamedTuple):
    """A path in the code of `module`. `name` is the name under which a `use` imports it."""

    module: Names
    path: Names
    name: str | None
    place: str


def tokenize(text: str) -> list[Token]:
    tokens = []
    at, line = 0, 1
    while found := TOKEN.search(text, at):
        line += text.count("\n", at, found.start())
        at = found.end()
        if found[0] == "/*":
            depth = 1
            while depth and (mark := COMMENT_MARK.search(text, at)):
                depth += 1 if mark[0] == "/*" else -1
                at = mark.end()
        elif not found["skip"]:
            tokens.append(Token(found[0].removeprefix("r#"), line))
        line += text.count("\n", found.start(), at)
    return tokens


def group_end(words: list[str], at: int) -> int:
    """Returns the index after the token at `at`, or after the brackets that it opens."""
    depth = 0
    for index in range(at, len(words)):
        depth += (words[index] in ("(", "[", "{")) - (words[index] in (")", "]", "}"))
        if depth <= 0:
            return index + 1
    return len(words)


def item_end(words: list[str], at: int) -> int:
    """Returns the index after the item, statement or field that begins at `at`."""
    ends = [";", "{", ","]
    while at < len(words) and words[at] not in (")", "]", "}"):
        word, at = words[at], group_end(words, at)
        if word in ends:
            break
        if word in ITEMS:
            ends = [";", "{"]
    return at


def branches(words: list[str], at: int, path: Names) -> Iterator[tuple[Names, str, int]]:
    """Yields each path of the tree at `at`, with its local name and the index of its end."""
    while words[at] != "{":
        path += () if words[at] == "self" and path else (words[at],)
        if words[at + 1] != "::":
            yield path, words[at + 2] if words[at + 1] == "as" else path[-1], at
            return
        at += 2
    at += 1
    while words[at] != "}":
        yield from branches(words, at, path)
        while words[at] not in (",", "}"):
            at = group_end(words, at)
        at += words[at] == ","


class Crate:
    """The paths in all files that a crate's root includes with `mod`."""

    def __init__(self, workspace: Path, root: Path) -> None:
        self.workspace = workspace
        self.uses: list[Use] = []
        self.items: dict[Names, list[str]] = {}
        self.read(root, (), root.parent)

    def read(self, file: Path, module: Names, folder: Path) -> None:
        text = file.read_text(encoding="utf-8")
        self.items[module] = PUBLIC_ITEM.findall(text)
        self.scan(file, tokenize(text), module, folder)

    def scan(self, file: Path, tokens: list[Token], module: Names, folder: Path) -> None:
        words = [token.text for token in tokens] + ["}"] * 3
        at, named_file = 0, None
        while at < len(tokens):
            word, end = words[at], at + 1
            if word == "#" and words[at + 1] in ("[", "!"):
                start = words.index("[", at)
                after = group_end(words, start)
                attribute = "".join(words[start + 1 : after - 1])
                if ONLY_IN_TESTS.fullmatch(attribute):
                    end = len(tokens) if words[at + 1] == "!" else item_end(words, after)
                    named_file = None
                elif attribute.startswith('path="'):
                    named_file = file.parent / attribute[6:-1]
            elif word == "mod" and words[at + 2] in (";", "{"):
                name, end = words[at + 1], group_end(words, at + 2)
                child = (*module, name)
                self.items[child] = []
                if words[at + 2] == "{":
                    self.scan(file, tokens[at + 3 : end - 1], child, folder / name)
                elif named_file:
                    self.read(named_file, child, named_file.parent)
                else:
                    files = (folder / f"{name}.rs", folder / name / "mod.rs")
                    for found in filter(Path.is_file, files):
                        self.read(found, child, folder / name)
                named_file = None
            elif word == "use" or (word in ("crate", "super") and words[at + 1] == "::"):
                for path, name, last in branches(words, at + (word == "use"), ()):
                    place = f"{file.relative_to(self.workspace)}:{tokens[last].line}"
                    self.uses.append(Use(module, path, name if word == "use" else None, place))
                    end = last + 1
            at = end

    def imports(self, parent: Names = ()) -> dict[str, dict[str, str]]:
        """Returns for each module in `parent` the siblings that it imports, each with one place."""

        def inside(path: Names) -> Names:
            return path[len(parent) :] if path[: len(parent)] == parent else ()

        owners = {module[0]: module[0] for module in map(inside, self.items) if module}
        edges: dict[str, dict[str, str]] = {name: {} for name in owners}
        for use in self.uses:
            path = inside(absolute(use))
            if use.module == parent and use.name and path and path[0] in edges:
                for name in self.items.get(parent + path[:-1], []) if use.name == "*" else [use.name]:
                    owners.setdefault(name, path[0])
        for use in self.uses:
            path = inside(absolute(use))
            module = inside(use.module)
            if module and path and owners.get(path[0], module[0]) != module[0]:
                edges[module[0]].setdefault(owners[path[0]], use.place)
        return edges


def absolute(use: Use) -> Names:
    """Returns the path from the crate's root."""
    module, path = use.module, use.path
    while path and path[0] in ("crate", "super", "self"):
        module = {"crate": (), "super": module[:-1], "self": module}[path[0]]
        path = path[1:]
    return module + path


def shortest_circle(first: str, edges: dict[str, set[str]]) -> Names | None:
    ways: list[Names] = [(first,)]
    seen = {first}
    for way in ways:
        if first in edges[way[-1]]:
            return way
        ways += [(*way, name) for name in sorted(edges[way[-1]] - seen)]
        seen |= edges[way[-1]]
    return None


def circles(imports: dict[str, dict[str, str]]) -> Iterator[Names]:
    """Yields circles, the shortest first. No two share an import: one import can close dozens."""
    edges = {module: set(imported) for module, imported in imports.items()}
    while found := [circle for first in sorted(edges) if (circle := shortest_circle(first, edges))]:
        circle = min(found, key=len)
        for index, module in enumerate(circle):
            edges[circle[index - 1]].remove(module)
        yield circle


def roots(workspace: Path) -> Iterator[Path]:
    """Yields the root file of each library and program."""
    manifest = re.sub(r"#.*", "", (workspace / "Cargo.toml").read_text(encoding="utf-8"))
    members = re.search(r"^members\s*=\s*\[(.*?)\]", manifest, re.DOTALL | re.MULTILINE)
    if not members:
        sys.exit(f"{workspace / 'Cargo.toml'} lists no members of a workspace")
    for member in re.findall(r'"([^"]+)"', members[1]):
        for pattern in ("lib.rs", "main.rs", "bin/*.rs", "bin/*/main.rs"):
            yield from sorted(workspace.glob(f"{member}/src/{pattern}"))


def describe(title: str, edges: dict[str, dict[str, str]]) -> Iterator[str]:
    """Yields the lines that report each circle, with the place of each import."""
    for circle in circles(edges):
        closed = (*circle, circle[0])
        yield f"{title}: import circle {' -> '.join(closed)}"
        for index, module in enumerate(circle):
            imported = closed[index + 1]
            yield f"  {edges[module][imported]}: {module} imports {imported}"


def main() -> int:
    workspace = Path(sys.argv[1] if len(sys.argv) > 1 else Path(__file__).parents[2]).resolve()
    lines: list[str] = []
    for root in roots(workspace):
        crate = Crate(workspace, root)
        title = root.relative_to(workspace).as_posix()
        for module in crate.items:
            if not module or re.fullmatch(NESTED.get(title, ""), "::".join(module)):
                lines += describe(title, crate.imports(module))
    for line in lines:
        print(line, file=sys.stderr)
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
