"""Finds the public names in formatted Kotlin or Swift, by the indentation of the declarations."""

import re
from collections.abc import Iterator

TYPES = "class|interface|object|struct|enum|protocol|extension|actor"
MEMBERS = "fun|func|val|var|let|case|typealias"
DECLARATION = re.compile(
    r"(?P<modifiers>(?:@\w+(?:\(.*?\))? |[a-z]+(?:\(set\))? )*)"
    rf"(?:(?P<keyword>{TYPES}|{MEMBERS}) (?:<.*?> )?(?P<name>[\w.]+)|init(?=\??\())(?P<rest>.*)"
)
# A property that Kotlin declares in the constructor.
PROPERTY = re.compile(r"(?:\(|, )(?:override )?va[lr] (\w+)")


def is_public(modifiers: list[str], by_default: bool) -> bool:
    if {"private", "fileprivate", "internal", "protected"} & set(modifiers):
        return False
    return by_default or "public" in modifiers or "open" in modifiers


def public_names(source: str, is_swift: bool) -> Iterator[str]:
    """Returns types, and members as `Type.member`."""
    # The public types around the current line, the outermost first.
    owners: list[str] = []
    for line in source.splitlines():
        found = DECLARATION.fullmatch(line.lstrip())
        depth = (len(line) - len(line.lstrip())) // 4
        if not found or depth > len(owners):
            continue
        del owners[depth:]
        keyword = found["keyword"]
        if not is_public(found["modifiers"].split(), by_default=not is_swift or keyword in ("case", "extension")):
            continue
        name = ".".join([*owners, found["name"] or "init"])
        if keyword != "extension":
            yield name
        if keyword in TYPES.split("|"):
            owners.append(found["name"])
            yield from (f"{name}.{field}" for field in PROPERTY.findall(found["rest"]))
