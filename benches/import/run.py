#!/usr/bin/env python3
"""Measures how the import of a Slack export grows with its size.

Generates an export and one with ten times the messages, and imports each into a new server. Exits
with status 1 if the CPU time or the command's memory is above its limit. Needs Linux.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/kit"))
from server_process import ServerProcess

MOST_RATIO = 11
MOST_MIB = 200
PEOPLE = 200
MESSAGES_A_DAY = 200
WORDS = ["ferry", "tide", "the", "harbour", "is", "late", "Grüße", "pump", "we", "north", "check", "at", "nine"]


@dataclass
class Cost:
    """CPU times in seconds, and peaks of resident memory in MiB."""

    command_s: float
    server_s: float
    wall_s: float
    command_mib: float
    server_mib: float


def day(dice: random.Random, start: int, count: int) -> Iterator[dict[str, object]]:
    """Yields messages as Slack writes them. A tenth each has a mention, a reaction or a root."""
    root = f"{start}.000100"
    for number in range(count):
        words = " ".join(dice.choices(WORDS, k=dice.randrange(3, 25)))
        elements: list[object] = [{"type": "text", "text": words, "style": {"bold": number % 20 == 7}}]
        message: dict[str, object] = {"type": "message", "ts": f"{start + 60 * number}.000100"}
        other = f"U{dice.randrange(PEOPLE)}"
        if number % 10 == 1:
            words += f"<@{other}>"
            elements.append({"type": "user", "user_id": other})
        elif number % 10 == 2:
            message["reactions"] = [{"name": "tada", "users": [other], "count": 1}]
        elif number % 10 == 3:
            message["thread_ts"] = root
        elif number % 30 == 0:
            root = str(message["ts"])
        blocks = [{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": elements}]}]
        yield message | {"user": f"U{dice.randrange(PEOPLE)}", "text": words, "blocks": blocks}


def generate(path: Path, messages: int, channels: int) -> None:
    dice = random.Random(1)
    users = [{"id": f"U{number}", "name": f"user{number}x"} for number in range(PEOPLE)]
    members = [user["id"] for user in users]
    listed = [{"id": f"C{number}", "name": f"room-{number}", "members": members} for number in range(channels)]
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as export:
        export.writestr("users.json", json.dumps(users))
        export.writestr("channels.json", json.dumps(listed))
        for number, done in enumerate(range(0, messages, MESSAGES_A_DAY)):
            start = 1_000_000_000 + 86_400 * (number // channels)
            name = f"room-{number % channels}/{time.strftime('%Y-%m-%d', time.gmtime(start))}.json"
            export.writestr(name, json.dumps(list(day(dice, start, min(MESSAGES_A_DAY, messages - done)))))


def usage(pid: int) -> tuple[float, float]:
    """Returns the CPU time and the peak of memory of a running process."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    peak_kib = Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), int(peak_kib) / 1024


def measure(program: Path, export: Path, messages: int, folder: Path) -> Cost:
    data = folder / "data"
    with ServerProcess.dev(program, folder) as server:
        server.listening()
        started, (before_s, _) = time.monotonic(), usage(server.process.pid)
        arguments = [str(program), "admin", "import", "slack", str(export), "--source", "bench", "--json"]
        with (folder / "summary").open("w") as out:
            command = subprocess.Popen(arguments, stdout=out, env=os.environ | {"ROVE_DATA_DIR": str(data)})
        _, command.returncode, used = os.wait4(command.pid, 0)
        if command.returncode or json.loads((folder / "summary").read_text())["messages"] != messages:
            sys.exit("the import has not added all messages")
        after_s, server_mib = usage(server.process.pid)
        command_s, wall_s = used.ru_utime + used.ru_stime, time.monotonic() - started
        return Cost(command_s, after_s - before_s, wall_s, used.ru_maxrss / 1024, server_mib)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="rove-server of a release build, or its folder")
    parser.add_argument("--messages", type=int, default=1_000_000, help="in the larger export")
    parser.add_argument("--channels", type=int, default=10)
    parser.add_argument("--unzip", action="store_true", help="import a folder instead of the ZIP")
    options = parser.parse_args()
    program = options.programs / "rove-server" if options.programs.is_dir() else options.programs
    costs, rows = [], ["| messages | CPU, command | CPU, server | time | memory, command | memory, server |"]
    rows.append("|---:" * 6 + "|")
    for messages in (options.messages // 10, options.messages):
        with tempfile.TemporaryDirectory() as name:
            export = Path(name) / "export.zip"
            generate(export, messages, options.channels)
            if options.unzip:
                with zipfile.ZipFile(export) as packed:
                    export = export.with_suffix("")
                    packed.extractall(export)
            cost = measure(program.resolve(), export, messages, Path(name))
        costs.append(cost)
        rows.append(
            f"| {messages:,} | {cost.command_s:.2f} s | {cost.server_s:.2f} s | {cost.wall_s:.1f} s "
            f"| {cost.command_mib:.0f} MiB | {cost.server_mib:.0f} MiB |"
        )
    small, large = costs
    ratio = (large.command_s + large.server_s) / (small.command_s + small.server_s)
    print(*rows, sep="\n")
    print(f"\nTen times the messages take {ratio:.1f} times the CPU. The limits are {MOST_RATIO} and {MOST_MIB} MiB.")
    sys.exit(ratio > MOST_RATIO or large.command_mib > MOST_MIB)


if __name__ == "__main__":
    main()
