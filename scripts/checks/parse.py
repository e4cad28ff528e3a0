#!/usr/bin/env python3
"""Finds syntax errors in code that the project cannot compile, such as SwiftUI, Compose and Gradle.

Parses the Swift files and Gradle scripts of the SDK and the sample apps, and the blocks ```swift and
```kotlin compose in the guides. All Kotlin files are compiled.
"""

import itertools
import pathlib
import re
import sys

import tree_sitter
import tree_sitter_kotlin
import tree_sitter_swift

ROOT = pathlib.Path(__file__).parents[2]
KOTLIN = tree_sitter.Parser(tree_sitter.Language(tree_sitter_kotlin.language()))
SWIFT = tree_sitter.Parser(tree_sitter.Language(tree_sitter_swift.language()))
PARSERS = {".kts": KOTLIN, ".swift": SWIFT, "kotlin compose": KOTLIN, "swift": SWIFT}


def pieces():
    """Returns all code: its file, the number of lines before it, its kind and its text."""
    folders = ["client-lib/ffi", "apps/android", "apps/ios", "docs/sdk/samples"]
    folders += ["client-lib/react-native/android", "client-lib/react-native/ios"]
    for path in itertools.chain.from_iterable((ROOT / folder).rglob("*") for folder in folders):
        if path.suffix in PARSERS:
            yield path, 0, path.suffix, path.read_text(encoding="utf-8")
    for path in (ROOT / "docs/sdk").glob("*.md"):
        text = path.read_text(encoding="utf-8")
        for block in re.finditer(r"^```(.+)\n((?:.*\n)*?)```$", text, re.MULTILINE):
            if block[1] in PARSERS:
                yield path, text.count("\n", 0, block.start(2)), block[1], block[2]


def errors(node):
    """Returns the nodes of a syntax tree that contain errors."""
    if node.is_error or node.is_missing:
        yield node
    elif node.has_error:
        for child in node.children:
            yield from errors(child)


def main() -> int:
    parsed = found = 0
    for path, before, kind, text in pieces():
        parsed += 1
        for node in errors(PARSERS[kind].parse(text.encode()).root_node):
            found += 1
            line, column = before + node.start_point[0] + 1, node.start_point[1] + 1
            near = (node.text or b"").decode(errors="replace").partition("\n")[0][:60]
            print(f"{path.relative_to(ROOT)}:{line}:{column}: syntax error near `{near}`", file=sys.stderr)
    if not parsed:
        print("found no code; were the files moved?", file=sys.stderr)
    return 1 if found or not parsed else 0


sys.exit(main())
