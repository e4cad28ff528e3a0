#!/usr/bin/env python3
"""Checks that the files of the web chat import only lower layers, and never each other in a circle.

It also checks that the source of each npm package and app imports only what the `exports` of the
others offer. Lazy imports and imports of types count too. Usage: `web_layers.py [REPOSITORY]`.
"""

from __future__ import annotations

import json
import posixpath
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from circles import describe

CHAT = "apps/web/src/"
# The folders and files of the source, from the lowest layer up. apps/web/README.md describes them.
LAYERS = [
    *("env.d.ts", "base", "platform", "state", "ui", "later.tsx"),
    *("content", "actions", "background", "emoji", "files", "entry", "composer", "encryption"),
    *("team", "list", "chat", "panel", "settings"),
    *("late", "parts.ts", "app.tsx", "main.tsx"),
]
IMPORT = re.compile(r'\b(?:from |import |import\()"(\.[^"]+\.tsx?)"')
ANY_IMPORT = re.compile(r'\b(?:from |import |import\(|require\()"([^"]+)"')
# The source of the packages and of the apps. Tests may share their helpers.
SOURCES = ("apps/*/src", "apps/rides/page", "client-lib/*/src")


def faults(files: dict[str, str]) -> Iterator[str]:
    """Yields the lines of the report. `files` has the text of each path."""
    ranks = {name: LAYERS.index(top) for name in files if (top := name.split("/")[0]) in LAYERS}
    for name in sorted(files.keys() - ranks.keys()):
        yield f"{name} is in no layer; add its folder to LAYERS of {Path(__file__).name}"
    edges: dict[str, dict[str, str]] = {name: {} for name in ranks}
    for name, rank in ranks.items():
        for number, line in enumerate(files[name].splitlines(), 1):
            for path in IMPORT.findall(line):
                imported = posixpath.normpath(posixpath.join(posixpath.dirname(name), path))
                if ranks.get(imported, 0) > rank:
                    yield f"{name}:{number} imports {imported}, which is in a higher layer"
                elif imported in ranks:
                    edges[name][imported] = f"{name}:{number}"
    yield from describe("web chat", edges)


def private_imports(files: Mapping[str, str], packages: Mapping[str, tuple[str, Collection[str]]]) -> Iterator[str]:
    """Yields the imports that bypass `exports`. `packages` has the name and the entry points of each folder."""
    for name, text in files.items():
        others = {folder: package for folder, package in packages.items() if not name.startswith(f"{folder}/")}
        for number, line in enumerate(text.splitlines(), 1):
            for path in ANY_IMPORT.findall(line):
                file = posixpath.normpath(posixpath.join(posixpath.dirname(name), path))
                for folder, (package, entries) in others.items():
                    is_by_path = file.startswith(f"{folder}/") or f"/node_modules/{package}/" in file
                    is_hidden = path.startswith(f"{package}/") and f".{path.removeprefix(package)}" not in entries
                    if is_by_path or is_hidden:
                        yield f"{name}:{number} imports {path}, which the `exports` of {package} do not offer"


def main() -> int:
    root = Path(sys.argv[1] if len(sys.argv) > 1 else Path(__file__).parents[2])
    paths = sorted(path for source in SOURCES for path in root.glob(f"{source}/**/*.ts*"))
    files = {path.relative_to(root).as_posix(): path.read_text(encoding="utf-8") for path in paths}
    chat = {name.removeprefix(CHAT): text for name, text in files.items() if name.startswith(CHAT)}
    if not chat:
        sys.exit(f"{root / CHAT} has no TypeScript")
    packages = {}
    for path in [*root.glob("apps/*/package.json"), *root.glob("client-lib/*/package.json")]:
        manifest = json.loads(path.read_text(encoding="utf-8"))
        packages[path.parent.relative_to(root).as_posix()] = (manifest["name"], manifest.get("exports", {}))
    lines = [*faults(chat), *private_imports(files, packages)]
    for line in lines:
        print(line, file=sys.stderr)
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
