"""Reads the native side of client-lib/sdk/*.rove. Its README has the syntax."""

import re
from collections.abc import Iterator
from functools import cache

from outline import Item
from pages import read

SCALARS = {r"\w+Id|Json": "String", "u64|u32|Seq": "i64", "u16|Count": "i32"}
PLATFORMS = r"(?:(?:native|web|c|rust)(?:, )?)+"


def source() -> str:
    return read("client-lib/sdk/types.rove") + read("client-lib/sdk/calls.rove")


@cache
def native_errors() -> dict[str, str]:
    return dict(re.findall(r'(?m)^    \("([\w:]+)", "([\w:]+)"\),$', read("client-lib/sdk/src/docs.rs")))


def web_names() -> dict[str, str]:
    """Returns the names in TypeScript of the types and fields that have another one there."""
    names = {}
    for text in re.split(r"(?m)^(?:inline )?(?:record|enum) ", source())[1:]:
        owner, other = re.findall(r"^(\w+)/?(\w*)", text)[0]
        if other:
            names[owner] = other
        names.update({f"{owner}.{name}": web for name, web in re.findall(r"(?m)^    (\w+)/(\w+)", text)})
    return names


def native_text(doc: list[str]) -> str:
    """Joins the lines of a documentation, and gives the errors of Rust their native names."""
    text = re.sub(r"\n{3,}", "\n\n", "\n".join(doc)).strip()
    return re.sub(r"`([\w:]+)`", lambda found: f"`{native_errors().get(found[1], found[1])}`", text)


def native_lines() -> list[tuple[str, str]]:
    """Returns the head of each line with its indentation, and its documentation."""
    lines: list[tuple[str, str]] = []
    doc = []
    for line in re.sub(r"\n {8,}", " ", source()).splitlines():
        text = line.strip()
        head = re.sub(r"/\w+", "", line.replace("native: ", "", 1).split("= ")[0].rstrip())
        if found := re.fullmatch(rf"/// ?(?:({PLATFORMS}): )?(.*)", text):
            if "native" in (found[1] or "native"):
                doc.append(found[2])
        elif text.startswith("native: "):
            lines[-1] = (head or lines[-1][0], lines[-1][1])
        elif text and not text.startswith(("//", "web: ", "c: ", "rust: ")):
            lines.append((head, native_text(doc)))
            doc = []
    return lines


def member(head: str, doc: str) -> Item:
    if ":" not in head and "fn " not in head:
        return Item(head.split()[0], "variant", doc)
    for pattern, name in SCALARS.items():
        head = re.sub(rf"\b(?:{pattern})\b", name, head)
    head = head.replace(" or ", " = ")
    if call := re.fullmatch(r"(.*?)fn ((\w+).*)", head):
        return Item(call[3], "function", doc, ("" if "local" in call[1] else "async ") + call[2])
    name, _, type_ = head.partition(": ")
    return Item(name, "field", doc, type_)


def items() -> Iterator[Item]:
    found: list[Item] = []
    for head, doc in native_lines():
        if not head.startswith(" "):
            kind, name = re.findall(r"\w+", head.removeprefix("inline "))[:2]
            found.append(Item(name, "class" if kind == "calls" else kind, doc))
        elif not head.strip().startswith("none,"):
            found[-1].members.append(member(head.strip(), doc))
    # Options are named arguments in the native SDKs.
    for options in (item for item in found if item.kind == "options"):
        arguments = ", ".join(re.sub(r"\?$", "? = None", f"{it.name}: {it.signature}") for it in options.members)
        for call in (call for item in found for call in item.members):
            call.signature = re.sub(rf"\w+: {options.name}\b", arguments, call.signature)
    return (item for item in found if item.kind in ("class", "record", "enum"))
