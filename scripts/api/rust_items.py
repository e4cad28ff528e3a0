"""Finds the public items of crates in rustdoc's JSON, and writes their types as Rust source."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from rust_build import Compiler, Json

PRELUDE = {
    *("Option", "Vec", "String", "Box", "Clone", "Copy", "Default", "Send", "Sync", "Sized", "Unpin", "Future"),
    *("PartialEq", "Eq", "PartialOrd", "Ord", "From", "Into", "TryFrom", "AsRef", "Iterator", "IntoIterator"),
}

# Identifies an item in the descriptions of all crates: its kind, and the path of its definition.
Definition = tuple[str, ...]


def tagged(value: Any) -> tuple[str, Any]:
    """Splits a value of one of rustdoc's enums into its variant and its content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def definition(crate: Json, number: int) -> Definition:
    summary = crate["paths"][str(number)]
    return (summary["kind"], *summary["path"])


@dataclass(frozen=True)
class Item:
    crate: Json
    json: Json

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def kind(self) -> str:
        return tagged(self.json["inner"])[0]

    @property
    def inner(self) -> Any:
        return tagged(self.json["inner"])[1]

    @property
    def is_non_exhaustive(self) -> bool:
        return "non_exhaustive" in self.json["attrs"]

    def children(self, numbers: list[int | None]) -> list["Item"]:
        """Returns the public ones of these items."""
        index = self.crate["index"]
        return [Item(self.crate, index[str(number)]) for number in numbers if str(number) in index]

    def fields(self) -> tuple[list["Item"], bool]:
        """Returns the public fields of a struct or variant, and whether it has no other ones."""
        shape, content = tagged(self.inner["kind"])
        if content is None:
            return [], True
        if shape == "tuple":
            return self.children(content), None not in content
        return self.children(content["fields"]), not content["has_stripped_fields"]


class Api:
    """The public items of the crates `roots`, with those that they export from other `crates`."""

    def __init__(self, crates: dict[str, Json], roots: list[str]) -> None:
        self.crates = crates
        self.items = {
            definition(crate, item["id"]): Item(crate, item)
            for crate in crates.values()
            for item in crate["index"].values()
            if item["crate_id"] == 0 and str(item["id"]) in crate["paths"]
        }
        # The public paths of each item.
        self.paths: dict[Definition, list[str]] = {}
        for root in roots:
            for path, found in self._exports(self.items["module", root], root):
                self.paths.setdefault(found, []).append(path)

    def _exports(self, module: Item, prefix: str) -> Iterator[tuple[str, Definition]]:
        for child in module.children(module.inner["items"]):
            if child.kind == "impl":
                continue
            is_use = child.kind == "use"
            found = definition(child.crate, child.inner["id"] if is_use else child.json["id"])
            path = f"{prefix}::{child.inner['name'] if is_use else child.name}"
            if is_use and child.inner["is_glob"]:
                yield from self._exports(self.items[found], prefix)
            elif found[0] == "module":
                yield from self._exports(self.items[found], path)
            else:
                yield path, found


def mentioned(value: Any) -> Iterator[int]:
    """Returns the ids of the types and traits in a part of a description, but for blanket impls."""
    if isinstance(value, dict) and not value.get("blanket_impl"):
        if "path" in value and "id" in value:
            yield value["id"]
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from mentioned(part)


def foreign_paths(api: Api, compiler: Compiler) -> dict[Definition, str]:
    """Returns public paths for the types and traits of other libraries.

    rustdoc has only the path of a definition, such as `bytes::bytes::Bytes`. The compiler decides
    how many of its modules must be left out.
    """
    candidates: list[tuple[Definition, str]] = []
    used = {definition(crate, number) for crate in api.crates.values() for number in mentioned(crate["index"])}
    for found in sorted(used):
        kind, crate, *modules = found
        crate = {"core": "std", "alloc": "std", "serde_core": "serde"}.get(crate, crate)
        is_usable = crate == "std" or (crate in compiler.libraries and crate not in api.crates)
        if kind in ("struct", "enum", "trait", "type_alias") and is_usable:
            name = modules.pop()
            candidates += [(found, "::".join([crate, *modules[:n], name])) for n in range(len(modules) + 1)]
    while errors := compiler.errors([f"const _:()={{use {path};}};" for _, path in candidates]):
        candidates = [candidate for line, candidate in enumerate(candidates) if line not in errors]
    paths = dict(candidates)
    for found, path in paths.items():
        if (path.startswith("std::") and found[-1] in PRELUDE) or path == "std::result::Result":
            paths[found] = found[-1]
    return paths


class NoPathError(Exception):
    """A program cannot name this type or trait."""


@dataclass(frozen=True)
class Writer:
    """Writes the types of one crate's description."""

    crate: Json
    paths: dict[Definition, str]
    self_type: str = "Self"
    # Replaces a lifetime that is left out.
    elided: str = "'_"

    def type(self, value: Json) -> str:
        kind, it = tagged(value)
        match kind:
            case "resolved_path":
                return self.path(it)
            case "generic":
                return self.self_type if it == "Self" else str(it)
            case "primitive":
                return str(it)
            case "tuple":
                return "(" + ",".join(map(self.type, it)) + (",)" if len(it) == 1 else ")")
            case "slice":
                return f"[{self.type(it)}]"
            case "array":
                return f"[{self.type(it['type'])};{it['len']}]"
            case "borrowed_ref":
                lifetime = f"{self.lifetime(it['lifetime'])} ".replace("'_ ", "")
                target = self.type(it["type"])
                target = f"({target})" if target.startswith(("dyn ", "impl ")) else target
                return f"&{lifetime}{'mut ' * it['is_mutable']}{target}"
            case "impl_trait":
                return f"impl {self.bounds(it)}"
            case "dyn_trait":
                lifetimes = [self.lifetime(it["lifetime"])] if it["lifetime"] else []
                return "dyn " + "+".join([*map(self._trait_bound, it["traits"]), *lifetimes])
            case "function_pointer":
                inputs = [argument for _, argument in it["sig"]["inputs"]]
                return f"{self._binder(it)}fn{self._call(inputs, it['sig']['output'])}"
            case "qualified_path":
                owner = self.type(it["self_type"])
                return (
                    f"<{owner} as {self.path(it['trait'])}>::{it['name']}" if it["trait"] else f"{owner}::{it['name']}"
                )
        raise ValueError(f"no rule for the type {value}")

    def lifetime(self, name: str | None) -> str:
        return self.elided if name in (None, "'_") else str(name)

    def path(self, path: Json, more: tuple[str, ...] = ()) -> str:
        """Writes a type or a trait with its generic arguments, followed by `more` of them."""
        found = definition(self.crate, path["id"])
        if found not in self.paths:
            raise NoPathError("::".join(found[1:]))
        arguments: list[str] = []
        kind, it = tagged(path["args"] or "none")
        if kind == "parenthesized":
            return self.paths[found] + self._call(it["inputs"], it["output"])
        if kind == "angle_bracketed":
            for kind, value in map(tagged, it["args"]):
                if kind == "const":
                    arguments.append(value["expr"])
                else:
                    arguments.append(self.lifetime(value) if kind == "lifetime" else self.type(value))
            for constraint in it["constraints"]:
                kind, value = tagged(constraint["binding"])
                rule = f"={self.type(value['type'])}" if kind == "equality" else f":{self.bounds(value)}"
                arguments.append(constraint["name"] + rule)
        return self.paths[found] + angled([*arguments, *more])

    def bounds(self, bounds: list[Json]) -> str:
        def write(kind: str, it: Any) -> str:
            if kind == "use":
                return f"use<{','.join(tagged(captured)[1] for captured in it)}>"
            return (
                self.lifetime(it) if kind == "outlives" else "?" * (it["modifier"] == "maybe") + self._trait_bound(it)
            )

        return "+".join(write(*tagged(bound)) for bound in bounds)

    def generics(self, *all_generics: Json) -> "Generics":
        """Joins the generics of nested items, such as those of an impl and of its method."""
        result = Generics([], [], [])
        for generics in all_generics:
            for parameter in generics["params"]:
                name, (kind, it) = parameter["name"], tagged(parameter["kind"])
                if kind == "lifetime":
                    result.lifetimes.append(name)
                    result.rules.extend(f"{name}:{other}" for other in it["outlives"])
                elif kind == "const":
                    result.others.append(f"const {name}:{self.type(it['type'])}")
                elif not it["is_synthetic"]:
                    result.others.append(f"{name}:{self.bounds(it['bounds'])}".rstrip(":"))
            for kind, it in map(tagged, generics["where_predicates"]):
                if kind == "lifetime_predicate":
                    result.rules.append(f"{it['lifetime']}:{'+'.join(it['outlives'])}")
                else:
                    result.rules.append(f"{self._binder(it)}{self.type(it['type'])}:{self.bounds(it['bounds'])}")
        return result

    def _trait_bound(self, bound: Json) -> str:
        return self._binder(bound) + self.path(bound["trait"])

    def _binder(self, owner: Json) -> str:
        names = [parameter["name"] for parameter in owner["generic_params"]]
        return f"for{angled(names)} " if names else ""

    def _call(self, inputs: list[Json], output: Json | None) -> str:
        inner = replace(self, elided="'_")
        return f"({','.join(map(inner.type, inputs))})" + (f"->{inner.type(output)}" if output else "")


@dataclass
class Generics:
    """Generic parameters with their bounds, and the rules of the where clause."""

    lifetimes: list[str]
    others: list[str]
    rules: list[str]

    def names(self) -> list[str]:
        """Returns the names of the parameters that are not lifetimes."""
        return [other.removeprefix("const ").split(":")[0] for other in self.others]

    def declare(self, before: str, after: str) -> str:
        where = f" where {','.join(self.rules)}" if self.rules else ""
        return f"{before}{angled(self.lifetimes + self.others)}{after}{where}"


def angled(arguments: list[str]) -> str:
    return f"<{','.join(arguments)}>" if arguments else ""
