"""The facts of the configuration, from what `rove-server` says about wrong values.

Defaults are not recorded, because a release may improve them.
"""

import re
from collections.abc import Iterable

from facts import Texts, requires
from programs import Programs

# No setting is a fraction, so the error names the type that the setting has.
WRONG = "1.5"
# A value of each type, by a word of the type's name.
VALUES = {"number": "1", "boolean": "true", "sequence": "[]", "": '"127.0.0.1:1"'}


def names(error: str) -> list[str]:
    """Returns the keys or values that an error lists as expected."""
    return re.findall(r"`(.*?)`", error.rpartition("expected")[2])


def type_of(error: str) -> str:
    found = re.search(r"invalid type: floating point `1.5`, expected (.*)|wanted string or table", error)
    if found and found[1]:
        return "a table" if found[1].startswith("struct") else found[1]
    return "one of some strings" if found or "expected string only" in error else ""


class Parser:
    def __init__(self, programs: Programs) -> None:
        self.programs = programs
        self.texts: Texts = {}

    def ask(self, line: str, **variables: str) -> str:
        """Returns the error for a file with this line. The command needs a node, and finds none."""
        (self.programs.folder / "asked.toml").write_text(line)
        words = ("rove-server", "admin", "metrics", "--config", "asked.toml")
        return self.programs.run(*words, check=False, **variables).stderr

    def key(self, key: str) -> None:
        error = self.texts[f"{key} type"] = self.ask(f"{key} = {WRONG}")
        if type_of(error) == "a table":
            self.table(key, f"{key} = {{ %s }}")
        elif key == "cluster.peers":
            self.table(f"{key}[]", f"{key} = [{{ %s }}]")
        elif type_of(error) == "one of some strings":
            self.texts[f"{key} values"] = self.ask(f'{key} = "?"')
        if type_of(error) not in ("", "a table"):
            variable = "ROVE_" + key.upper().replace(".", "_")
            # A variable replaces the wrong value of the file, so the error is another one.
            other = self.ask(f"{key} = {WRONG}", **{variable: "?"})
            self.texts[f"{key} variable"] = variable if other != error else ""

    def table(self, table: str, frame: str) -> None:
        for name in names(self.ask(frame % "unknown = 1")):
            if table.endswith("[]"):
                self.texts[f"{table}.{name} type"] = self.ask(frame % f"{name} = {WRONG}")
            else:
                self.key(f"{table}.{name}")
        given: dict[str, str] = {}
        while missing := re.search(r"missing field `(.*?)`", self.ask(frame % ", ".join(given.values()))):
            type_ = type_of(self.texts.get(f"{table}.{missing[1]} type", ""))
            if not type_ or missing[1] in given:
                # This table is complete; the field is one of the table around it.
                break
            given[missing[1]] = f"{missing[1]} = " + next(value for word, value in VALUES.items() if word in type_)
        self.texts[f"{table} missing"] = " ".join(given)


def gather(programs: Programs, released: Iterable[str]) -> Texts:
    """Asks about the keys in the file of `init`, and about the released ones, which it may omit."""
    programs.run("rove-server", "init", "--dir", "settings")
    written = (programs.folder / "settings/rove.toml").read_text(encoding="utf-8")
    keys = re.findall(r"^(?:# )?(\w+) = ", written.partition("\n# [accounts]")[0], re.MULTILINE)
    tables = re.findall(r"^# +\[(\w+)\]$", written, re.MULTILINE)
    parser = Parser(programs)
    for key in {*keys, *tables, *(re.split("[.:]", fact)[0] for fact in released)} - {"the file"}:
        parser.key(key)
    parser.texts["the file missing"] = " ".join(re.findall(r"missing field `(.*?)`", parser.ask("")))
    return parser.texts


def facts(texts: Texts) -> set[str]:
    found = set()
    for name, text in texts.items():
        key, _, question = name.rpartition(" ")
        if question == "type" and type_of(text):
            found.add(f"{key}: is {type_of(text)}")
        elif question == "values":
            found.update(f"{key}: can be {value}" for value in names(text))
        elif question == "variable" and text:
            found.add(f"{key}: reads ${text}")
        elif question == "missing":
            found.add(requires(key, text.split()))
    return found
