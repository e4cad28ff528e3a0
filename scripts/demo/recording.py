#!/usr/bin/env python3
"""Records the terminal chat as an animated SVG: docs/chat.svg, for docs/terminal.md.

It starts a server of its own on loopback, signs up three accounts, and types into `rove open bob`.
Needs pyte (`pip install pyte`) and the programs of `make run`:

    scripts/demo/recording.py TARGET_DIR/debug docs/chat.svg
"""

import codecs
import fcntl
import html
import os
import pathlib
import pty
import select
import struct
import subprocess
import sys
import tempfile
import termios
import time

import pyte

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tests/kit"))
from server_process import ServerProcess

COLUMNS, ROWS = 84, 20
# The size of one character of a 14 px monospace font, in pixels.
WIDTH, HEIGHT = 8.43, 18
# A frame that lasts less than this is merged with the next one.
SHORTEST_MS = 40
# How long the last frame stays before the animation starts again.
PAUSE_MS = 4000
COLOURS = {"default": "#d8dee9", "black": "#4c566a", "red": "#e06c75", "green": "#98c379", "brown": "#e5c07b",
           "blue": "#61afef", "magenta": "#c678dd", "cyan": "#56b6c2", "white": "#eceff4", "brightblack": "#7b8494"}


class Chat:
    """Accounts on a server, and the chat of one of them on a terminal."""

    def __init__(self, programs, folder, address):
        self.programs, self.folder = programs, pathlib.Path(folder)
        self.environment = {**os.environ, "ROVE_PASSWORD": "correct horse battery", "TERM": "xterm-256color",
                            "LC_ALL": "C.UTF-8", "TZ": "UTC"}
        self.address = address
        self.screen = pyte.Screen(COLUMNS, ROWS)
        self.stream = pyte.Stream(self.screen)
        self.decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self.frames = []

    def start(self, profile, *command):
        """Starts `rove` with a profile of its own, in the background."""
        command = [self.programs / "rove", "--profile", self.folder / profile, *command]
        return subprocess.Popen(command, env=self.environment, stdout=subprocess.DEVNULL)

    def run(self, profile, *command):
        """Runs `rove` to its end."""
        if self.start(profile, *command).wait():
            sys.exit(f"rove {' '.join(command)} failed")

    def open(self, profile, *command):
        """Opens the chat on the terminal that is recorded."""
        pid, self.terminal = pty.fork()
        if pid == 0:
            time.sleep(0.2)  # until the size below is set
            program = self.programs / "rove"
            os.execve(program, [program, "--profile", self.folder / profile, *command], self.environment)
        fcntl.ioctl(self.terminal, termios.TIOCSWINSZ, struct.pack("HHHH", ROWS, COLUMNS, 0, 0))
        self.started = time.monotonic()

    def watch(self, seconds):
        """Records the screen for this long."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            if not select.select([self.terminal], [], [], left)[0]:
                return
            self.stream.feed(self.decoder.decode(os.read(self.terminal, 65536)))
            now = (time.monotonic() - self.started) * 1000
            if self.frames and now - self.frames[-1][0] < SHORTEST_MS:
                now = self.frames.pop()[0]
            self.frames.append((now, [self.row(y) for y in range(ROWS)]))

    def type(self, text, end="\r"):
        """Types a line as a person does, and sends it."""
        for character in text + end:
            os.write(self.terminal, character.encode())
            self.watch(0.06)

    def row(self, y):
        """One row of the screen as SVG: runs of characters with the same style."""
        runs = []
        for x in range(COLUMNS):
            cell = self.screen.buffer[y][x]
            style = (cell.fg, cell.bg, cell.bold, cell.reverse)
            if cell.data and (not runs or runs[-1][1] != style):
                runs.append([x, style, ""])
            runs[-1][2] += cell.data
        return "".join(run(*part) for part in runs)


def run(x, style, text):
    """Characters with one style, from column `x` on."""
    fore, back, bold, reverse = style
    colour = COLOURS.get(fore, f"#{fore}")
    box = ""
    if reverse or back != "default":
        fill = colour if reverse else COLOURS.get(back, f"#{back}")
        colour = "#20242c" if reverse else colour
        box = f'<rect x="{x * WIDTH:.1f}" width="{len(text) * WIDTH:.1f}" height="{HEIGHT}" fill="{fill}"/>'
    if not text.strip():
        return box
    weight = ' font-weight="bold"' if bold else ""
    length = f' textLength="{len(text) * WIDTH:.1f}"' if text.isascii() else ""
    return f'{box}<text x="{x * WIDTH:.1f}" y="14" fill="{colour}"{weight}{length}>{html.escape(text)}</text>'


def svg(frames):
    """All frames below each other, moved past a window. Equal rows are stored once."""
    rows, shown, steps = {}, [], []
    total = frames[-1][0] + PAUSE_MS
    for number, (at, frame) in enumerate(frames):
        steps.append(f"{100 * at / total if number else 0:.2f}%{{transform:translateY({-number * ROWS * HEIGHT}px)}}")
        for y, row in enumerate(frame):
            if row:
                name = rows.setdefault(row, f"r{len(rows)}")
                shown.append(f'<use href="#{name}" y="{(number * ROWS + y) * HEIGHT}"/>')
    width, height = round(COLUMNS * WIDTH), ROWS * HEIGHT
    symbols = "\n".join(f'<g id="{name}">{row}</g>' for row, name in rows.items())
    return f"""<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width + 24} {height + 24}" width="{width + 24}">
<title>The terminal chat of Rove</title>
<style>
text {{ font: 14px ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace; white-space: pre }}
#film {{ animation: film {total:.0f}ms steps(1, end) infinite }}
@keyframes film {{ {" ".join(steps)} }}
</style>
<defs>
{symbols}
</defs>
<rect width="100%" height="100%" rx="8" fill="#20242c"/>
<svg x="12" y="12" width="{width}" height="{height}"><g id="film">
{"".join(shown)}
</g></svg>
</svg>
"""


def play(chat):
    """The conversation."""
    for profile, command in [("alice", "sign-up"), ("bob", "sign-up"), ("carla", "sign-up"), ("bobs-phone", "log-in")]:
        chat.run(profile, command, profile.partition("s-")[0], "--server", chat.address)
    chat.run("carla", "new-group", "Boat trip", "alice", "bob")
    chat.run("carla", "send", "#Boat trip", "Who brings the coffee?")
    chat.run("bob", "send", "#Boat trip", "--format", "I do. And **the map**: https://lake.example/map")
    chat.run("bob", "send", "alice", "Good morning! Are we still on for lunch?")
    chat.run("alice", "send", "bob", "Yes. Half past twelve, at the station?")
    phone = chat.start("bobs-phone", "tail", "alice")
    chat.open("alice", "open", "bob")
    chat.watch(1.5)
    chat.run("bob", "send", "alice", "Perfect. I am leaving the office now.")
    chat.watch(1.2)
    chat.type("Walking out of the Wi-Fi…")
    chat.watch(0.7)
    chat.run("bob", "read", "alice")
    chat.watch(0.8)
    chat.type("…and on LTE. Did anything get lost?")
    chat.watch(0.7)
    chat.run("bob", "read", "alice")
    chat.run("carla", "send", "#Boat trip", "@alice do you bring the kite?")
    chat.watch(0.8)
    chat.run("bob", "send", "alice", "Not a word.")
    chat.watch(1)
    for key in "\x07t":  # Ctrl-G goes to the mention, and t opens its thread
        chat.type(key, end="")
        chat.watch(1.8)
    chat.type("Yes, the **big** one")
    for key in "\x1b/":
        chat.watch(1.5)
        chat.type(key, end="")
    chat.watch(0.5)
    phone.terminate()
    phone.wait()


def main():
    programs, output = pathlib.Path(sys.argv[1]).absolute(), pathlib.Path(sys.argv[2])
    with tempfile.TemporaryDirectory() as folder:
        with ServerProcess.dev(programs / "rove-server", pathlib.Path(folder)) as server:
            chat = Chat(programs, folder, server.listening().address)
            play(chat)
        output.write_text(svg(chat.frames), encoding="utf-8")
    print(f"{output}: {len(chat.frames)} frames, {output.stat().st_size // 1000} kB")


main()
