"""Splits Kotlin, Swift and TypeScript at their brackets, which is enough to read declarations.

The grammars of tree-sitter are not used, because they fail on the code that UniFFI generates.
"""

import re
from collections.abc import Iterator

STRING = r'"""[\s\S]*?"""|"(?:\\.|[^"\\\n])*"|' + r"'(?:\\.|[^'\\\n])'"


def without_comments(source: str) -> str:
    """Removes comments, Swift's `#if` lines, and the backticks around names."""
    pattern = rf"({STRING})|//.*|/\*[\s\S]*?\*/|^[ \t]*#(?:if|else|endif).*|`"
    return re.sub(pattern, lambda found: found[1] or "", source, flags=re.MULTILINE)


def outside(text: str, pattern: str, angles: bool = False) -> Iterator[re.Match[str]]:
    """Finds a pattern outside all strings and brackets. `angles` counts < and > as brackets."""
    opening, closing = ("([{<", ")]}>") if angles else ("([{", ")]}")
    wanted, depth = re.compile(pattern), 0
    for token in re.finditer(rf"{STRING}|[-=]>|[{re.escape(opening + closing)}]|{pattern}", text):
        if token[0] in closing:
            depth -= 1
        if depth == 0 and wanted.fullmatch(token[0]):
            yield token
        if token[0] in opening:
            depth += 1
    if depth != 0:
        raise ValueError(f"the brackets do not match in: {text[:200]}")


def split(text: str, pattern: str, angles: bool = True) -> list[str]:
    """Splits at a pattern outside brackets, and drops empty parts."""
    edges = [0, *(edge for found in outside(text, pattern, angles) for edge in found.span()), len(text)]
    parts = (text[start:end].strip() for start, end in zip(edges[::2], edges[1::2], strict=True))
    return [part for part in parts if part]


def cut(text: str, pattern: str) -> tuple[str, str]:
    """Returns the text before and after the first match outside brackets."""
    found = next(outside(text, pattern), None)
    return (text[: found.start()].strip(), text[found.end() :].strip()) if found else (text.strip(), "")


def group(text: str, brackets: str) -> tuple[str, str, str]:
    """Returns the text before, in and after the first pair of these brackets."""
    marks = outside(text, f"[{re.escape(brackets)}]")
    start = next(marks, None)
    if start is None:
        return text, "", ""
    end = next(marks)
    return text[: start.start()], text[start.end() : end.start()], text[end.end() :]


def tidy(text: str) -> str:
    return " ".join(text.split())
