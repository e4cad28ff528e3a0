"""The page of the SDKs: each call and type, with its name in each language."""

import keyword
import re
from collections.abc import Iterator
from dataclasses import dataclass

import sdk_additions
import sdk_definitions
import sdk_native
import sdk_rust
import sdk_web
from outline import Item
from pages import ROOT, code, codes, fence, link, paragraph, read, table

INTRODUCTION = """\
This page lists every call and type of the SDKs for TypeScript, Python, Kotlin and Swift, with the matching name in
Rust. The [SDK guide](../sdk/README.md) shows them in use. A language that an entry does not name has no direct
equivalent. For the signatures and fields in Rust, run `cargo doc --open -p rove-client`.

Python, Kotlin and Swift are the *native* SDKs. They share their signatures, which this page writes as follows:

| notation | meaning |
|---|---|
| `async` | Await the call. In Kotlin, it is a `suspend` function. |
| `static` | Call it on the class. `new` is the constructor. |
| `T?`, `[T]`, `{K: V}` | An optional value, a list and a map. |
| `i32`, `i64`, `Bytes` | Signed integers of 32 and 64 bits, and an array of bytes. |
| `reply_to` | The name in Python. Kotlin and Swift write `replyTo`. |
| `Right::Edit` | A value of an enum, whose table has the spelling in each language. |
| `RoveError::Offline` | An error. In TypeScript, it is a `RoveError` with the kind `offline`. |
| `Obstacle::NoKeys` | An error with this obstacle. In TypeScript, it has `lacksKeys`. |

Where TypeScript takes an object with the options of a call, the native SDKs take named arguments. Some small types
have no name in TypeScript, which spells them out where they are used."""

LANGUAGES = ("TypeScript", "Python", "Kotlin", "Swift", "Rust")
SECTIONS = {"function": "Functions", "record": "Records", "enum": "Enums"}


@dataclass
class Entry:
    """An item in both families of SDKs. `item` is the native one, if there is one."""

    item: Item
    web: Item | None = None
    native: Item | None = None


def snake(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()


def camel(name: str) -> str:
    return re.sub(r"_(.)", lambda found: found[1].upper(), snake(name))


def paired(web: list[Item], natives: list[Item], prefix: str = "") -> list[Entry]:
    renamed = sdk_definitions.web_names()
    entries = {snake(item.name): Entry(item, web=item) for item in web}
    for item in natives:
        entry = entries.setdefault(snake(renamed.get(prefix + item.name, item.name)), Entry(item))
        entry.item = entry.native = item
    return list(entries.values())


def members(entry: Entry) -> list[Entry]:
    web = entry.web.members if entry.web else []
    return paired(web, entry.native.members if entry.native else [], f"{entry.item.name}.")


def native_names(item: Item, owner: Item | None) -> list[str]:
    """Returns the names that UniFFI gives an item in Python, Kotlin and Swift."""
    name = item.name
    if owner is None and item.kind != "function":
        return [name, re.sub(r"Error$", "Exception", name), name]
    if owner and item.kind == "variant":
        if owner.name.endswith("Error"):
            return [name, name, camel(name)]
        has_values = any(variant.signature for variant in owner.members)
        return [snake(name).upper(), name if has_values else snake(name).upper(), camel(name)]
    if owner and name == "new":
        return [owner.name] * 3
    renamed = owner and re.search(rf'"{owner.name}\.{name}" = "(\w+)"', read("client-lib/ffi/uniffi.toml"))
    return [f"_{name}" if keyword.iskeyword(name) else name, renamed[1] if renamed else camel(name), camel(name)]


def names(entry: Entry, owner: Item | None) -> list[str]:
    """Returns the name in each of `LANGUAGES`, or an empty one."""
    rust = sdk_rust.name(owner.name, snake(entry.item.name)) if owner else sdk_rust.name(entry.item.name)
    natives = native_names(entry.native, owner) if entry.native else [""] * 3
    return [entry.web.name if entry.web else "", *natives, rust]


def documentation(entry: Entry) -> str:
    """Returns one text if both families say the same, apart from the spelling of names."""
    web = entry.web.doc if entry.web else ""
    natives = entry.native.doc if entry.native else ""
    name_or_gap = r"(?:the\s+(?:code|filter|kind|right)\s+)?`.*?`|\W"
    web_words, native_words = (re.sub(name_or_gap, "", text) for text in (web, natives))
    if web_words == native_words or not web or not natives:
        return natives or web
    return f"**TypeScript:** {web}\n\n**Native:** {natives}"


def introduced(entry: Entry, owner: Item | None = None) -> Iterator[str]:
    yield documentation(entry)
    spellings: dict[str, list[str]] = {}
    for language, name in zip(LANGUAGES, names(entry, owner), strict=True):
        if name:
            spellings.setdefault(name, []).append(language)
    yield paragraph(" · ".join(f"{', '.join(languages)}: `{name}`" for name, languages in spellings.items()))
    families = (("TypeScript", entry.web), ("native", entry.native))
    lines = [paragraph(f"{family}: {item.signature}") for family, item in families if item and item.signature]
    yield fence("text", "\n".join(lines))


def member_table(entry: Entry) -> str:
    rows = []
    for member in members(entry):
        web = member.web.signature if member.web else ""
        type_ = member.native.signature if member.native else ""
        rows.append([*map(code, [web, *names(member, entry.item)[1:4], type_]), documentation(member)])
    if all(row[2] == row[3] for row in rows):
        rows = [row[:3] + row[4:] for row in rows]
        return table(["TypeScript", "Python", "Kotlin, Swift", "native type", "meaning"], rows)
    return table([*LANGUAGES[:4], "native fields", "meaning"], rows)


def additions(language: str, pattern: str) -> Iterator[str]:
    """Lists the public names in the hand-written files of a package."""
    rows = []
    for file in sorted((ROOT / "client-lib/ffi").glob(pattern)):
        if found := sorted(set(sdk_additions.public_names(read(file), is_swift=language == "Swift"))):
            rows.append([code(file.name), codes(found)])
    yield f"## Additions in {language}"
    yield f"The [{language} guide](../sdk/{language.lower()}.md) explains these streams, view models and helpers."
    yield table(["source file", "public names"], rows)


def entries() -> list[Entry]:
    found = paired(sdk_web.items(), sdk_native.items())
    return sorted(found, key=lambda it: (it.item.name not in ("Client", "Conversation"), it.item.name))


def page() -> Iterator[str]:
    yield from ("# SDK reference", INTRODUCTION)
    found = entries()
    classes = [entry for entry in found if entry.item.kind == "class"]
    yield paragraph("Contents: " + ", ".join(map(link, [*(code(it.item.name) for it in classes), *SECTIONS.values()])))
    for entry in classes:
        yield f"## `{entry.item.name}`"
        yield from introduced(entry)
        for member in members(entry):
            yield f"### `{entry.item.name}.{member.web.name if member.web else camel(member.item.name)}`"
            yield from introduced(member, entry.item)
    for kind, title in SECTIONS.items():
        yield f"## {title}"
        for entry in (entry for entry in found if entry.item.kind == kind):
            yield f"### `{camel(entry.item.name) if kind == 'function' else entry.item.name}`"
            yield from introduced(entry)
            yield member_table(entry)
    yield from additions("Kotlin", "kotlin/**/src/**/*.kt")
    yield from additions("Swift", "swift/Sources/**/*.swift")
