#!/usr/bin/env python3
"""Measures the start of a phone app without a network: run.py FOLDER_OF_THE_PROGRAMS [STORES].

A real client stores a few conversations of 100 messages. This script copies their rows until the
store has 1,000 conversations, and 10,000. Then new processes open each store in turns. Needs Linux.
The folder STORES keeps the stores for later runs of the same programs.
"""

import io
import json
import random
import sqlite3
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/kit"))
from server_process import ServerProcess

SIZES = (1_000, 10_000)
RUNS = 15
# Of twenty conversations, three have a few unread messages, and one has only unread ones.
UNREAD = [0] * 16 + [3] * 3 + [100]
NO_MENTIONS = bytes(2)
ID_BYTES = 16


def seed(programs: Path, folder: Path) -> Path:
    store = folder / "seed.db"
    kinds = [str(unread) for unread in sorted(set(UNREAD))]
    with ServerProcess.dev(programs / "rove-server", folder) as server:
        subprocess.run([programs / "rove-start", "seed", server.listening().address, store, *kinds], check=True)
    return store


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def take_varint(row: io.BytesIO) -> int:
    (byte,) = row.read(1)
    return byte if byte < 0x80 else byte & 0x7F | take_varint(row) << 7


class Conversation:
    """A row in the encoding of `storage/rows.rs` of the client core. It has no mentions."""

    def __init__(self, key: int, encoded: bytes) -> None:
        row = io.BytesIO(encoded[len(NO_MENTIONS) + ID_BYTES :])
        self.key = key
        # The partition, the kind and the role.
        self.before_title = b"".join(varint(take_varint(row)) for _ in range(3))
        self.title = row.read(take_varint(row)).decode()
        self.peer = take_varint(row)
        self.last_message_id = take_varint(row)
        self.rest = row.read()

    def copy(self, new_id: bytes, title: bytes, age: int) -> bytes:
        after_title = varint(self.peer) + varint(self.last_message_id - age) + self.rest
        return NO_MENTIONS + new_id + self.before_title + varint(len(title)) + title + after_title


def multiply(seed_store: Path, store: Path, conversations: int) -> None:
    dice = random.Random(1)
    with sqlite3.connect(seed_store) as source, sqlite3.connect(store) as copy:
        source.backup(copy)
        seeded = [Conversation(*row) for row in copy.execute("SELECT conversation, row FROM conversations")]
        rows = {int(row.title): row for row in seeded}
        for key in range(1_000, 1_000 + conversations):
            model = rows[UNREAD[key % len(UNREAD)]]
            new_id = dice.randbytes(ID_BYTES)
            row = model.copy(new_id, f"Group number {key}".encode(), dice.randrange(1 << 40))
            # The first start computes the rank.
            copy.execute("INSERT INTO conversations (conversation, id, row) VALUES (?, ?, ?)", (key, new_id, row))
            events = "INSERT INTO events SELECT ?, seq, refers_to, event FROM events WHERE conversation = ?"
            copy.execute(events, (key, model.key))
        copy.execute("DELETE FROM conversations WHERE conversation < 1000")
    copy.close()


def show(programs: Path, store: Path, conversations: int) -> tuple[float, float, float]:
    """Returns the milliseconds until the list and until all is loaded, and the highest memory in MB."""
    shown = json.loads(subprocess.check_output([programs / "rove-start", "show", store]))
    if (shown["conversations"], shown["unread"]) != (conversations, conversations * sum(UNREAD) // len(UNREAD)):
        sys.exit(f"the list is wrong: {shown}")
    return shown["list_ms"], shown.get("whole_ms", shown["list_ms"]), shown["peak_kb"] * 1_024 / 1e6


def main(programs: Path, kept: Path | None = None) -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = kept or Path(name)
        stores = {size: folder / f"{size}.db" for size in SIZES}
        if not (folder / "filled").exists():
            folder.mkdir(parents=True, exist_ok=True)
            seed_store = seed(programs, Path(name))
            for size, store in stores.items():
                print(f"writing {size:,} conversations", file=sys.stderr)
                multiply(seed_store, store, size)
                show(programs, store, size)
            (folder / "filled").touch()
        runs = [{size: show(programs, store, size) for size, store in stores.items()} for _ in range(RUNS)]
    medians = []
    for size in SIZES:
        times, whole, memory = zip(*(run[size] for run in runs), strict=True)
        medians.append(statistics.median(times))
        print(f"{size:>6,} conversations, {100 * size:>9,} messages: ", end="")
        print(f"list after {medians[-1]:.1f} ms (at most {max(times):.1f}), ", end="")
        print(f"all after {statistics.median(whole):.1f} ms, {max(memory):.1f} MB")
    print(f"ten times the store takes {medians[1] / medians[0]:.1f} times as long")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:3]))
