#!/usr/bin/env python3
"""Checks the links between the files of the repository. It does not use the network.

- In Markdown, the target of each relative link and picture must exist, with its anchor.
- In every text file, each path of a document must exist, with its anchor.

A target exists if git tracks it or would add it. So an ignored file cannot hide a broken link.
`scripts/links_test.py` tests this script.
"""

from __future__ import annotations

import posixpath
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

# Fixtures are never edited, and the test names missing documents on purpose.
UNCHECKED = ("tests/fixtures/", "scripts/links_test.py")
DOCUMENT_FOLDERS = ("docs", "spec")

FENCE = re.compile(r"^[ >]*(`{3,}|~{3,})[^`\n]*\n.*?(?:^[ >]*\1[`~]* *$|\Z)", re.MULTILINE | re.DOTALL)
COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
CODE = re.compile(r"(?<!`)(`+)(?!`)(?:[^\n]|\n(?!\n))+?(?<!`)\1(?!`)")
HEADING = re.compile(r"^#{1,6} +(.*?)(?: +#+)? *$", re.MULTILINE)
HTML_ANCHOR = re.compile(r"""<\w[^<>]*\s(?:id|name)=["']([^"']+)""")
LINKS = (
    re.compile(r"\]\(\s*<([^<>\n]*)>"),
    re.compile(r"\]\(\s*(?!<)((?:[^\s()]|\([^\s()]*\))+)"),
    re.compile(r"^ {0,3}\[(?!\^)[^\]\n]+\]: *<?([^\s<>]+)", re.MULTILINE),
    re.compile(r"""\s(?:href|src|srcset)=["']([^"'\s]+)"""),
)
LABEL = re.compile(r"^ {0,3}\[([^\]\n]+)\]:", re.MULTILINE)
REFERENCE = re.compile(r"(?<![\w\\\]])\[([^\[\]]+)\]\[([^\[\]]*)\]")
EXTERNAL = re.compile(r"[a-zA-Z][a-zA-Z0-9+.-]*:|//")
# Code joins such paths to its working directory, so the leading `../` say nothing.
DOCUMENT = re.compile(r"(?<![\w./$*}>-])(?:\.\.?/)*((?:[\w-]+/)*[\w-]+\.md(?:#[\w-]+)?)(?!\w)")


def blank(pattern: re.Pattern[str], text: str) -> str:
    """Replaces the matches with spaces. Lines and offsets stay the same."""
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def slug(heading: str) -> str:
    """Returns the anchor that GitHub gives to a heading."""
    text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading)
    return re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")


def anchors(markdown: str) -> set[str]:
    """Returns the anchors of a page. Repeated headings get the endings -1, -2, and so on."""
    text = blank(COMMENT, blank(FENCE, markdown))
    found: set[str] = set()
    for heading in HEADING.findall(text):
        anchor, repeats = slug(heading), 0
        while anchor in found:
            repeats += 1
            anchor = f"{slug(heading)}-{repeats}"
        found.add(anchor)
    return found | set(HTML_ANCHOR.findall(text))


class Repository:
    """The files of a work tree, by their paths from its root."""

    def __init__(self, root: Path) -> None:
        command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        listed = subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout
        self.root = root
        self.files = {name for name in listed.split("\0") if (root / name).is_file()}
        self.folders = {folder.as_posix() for name in self.files for folder in Path(name).parents}

    def text(self, name: str) -> str:
        """Returns the text of a file. It is empty for a binary file."""
        data = (self.root / name).read_bytes()
        return "" if b"\0" in data else data.decode(errors="replace")

    def problem(self, name: str, anchor: str) -> str | None:
        """Returns why a link to this file or folder is broken, if it is."""
        if name not in self.files and name not in self.folders:
            return f"{name} does not exist"
        if not anchor:
            return None
        page = posixpath.normpath(f"{name}/README.md") if name in self.folders else name
        if page in self.files and page.endswith(".md"):
            exists = anchor in anchors(self.text(page))
        else:
            lines = re.fullmatch(r"(?:L\d+-)?L(\d+)", anchor)
            exists = lines is not None and page in self.files and int(lines[1]) <= len(self.text(page).splitlines())
        return None if exists else f"{name} has no anchor #{anchor}"


def broken_links(repository: Repository, page: str, markdown: str) -> Iterator[tuple[int, str]]:
    """Yields the offset and the problem of each broken link of a page."""
    text = blank(COMMENT, blank(CODE, blank(FENCE, markdown)))
    for link in (link for pattern in LINKS for link in pattern.finditer(text) if not EXTERNAL.match(link[1])):
        target, _, anchor = link[1].partition("#")
        target = unquote(target.partition("?")[0])
        name = posixpath.normpath(posixpath.join("/", posixpath.dirname(page), target)) if target else page
        if posixpath.normpath(posixpath.join(posixpath.dirname(page), target)).split("/")[0] == "..":
            yield link.start(1), f"{target} is outside of the repository"
        elif problem := repository.problem(name.lstrip("/") or ".", unquote(anchor)):
            yield link.start(1), problem
    labels = {label.lower() for label in LABEL.findall(markdown)}
    for reference in REFERENCE.finditer(text):
        label = markdown[slice(*reference.span(2 if reference[2] else 1))]
        if label.lower() not in labels:
            yield reference.start(), f"the label [{label}] is not defined"


def broken_paths(repository: Repository, source: str, text: str) -> Iterator[tuple[int, str]]:
    """Yields the offset and the problem of each path of a document that does not exist.

    A path begins with a folder of the root. A name alone counts if it is in capitals, like the
    documents of the root, or if a file among the documents has it. Other names may be outputs.
    """
    is_page = source.endswith(".md")
    if is_page:
        for pattern in LINKS:
            text = blank(pattern, text)
    for match in DOCUMENT.finditer(text):
        name, _, anchor = match[1].partition("#")
        first, slash, _ = name.partition("/")
        if slash:
            counts = first in DOCUMENT_FOLDERS or first in repository.folders
        else:
            counts = name.removesuffix(".md").isupper() or (source.split("/")[0] in DOCUMENT_FOLDERS and not is_page)
        beside = posixpath.join(posixpath.dirname(source), name)
        if counts and (problem := repository.problem(beside if beside in repository.files else name, anchor)):
            yield match.start(), problem


def problems(root: Path) -> list[str]:
    """Returns all problems of a work tree, each with its file and line."""
    repository = Repository(root)
    if not any(name.endswith(".md") for name in repository.files):
        return ["found no Markdown file"]
    found: set[tuple[str, int, str]] = set()
    for name in (name for name in repository.files if not name.startswith(UNCHECKED)):
        text = repository.text(name)
        broken = list(broken_paths(repository, name, text)) if ".md" in text else []
        if name.endswith(".md"):
            broken += broken_links(repository, name, text)
        found.update((name, text.count("\n", 0, offset) + 1, problem) for offset, problem in broken)
    return [f"{name}:{line}: {problem}" for name, line, problem in sorted(found)]


def main() -> int:
    found = problems(Path(__file__).resolve().parent.parent)
    for problem in found:
        print(problem, file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
