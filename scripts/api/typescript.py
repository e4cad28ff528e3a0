"""The facts of the npm package, from its package.json and the declaration files of its exports."""

import json
import posixpath
import re
from collections.abc import Iterator

from facts import Argument, Texts, call, requires
from syntax import cut, group, split, tidy, without_comments

DECLARATION = re.compile(r"(export )?(?:declare )?(?:abstract )?(class|interface|type|function|const|enum) (\w+)(.*)")
MEMBER = re.compile(r"((?:(?:static|readonly|get|set|abstract) )*)(\w+|\[.*?\])(\??)(.*)")

# The keyword of a declaration, and the text after its name.
Declaration = tuple[str, str]


def statements(source: str) -> list[str]:
    return [tidy(part) for part in split(without_comments(source), r"\n", angles=False)]


def exports(texts: Texts, file: str) -> Iterator[tuple[str, Declaration]]:
    """Returns what a module exports, also from other modules."""
    for statement in statements(texts[file]):
        if found := re.fullmatch(r'export (type )?(\*|\{.*\}) from "(.*?)(?:\.ts|\.js)?";', statement):
            path = posixpath.normpath(posixpath.join(posixpath.dirname(file), f"{found[3]}.d.ts"))
            listed = {name: new or name for name, new in re.findall(r"(?:type )?(\w+)(?: as (\w+))?", found[2])}
            for name, (keyword, rest) in exports(texts, path):
                is_type_only = keyword in ("class", "function", "const") and (found[1] or f"type {name}" in found[2])
                if found[2] == "*" or name in listed:
                    yield listed.get(name, name), (f"type of {keyword}" if is_type_only else keyword, rest)
        elif (found := DECLARATION.match(statement)) and found[1]:
            yield found[3], (found[2], found[4].rstrip(";"))
        elif statement.startswith("export ") and statement != "export {};":
            raise ValueError(f"{file}: this form of export is not supported: {statement}")


class Reader:
    def __init__(self) -> None:
        self.facts: set[str] = set()
        # The required members of each object type.
        self.required: dict[str, list[str]] = {}
        # The types and objects that each subject refers to. The key "" has those of all arguments.
        self.refers: dict[str, set[str]] = {}

    def type(self, subject: str, text: str, user: str) -> str:
        """Describes the objects in a type as subjects of their own, and returns the rest."""
        text, number = re.sub(r"\bT\.", "", text), 0
        while (start := text.find("{")) >= 0:
            _, body, after = group(text[start:], "{}")
            number += 1
            name = f"{subject}#{number}"
            self.members(name, body)
            self.refers.setdefault(user, set()).add(name)
            text = f"{text[:start]}#{number}{after}"
        # `Pick` needs only the members that it names.
        self.refers.setdefault(user, set()).update(re.findall(r"\w+", re.sub(r"Pick<\w+", "", text)))
        choices = split(text, r"\|")
        if all(re.fullmatch(r'"[^"]*"', choice) for choice in choices):
            self.facts.update(f"{subject}: can be {choice}" for choice in choices)
            return "one of some strings"
        return text

    def function(self, subject: str, kind: str, text: str) -> None:
        generics, inside, result = group(text, "()")
        arguments = []
        for position, part in enumerate(split(inside, ","), 1):
            name, type_ = cut(part, ":")
            default = "undefined" if name.endswith("?") else "[]" if name.startswith("...") else ""
            name = f"object{position}" if name.startswith("{") else name.rstrip("?")
            arguments.append(Argument(name, self.type(f"{subject}({name})", type_, ""), default))
        result = self.type(f"{subject}()", result.lstrip(": "), subject) if result else "itself"
        self.facts.update([f"{subject}: is {kind} {generics}() -> {result}", *call(subject, arguments)])

    def members(self, owner: str, body: str) -> None:
        self.required[owner] = []
        for member in split(body, ";"):
            if member.startswith(("#", "private ", "protected ")):
                continue
            modifiers, name, optional, rest = MEMBER.findall(member)[0]
            subject = f"{owner}.{name}"
            if not optional:
                self.required[owner].append(name)
            kind = modifiers + ("optional " if optional else "")
            if rest.startswith(("(", "<")):
                self.function(subject, f"{kind}method", rest)
            else:
                self.facts.add(f"{subject}: is {kind}field {self.type(subject, rest.lstrip(':= '), owner)}")

    def declaration(self, name: str, keyword: str, rest: str) -> None:
        if keyword == "function":
            self.function(name, keyword, rest)
        elif keyword in ("class", "interface"):
            head, body, _ = group(rest, "{}")
            generics, *parents = re.split(r" (?:extends|implements) ", head.rstrip())
            self.facts.add(f"{name}: is {keyword}{generics}")
            for parent in split(",".join(parents), ","):
                self.facts.add(f"{name}: extends {self.type(name, parent, name)}")
            self.members(name, body)
            if keyword == "class":
                del self.required[name]
        else:
            self.facts.add(f"{name}: is {keyword} {self.type(name, rest.lstrip(':= '), name)}")

    def inputs(self) -> set[str]:
        """Returns the types that apps pass in. Only there, a new required member breaks them."""
        found: set[str] = set()
        todo = [""]
        while todo:
            new = self.refers.get(todo.pop(), set()) - found
            found |= new
            todo += new
        return found


def typescript(texts: Texts) -> set[str]:
    package, reader = json.loads(texts["package.json"]), Reader()
    for entry, target in package["exports"].items():
        module = posixpath.normpath(f"{package['name']}/{entry}")
        conditions = target if isinstance(target, dict) else {"default": target}
        files = {condition: posixpath.normpath(file) for condition, file in conditions.items()}
        reader.facts.update(f"{module}: has a file for {name}" for name, file in files.items() if file in texts)
        for name, (keyword, rest) in exports(texts, files["types"]) if "types" in files else ():
            reader.facts.add(f"{module}: exports {name}")
            reader.declaration(name, keyword, rest)
    inputs = reader.inputs() & reader.required.keys()
    return reader.facts | {requires(name, reader.required[name]) for name in inputs}
