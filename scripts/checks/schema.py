#!/usr/bin/env python3
"""Writes spec/schema.json from the text of the specification and from spec/registry.toml.

With --check, it changes nothing, and fails if the file is outdated.
"""

import json
import re
import sys
from pathlib import Path
from typing import Any

import tomllib

SPEC = Path(__file__).resolve().parents[2] / "spec"
BASIC = {"u16", "u32", "u64", "bool", "Bytes", "String", "Extensions", "empty", "text"}


def read(name: str) -> str:
    return (SPEC / name).read_text(encoding="utf-8")


def tables(text: str, header: str) -> list[list[list[str]]]:
    """Returns the cells of each table with this header."""
    found = re.findall(rf"^{re.escape(header)}\n\|[-|]+\|\n((?:\|.*\n)+)", text, re.MULTILINE)
    return [[[cell.strip() for cell in row[1:-1].split("|")] for row in rows.splitlines()] for rows in found]


def names(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def plain(text: str) -> str:
    """Returns Markdown as one line, without the targets of its links."""
    return " ".join(re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", text).replace("**", "").split())


def types(messages: str) -> dict[str, str]:
    found: dict[str, str] = {}
    for cell, encoding, _ in tables(messages, "| type | encoded as | meaning |")[0]:
        size = re.fullmatch(r"(\d+) bytes", encoding)
        found |= {name: f"[u8; {size[1]}]" if size else encoding.strip("`") for name in names(cell)}
    del found["Extensions"]
    return found


def structs(messages: str, registry: dict[str, Any]) -> dict[str, Any]:
    found = {}
    for section in messages.split("\n### ")[1:]:
        name = section.split()[0]
        rows = next(iter(tables(section + "\n", "| field | type | meaning |")), [])
        fields = []
        for field, kind, meaning in rows:
            fields.append({"name": field.strip("`"), "type": kind.strip("`"), "meaning": plain(meaning)})
            if limits := [limit for limit in names(meaning) if limit in registry["limits"]]:
                fields[-1]["limit"] = limits[0]
        found[name] = {"fields": fields, "extensions": registry["extensions"].get(name)}
    return found


def streams() -> dict[str, Any]:
    rows = tables(read("streams.md"), "| type | stream | client to server | server to client |")[0]
    return {
        name.removesuffix("s"): {
            "type": int(number.strip("`"), 16) if number else None,
            "up": names(up),
            "down": names(down),
        }
        for number, name, up, down in rows
    }


def methods(messages: str, numbers: dict[str, int]) -> dict[str, Any]:
    return {
        name.strip("`"): {
            "number": numbers[name.strip("`")],
            "body": body.strip("`"),
            "result": next(iter(names(result)), None),
            "minor": int(minor),
        }
        for name, body, result, minor in tables(messages, "| method | body | result | minor version |")[0]
    }


def add_extension_types(messages: str, registry: dict[str, Any]) -> None:
    """Gives each extension of the registries the type that section 4.9 states."""
    stated = tables(messages, "| id | name | type | meaning |")
    for name in sorted(set(registry["extensions"].values())):
        values = registry["registries"][name]["values"]
        ids = [(value["value"], value["name"]) for value in values]
        rows = next((rows for rows in stated if [(int(r[0], 16), r[1].strip("`")) for r in rows] == ids), None)
        if rows is None:
            sys.exit(f"spec/messages.md, 4.9, has no table with the ids and names of the registry {name}")
        for value, row in zip(values, rows, strict=True):
            value["type"] = row[2].strip("`")


def requirements() -> dict[str, Any]:
    found = {}
    for path in SPEC.glob("*.md"):
        for name, rest in re.findall(r"^- \*\*(ROVE-[\d.-]+)\*\* (.*\n(?:  .*\n)*)", read(path.name), re.MULTILINE):
            parts = re.fullmatch(r"\((server|client|both)\) (.*)", plain(rest))
            if not parts:
                sys.exit(f"spec/{path.name}: {name} must begin with (server), (client) or (both)")
            found[name] = {"binds": parts[1], "document": path.name, "text": parts[2]}
    return dict(sorted(found.items(), key=lambda item: [int(number) for number in re.findall(r"\d+", item[0])]))


def verify(schema: dict[str, Any]) -> None:
    """Fails if the schema names something that it does not define."""
    used = [field["type"] for struct in schema["structs"].values() for field in struct["fields"]]
    used += [value.get("type", "empty") for it in schema["registries"].values() for value in it["values"]]
    used += [method[part] or "empty" for method in schema["methods"].values() for part in ("body", "result")]
    used += schema["frames"]
    defined = BASIC | set(schema["types"]) | set(schema["structs"])
    unknown = {re.sub(r"^(?:List|Option)<(.*)>$", r"\1", name) for name in used} - defined
    unknown = {name for name in unknown if not name.startswith("[u8; ")}
    unknown |= {value["name"] for value in schema["registries"]["Method"]["values"]} - set(schema["methods"])
    carried = {name for stream in schema["streams"].values() for name in stream["up"] + stream["down"]}
    unknown |= carried ^ set(schema["frames"])
    if unknown:
        sys.exit(f"the tables of spec/ lack: {', '.join(sorted(unknown))}")


def build() -> dict[str, Any]:
    messages, registry = read("messages.md"), tomllib.loads(read("registry.toml"))
    add_extension_types(messages, registry)
    frames, numbers = (
        {value["name"]: value["value"] for value in registry["registries"][name]["values"]}
        for name in ("FrameType", "Method")
    )
    calls = methods(messages, numbers)
    borrowed = {name for name, method in calls.items() if method["body"] != name}
    schema = {
        "protocol": registry["protocol"] | {"minor": max(method["minor"] for method in calls.values())},
        "types": types(messages),
        "streams": streams(),
        "frames": frames,
        "methods": calls,
        "structs": {
            name: it for name, it in structs(messages, registry).items() if it["fields"] or name not in borrowed
        },
        "registries": registry["registries"],
        "limits": registry["limits"],
        "requirements": requirements(),
    }
    verify(schema)
    return schema


def write(value: Any, indent: str = "") -> str:
    """Returns JSON with one line for each field, number and requirement."""
    inner, items = indent + "  ", value.values() if isinstance(value, dict) else value
    if not isinstance(value, dict | list) or (indent != "  " and not any(isinstance(it, dict | list) for it in items)):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, list):
        return "[\n" + ",\n".join(inner + write(item, inner) for item in value) + f"\n{indent}]"
    return "{\n" + ",\n".join(f'{inner}"{key}": {write(item, inner)}' for key, item in value.items()) + f"\n{indent}}}"


if __name__ == "__main__":
    generated = write(build()) + "\n"
    if sys.argv[1:] == ["--check"]:
        sys.exit(0 if read("schema.json") == generated else "spec/schema.json is outdated: run `make fix`")
    elif sys.argv[1:]:
        sys.exit(__doc__)
    (SPEC / "schema.json").write_text(generated, encoding="utf-8")
