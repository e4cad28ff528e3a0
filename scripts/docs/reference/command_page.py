"""The page of a program, from the help of each of its commands."""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field

from pages import IncompleteError, code, fence, link, paragraph, plain, sentence, table
from programs import Programs

# A name, and its description.
Entry = tuple[str, str]
# Most commands of the server have this option, although it is not global for clap.
CONFIG = "--config <FILE>"


@dataclass
class Help:
    about: str
    usage: str
    # The subcommands under each heading.
    commands: dict[str, list[Entry]] = field(default_factory=dict)
    options: list[Entry] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def entries(body: str) -> list[Entry]:
    found = []
    for entry in re.split(r"\n(?=  \S|      --)", body):
        name, *rest = re.split(r"\s{2,}", entry.strip(), maxsplit=1)
        found.append((name, " ".join("".join(rest).split())))
    return found


def parse(text: str) -> Help:
    about, _, rest = text.partition("Usage: ")
    usage, *sections = re.split(r"\n\n+(?=\S)", rest.strip())
    parsed = Help(about.strip(), re.sub(r"\n +", "\n", usage))
    for section in sections:
        title, _, body = section.partition(":\n")
        listed = entries(body)
        # Only the program itself groups its commands. Other lists look the same, such as the roles.
        may_list_commands = title == "Commands" or not re.match(r"\S+ [a-z]", usage)
        if all(re.match(r"--?\w|[<\[]", name) for name, _ in listed):
            parsed.options += [entry for entry in listed if entry[0] != "-h, --help"]
        elif may_list_commands and all(re.fullmatch(r"[a-z][\w-]*(, [\w-]+)*", name) for name, _ in listed):
            parsed.commands[title] = [(name.split(",")[0], text) for name, text in listed if name != "help"]
        else:
            parsed.notes.append(section)
    if "COMMAND" in usage and not parsed.commands:
        raise IncompleteError(f"The help of `{usage}` lists its commands in a form that {__file__} cannot read.")
    return parsed


def described(text: str) -> str:
    """Turns clap's remarks in brackets into sentences."""
    text = re.sub(r"\[env: (\w+)=?\]", r"[environment variable: `\1`]", text)
    text = re.sub(r"\[default: ([^\s`]+)\]", r"[default: `\1`]", text)
    remark = r"\.? \[(default|environment variable|possible values|alias(?:es)?): (.*?)\](?= |$)"
    return sentence(plain(re.sub(remark, lambda found: f". {found[1].capitalize()}: {found[2]}", text)))


def prose(text: str) -> Iterator[str]:
    """Keeps the layout of indented lines, such as examples."""
    for part in re.split(r"(?m)((?:^ .*\n?)+)|\n\n", text):
        if part and part.startswith(" "):
            yield fence("text", textwrap.dedent(part).rstrip())
        elif part:
            yield paragraph(sentence(plain(part)))


def sections(programs: Programs, words: list[str], inherited: list[Entry]) -> Iterator[str]:
    command = " ".join(words)
    # `help` fails for a word that is no command, which `--help` could take for an argument.
    asked = [words[0], "help", *words[1:]] if len(words) > 1 else [*words, "--help"]
    parsed = parse(programs.run(*asked).stdout)
    if len(words) > 1:
        yield f"{'#' * min(len(words), 4)} `{command}`"
        yield from prose(parsed.about)
    yield fence("text", parsed.usage)
    for title, commands in parsed.commands.items():
        if title != "Commands":
            yield f"**{title}**"
        yield table(["command", "purpose"], ([link(f"`{command} {name}`"), described(it)] for name, it in commands))
    if len(words) == 1:
        yield "## Global options"
        yield "Every command also takes `-h` or `--help`. Only the program itself takes `--version`."
    own = [entry for entry in parsed.options if entry not in inherited]
    if words == ["rove-server"]:
        yield "The commands that list `--config` share its meaning."
        own += [it for it in parse(programs.run(*words, "help", "reload").stdout).options if it[0] == CONFIG]
    rows = [[code(name), described(text)] for name, text in own]
    if any(entry[0] == CONFIG and entry in inherited for entry in parsed.options):
        rows.append([code(CONFIG), f"See {link('Global options')}."])
    yield table(["argument", "meaning"], rows)
    for note in parsed.notes:
        if len(words) == 1 and (titled := re.fullmatch(r"(?s)([\w ]+):\n( .*)", note)):
            yield f"## {titled[1]}"
            note = titled[2]
        yield from prose(note)
    for commands in parsed.commands.values():
        for name, _ in commands:
            yield from sections(programs, [*words, name], own if len(words) == 1 else inherited)


def page(programs: Programs, program: str) -> Iterator[str]:
    yield f"# `{program}` commands"
    yield paragraph(
        f"This page lists every command and flag of `{program}`, as `--help` prints them. "
        "[Input formats](input.md) explains how to write paths, sizes and durations."
    )
    yield from sections(programs, [program], [])
