"""Writes a Rust program that uses every public item of an API. It compiles while the API is kept.

Each line stands alone, names items only by their public paths, and ends with a comment that says
what it guards. Nothing in the program ever runs.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from rust_build import Compiler, Json
from rust_items import Api, Definition, Generics, Item, NoPathError, Writer, angled, foreign_paths, tagged

# Short names of the crates keep the program small.
ALIASES = {"rove_client": "c", "rove_protocol": "p"}
HEADER = " ".join(f"extern crate {name} as {alias};" for name, alias in ALIASES.items())


@dataclass(frozen=True)
class Use:
    key: str
    code: str
    # rustdoc does not say whether this use is allowed, so the compiler is asked.
    is_guess: bool = False

    def line(self) -> str:
        return f"const _:()={{{self.code}}}; // {self.key}"


def key_of(line: str) -> str:
    """Returns what a line of the program guards, or nothing for a comment or the header."""
    return line.partition("; // ")[2]


def program(api: Api, compiler: Compiler) -> list[str]:
    """Returns the lines of the program, without HEADER. `compiler` must have the API's crates."""
    paths = {found: short(public[0]) for found, public in api.paths.items()} | foreign_paths(api, compiler)
    uses = sorted(set(Generator(api, paths).uses()), key=lambda use: (use.key, use.code))
    while errors := compiler.errors([*(use.line() for use in uses), HEADER]):
        if wrong := [f"{uses[line].line()}\n    {error}" for line, error in errors.items() if not uses[line].is_guess]:
            raise RuntimeError("the generated program is wrong:\n" + "\n".join(wrong))
        uses = [use for line, use in enumerate(uses) if line not in errors]
    return [use.line() for use in uses]


def short(path: str) -> str:
    crate, _, rest = path.partition("::")
    return f"{ALIASES[crate]}::{rest}"


def satisfies(generics: Generics, type_: str, bounds: str) -> str:
    """Returns a function that compiles only if a type has these bounds."""
    return generics.declare("fn f", f"(v:Box<{type_}>)->Box<impl {bounds}+?Sized>") + "{v}"


@dataclass
class Generator:
    api: Api
    paths: dict[Definition, str]

    def uses(self) -> Iterator[Use]:
        for found, (key, *other_keys) in self.api.paths.items():
            path, item = short(key), self.api.items.get(found)
            is_plain_type = found[0] in ("struct", "enum") and item and not item.inner["generics"]["params"]
            for other in other_keys:
                yield Use(other, f"fn f(v:{short(other)})->{path}{{v}}" if is_plain_type else f"use {short(other)};")
            if item is None:
                # An export of another library must stay the same type as in that library.
                yield Use(key, f"fn f(v:{path})->{self.paths[found]}{{v}}")
                continue
            writer = Writer(item.crate, self.paths)
            match item.kind:
                case "function":
                    yield from function(key, path, item, writer)
                case "constant" | "static":
                    yield from constant(key, path, item, writer)
                case "type_alias":
                    generics, alias = own_type(path, item, writer)
                    signature = f"(v:*mut {alias})->*mut {writer.type(item.inner['type'])}"
                    yield Use(key, generics.declare("fn f", signature) + "{v}")
                case "struct":
                    yield from struct(key, path, item, writer)
                    yield from members(key, item, writer)
                case "enum":
                    yield from enum(key, path, item, writer)
                    yield from members(key, item, writer)
                case "trait":
                    yield from trait(key, path, item, writer)
                case "macro":
                    yield Use(key, f"use {path};")
                case kind:
                    raise ValueError(f"no rule for the {kind} {key}")
        yield from self._implementations()

    def _implementations(self) -> Iterator[Use]:
        """Uses the traits of each type, also automatic ones such as Send."""
        traits: dict[tuple[str, str], tuple[Generics, set[str]]] = {}
        for crate in self.api.crates.values():
            for item in (Item(crate, json) for json in crate["index"].values()):
                it = item.inner
                if item.kind != "impl" or not it["trait"] or it["blanket_impl"] or it["is_negative"]:
                    continue
                writer = Writer(crate, self.paths)
                try:
                    writer = replace(writer, self_type=writer.type(it["for"]))
                    types = [child for child in item.children(it["items"]) if child.kind == "assoc_type"]
                    bound = writer.path(it["trait"], tuple(f"{t.name}={writer.type(t.inner['type'])}" for t in types))
                    generics = writer.generics(it["generics"])
                except NoPathError:
                    continue
                if generics.lifetimes == ["'de"] and "'de" not in writer.self_type and not generics.others:
                    generics, bound = Generics([], [], []), f"for<'de> {bound}"
                group = (writer.self_type, generics.declare("", ""))
                traits.setdefault(group, (generics, set()))[1].add(bound)
        for (type_, _), (generics, bounds) in traits.items():
            key = type_
            for name, alias in ALIASES.items():
                key = name + key.removeprefix(alias) if key.startswith(f"{alias}::") else key
            yield Use(f"{key} (traits)", satisfies(generics, type_, "+".join(sorted(bounds))))


def own_type(path: str, item: Item, writer: Writer) -> tuple[Generics, str]:
    """Returns the generics of a type or trait, and its path with them as arguments."""
    generics = writer.generics(item.inner["generics"])
    return generics, path + angled(generics.lifetimes + generics.names())


def function(key: str, path: str, item: Item, writer: Writer, outer: Generics | None = None) -> Iterator[Use]:
    """Calls a function from one with the same signature."""
    signature, header = item.inner["sig"], item.inner["header"]
    inputs: list[Json] = [type_ for _, type_ in signature["inputs"]]
    is_method = bool(inputs) and signature["inputs"][0][0] == "self"
    try:
        own = writer.generics(item.inner["generics"])
        outer = outer or Generics([], [], [])
        generics = Generics(outer.lifetimes + own.lifetimes, outer.others + own.others, outer.rules + own.rules)
        types, of_self = [writer.type(type_) for type_ in inputs], writer
        # A result borrows from `self`. Outside an impl, this must be written out.
        if is_method and "borrowed_ref" in inputs[0] and not inputs[0]["borrowed_ref"]["lifetime"]:
            of_self = replace(writer, elided="'s")
        output = of_self.type(signature["output"]) if signature["output"] else "()"
        if of_self.elided == "'s" and "'s" in output.replace("'static", ""):
            generics.lifetimes.append("'s")
            types[0] = "&'s " + types[0].removeprefix("&")
    except NoPathError:
        # The signature has a private type. A program can only see that the function exists.
        yield Use(key, f"fn f(){{let _={path};}}")
        return
    names = [f"a{n}" for n in range(len(types))]
    turbofish = f"::{angled(own.names())}" if own.names() else ""
    body = f"{path}{turbofish}({','.join(names)})"
    if is_method and not header["is_async"] and "impl " not in output:
        body = f"if true{{{body}}}else{{a0.{item.name}{turbofish}({','.join(names[1:])})}}"
    if output.startswith("&") and not header["is_async"]:
        # A reference could coerce to the result's type, but not inside an Option.
        output, body = f"Option<{output}>", f"let r=Some({body});r"
    if header["is_async"]:
        output = f"impl Future<Output={output}>"

    def wrapper(generics: Generics, types: list[str], output: str) -> str:
        parameters = ",".join(f"{name}:{type_}" for name, type_ in zip(names, types, strict=True))
        return generics.declare("const " * header["is_const"] + "fn f", f"({parameters})->{output}") + f"{{{body}}}"

    yield Use(key, wrapper(generics, types, output))
    if output.startswith("impl ") and "+Send" not in output:
        # Apps spawn futures, although no signature says that they are Send.
        sendable = replace(generics, rules=generics.rules + [f"{name}:Send+Sync" for name in generics.names()])
        types = [f"{type_}+Send" if type_.startswith("impl ") else type_ for type_ in types]
        yield Use(f"{key} (Send)", wrapper(sendable, types, f"{output}+Send"), is_guess=True)


def constant(key: str, path: str, item: Item, writer: Writer) -> Iterator[Use]:
    type_ = replace(writer, elided="'static").type(item.inner["type"])
    yield Use(key, f"fn f()->{type_}{{{path}}}" if item.kind == "static" else f"const _:{type_}={path};")


def shape(path: str, item: Item, values: list[str]) -> str:
    """Writes a literal or a pattern with all fields of a struct or variant."""
    kind, content = tagged(item.inner["kind"])
    if kind == "tuple":
        return f"{path}({','.join(values)})"
    fields = ",".join(f"{raw(field.name)}:{value}" for field, value in zip(item.fields()[0], values, strict=True))
    return path if content is None else f"{path}{{{fields}}}"


def raw(name: str) -> str:
    return f"r#{name}" if name in ("type", "ref", "match", "gen", "in", "move", "final") else name


def pointers(fields: list[Item], writer: Writer) -> str:
    """Returns a tuple of pointers to the fields' types. Unlike references, they do not coerce."""
    return "(" + "".join(f"*const {writer.type(field.inner)}," for field in fields) + ")"


def struct(key: str, path: str, item: Item, writer: Writer) -> Iterator[Use]:
    generics, type_ = own_type(path, item, writer)
    writer = replace(writer, self_type=type_)
    fields, has_no_others = item.fields()
    values = "".join(f"&raw const v.{raw(field.name)}," for field in fields)
    yield Use(key, generics.declare("fn f", f"(v:&{type_})->{pointers(fields, writer)}") + f"{{({values})}}")
    if has_no_others and not item.is_non_exhaustive:
        pattern = shape(path, item, ["_"] * len(fields))
        yield Use(f"{key} (no other field)", generics.declare("fn f", f"({pattern}:&{type_})") + "{}")


def enum(key: str, path: str, item: Item, writer: Writer) -> Iterator[Use]:
    generics, type_ = own_type(path, item, writer)
    writer = replace(writer, self_type=type_)
    variants = item.children(item.inner["variants"])
    for variant in variants:
        name, fields = f"{path}::{variant.name}", variant.fields()[0]
        values = [f"a{n}" for n in range(len(fields))]
        if variant.is_non_exhaustive:
            bindings = "".join(f"{raw(field.name)}:{value}," for field, value in zip(fields, values, strict=True))
            signature = f"(v:&{type_})->{pointers(fields, writer)}"
            body = f"let {name}{{{bindings}..}}=v else{{loop{{}}}};({''.join(f'{value},' for value in values)})"
        else:
            parameters = ",".join(f"{a}:{writer.type(field.inner)}" for a, field in zip(values, fields, strict=True))
            signature, body = f"({parameters})->{type_}", shape(name, variant, values)
        yield Use(f"{key}::{variant.name}", generics.declare("fn f", signature) + f"{{{body}}}")
    if not item.is_non_exhaustive:
        arms = "|".join(f"{path}::{variant.name}{{..}}" for variant in variants)
        yield Use(f"{key} (no other variant)", generics.declare("fn f", f"(v:{type_})") + f"{{let({arms})=v;}}")
    if all(variant.inner["kind"] == "plain" and not variant.is_non_exhaustive for variant in variants):
        number, numbers = -1, []
        for variant in variants:
            given = variant.inner["discriminant"]
            number = int(given["value"]) if given else number + 1
            numbers.append(f"{path}::{variant.name} as i128=={number}")
        yield Use(f"{key} (numbers)", f"assert!({'&&'.join(numbers)})")


def members(key: str, item: Item, writer: Writer) -> Iterator[Use]:
    """Uses the methods and constants of a type."""
    for block in item.children(item.inner["impls"]):
        if block.inner["trait"] is None:
            type_ = writer.type(block.inner["for"])
            inside = replace(writer, self_type=type_)
            for member in block.children(block.inner["items"]):
                path = f"{type_.replace('<', '::<', 1)}::{member.name}"
                if member.kind == "function":
                    generics = inside.generics(block.inner["generics"])
                    yield from function(f"{key}::{member.name}", path, member, inside, generics)
                else:
                    yield from constant(f"{key}::{member.name}", path, member, inside)


def trait(key: str, path: str, item: Item, writer: Writer) -> Iterator[Use]:
    """Uses a trait as a bound, and implements it."""
    generics, name = own_type(path, item, writer)
    user, caller = replace(generics, others=[*generics.others, f"S:{name}"]), replace(writer, self_type="S")
    children = item.children(item.inner["items"])
    if item.inner["bounds"]:
        yield Use(f"{key} (supertraits)", satisfies(user, "S", caller.bounds(item.inner["bounds"])))
    if item.inner["is_dyn_compatible"]:
        yield Use(f"{key} (dyn)", generics.declare("fn f", f"(v:&dyn {name})") + "{}", is_guess=True)
    for child in children:
        child_key, child_path = f"{key}::{child.name}", f"<S as {name}>::{child.name}"
        if child.kind == "function":
            yield from function(child_key, child_path, child, caller, user)
        elif child.kind == "assoc_const":
            type_ = replace(caller, elided="'static").type(child.inner["type"])
            yield Use(child_key, user.declare("fn f", f"()->{type_}") + f"{{{child_path}}}")
        else:
            yield Use(child_key, satisfies(user, child_path, caller.bounds(child.inner["bounds"]) or "Sized"))
    yield Use(f"{key} (implementation)", implementation(name, generics, item, writer))


def implementation(name: str, generics: Generics, item: Item, writer: Writer) -> str:
    """Implements the required items of a trait for a type that has only the trait's supertraits."""
    parameters, body = ["X"], ""
    for child in item.children(item.inner["items"]):
        it = child.inner
        if child.kind == "assoc_type":
            parameters.append(f"X{child.name}:{writer.bounds(it['bounds'])}")
            body += f"type {child.name}=X{child.name};"
        elif child.kind == "assoc_const" and it["value"] is None:
            body += f"const {child.name}:{writer.type(it['type'])}=panic!();"
        elif child.kind == "function" and not it["has_body"]:
            inputs = ",".join(f"{'self' if a == 'self' else '_'}:{writer.type(t)}" for a, t in it["sig"]["inputs"])
            output = writer.type(it["sig"]["output"]) if it["sig"]["output"] else "()"
            start = "async " * it["header"]["is_async"] + f"fn {child.name}"
            body += writer.generics(it["generics"]).declare(start, f"({inputs})->{output}")
            body += "{async{loop{}}}" if output.startswith("impl Future") else "{loop{}}"
    names = [parameter.split(":")[0] for parameter in parameters]
    supertraits = [f"Self:{writer.bounds(item.inner['bounds'])}"] if item.inner["bounds"] else []
    generics = Generics(generics.lifetimes, generics.others + parameters, generics.rules + supertraits)
    type_ = f"I{angled(names)}"
    return f"struct {type_}({','.join(names)});" + generics.declare("impl", f" {name} for {type_}") + f"{{{body}}}"
