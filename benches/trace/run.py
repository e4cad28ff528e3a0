#!/usr/bin/env python3
"""Traces one message from Alice to Bob: each packet, wake-up and sync, with its time and reason.

Needs root, perf and binutils. docs/internals/one-message.md explains the output.
"""

import argparse
import json
import shutil
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from packets import contents
from recording import Record, record

PEOPLE = ("Alice", "Bob")
# These frames also travel between nodes without clients, as QUIC's own frames do.
ROUTINE = {"RaftHeartbeat", "RaftHeartbeatResponse", "Digest", "Call"}
# The picture begins with the post, and includes the read receipt.
PICTURE_SECONDS = 0.5
# These bytes of a short header are in the connection id.
CONNECTION = slice(1, 8)


@dataclass
class Chain:
    """A wake-up by a timer, and all work of the threads that are woken from there."""

    is_routine: bool = True


@dataclass
class Step:
    time: float
    place: str
    thread: str
    kind: str
    text: str
    chain: Chain
    to: str = ""


@dataclass
class Thread:
    chain: Chain = field(default_factory=Chain)
    is_waiting: bool = False
    waker: tuple[Record, Chain] | None = None
    sync: Step | None = None


class Trace:
    def __init__(self, records: list[Record], pids: list[int]) -> None:
        self.nodes = {pid: f"node{number}" for number, pid in enumerate(pids, 1)}
        self.receivers = {one.packet()[CONNECTION]: self.place(one) for one in records if one.kind == "decrypt"}
        self.threads: dict[int, Thread] = {}
        self.steps: list[Step] = []
        for one in records:
            if one.pid in self.nodes or one.thread in PEOPLE:
                self.follow(one, self.threads.setdefault(one.tid, Thread()))

    def place(self, one: Record) -> str:
        return self.nodes.get(one.pid, one.thread)

    def add(self, one: Record, kind: str, text: str, to: str = "") -> Step:
        self.steps.append(Step(one.time, self.place(one), one.thread, kind, text, self.threads[one.tid].chain, to))
        return self.steps[-1]

    def follow(self, one: Record, thread: Thread) -> None:
        if one.kind == "sched_waking":
            self.threads.setdefault(one.number("pid"), Thread()).waker = (one, thread.chain)
        elif one.kind == "PERF_RECORD_SWITCH":
            if one.fields.strip() == "IN":
                if thread.is_waiting:
                    self.wake(one, thread)
                thread.waker = None
            thread.is_waiting = one.fields.strip() == "OUT"
        elif one.kind.startswith("sys_enter"):
            thread.sync, thread.chain.is_routine = self.add(one, "sync", ""), False
        elif one.kind.startswith("sys_exit") and thread.sync:
            thread.sync.text = f"{(one.time - thread.sync.time) * 1_000:.1f} ms"
            thread.sync = None
        elif one.kind == "encrypt" and (packet := one.packet())[0] < 0x80:
            to = self.receivers.get(packet[CONNECTION], "nobody")
            between_nodes = one.pid in self.nodes and to not in PEOPLE
            names = contents(one.payload(), between_nodes)
            thread.chain.is_routine &= between_nodes and all(name in ROUTINE or name.isupper() for name in names)
            self.add(one, "packet", ", ".join(names), to)

    def wake(self, one: Record, thread: Thread) -> None:
        if thread.sync:
            reason = "the disk"
        elif thread.waker:
            waker, thread.chain = thread.waker
            reason = waker.thread if self.place(waker) == self.place(one) else f"a packet of {self.place(waker)}"
        else:
            reason, thread.chain = "a timer or the kernel", Chain()
        self.add(one, "wake-up", f"by {reason}")


def print_list(steps: list[Step], zero: float) -> None:
    for step in steps:
        what = f"packet to {step.to}:" if step.to else step.kind
        print(f"{(step.time - zero) * 1_000:9.2f} ms  {step.place:6} {step.thread:16} {what} {step.text}")


def print_picture(steps: list[Step], zero: float) -> None:
    print("\n```mermaid\nsequenceDiagram")
    for place in sorted({step.place for step in steps}, key=lambda place: (place == "Bob", place == "node2", place)):
        print(f"    participant {place}")
    woken: Counter[str] = Counter()
    for step in steps:
        if step.kind == "wake-up":
            woken[step.place] += 1
            continue
        time, count = f"{(step.time - zero) * 1_000:.1f}", woken.pop(step.place, 0)
        text = f"{step.text} [{count}]" if count else step.text
        if step.to:
            print(f"    {step.place}{'-->>' if step.text.isupper() else '->>'}{step.to}: {time} {text}")
        else:
            thread = "" if step.place in PEOPLE else f"{step.thread.removeprefix('rove-')}: "
            print(f"    Note over {step.place}: {time} {thread}{step.kind} {text}")
    print("```")


def print_sums(steps: list[Step]) -> None:
    sums: Counter[tuple[str, bool]] = Counter()
    for step in steps:
        row = f"{step.kind}s of {'clients' if step.place in PEOPLE or step.to in PEOPLE else 'nodes'}"
        sums[row, step.chain.is_routine] += 1
        if step.text == "ACK":
            sums[f"{row}, with only an ACK", step.chain.is_routine] += 1
    print("\n| | listed | routine |\n|---|---:|---:|")
    for row in sorted({row for row, _ in sums}):
        print(f"| {row} | {sums[row, False]} | {sums[row, True]} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with rove-bench and rove-server")
    parser.add_argument("--nodes", type=int, choices=range(1, 8), default=3)
    parser.add_argument("--dir", help="the folder for data, which selects the disk")
    parser.add_argument("--routine", action="store_true", help="also list the routine work")
    parser.add_argument("--mermaid", action="store_true", help="also print a picture")
    args = parser.parse_args()
    programs = [(args.programs / name).resolve() for name in ("rove-bench", "rove-server")]
    for program in ["perf", "nm", "readelf", *programs]:
        if not shutil.which(program):
            sys.exit(f"the trace needs the program {program}")
    with tempfile.TemporaryDirectory(dir=args.dir) as folder:
        report = Path(folder, "report.json")
        options = [f"--server-binary={programs[1]}", f"--nodes={args.nodes}", f"--dir={folder}", f"--json={report}"]
        records = record(programs, [str(programs[0]), *options, "dialogue"], Path(folder, "perf.data"))
        figures = json.loads(report.read_text())["figures"]
    turn = figures["turns"][-1]
    steps = [step for step in Trace(records, figures["pids"]).steps if turn["typed"] <= step.time < turn["ended"]]
    if not any(step.to == "Bob" and "Event" in step.text for step in steps):
        print_list([step for step in steps if step.to and not step.chain.is_routine], turn["posted"])
        sys.exit(
            "no packet of QUIC carries the event to Bob. On a busy machine, he may use a WebSocket: repeat the trace. "
            "If that fails too, compare the probes in recording.py with quinn's PacketKey."
        )
    listed = [step for step in steps if args.routine or not step.chain.is_routine]
    listed.append(Step(turn["shown"], "Bob", "Bob", "shows", "the message", Chain()))
    listed.sort(key=lambda step: step.time)
    print_list(listed, turn["posted"])
    if args.mermaid:
        print_picture([step for step in listed if 0 <= step.time - turn["posted"] < PICTURE_SECONDS], turn["posted"])
    print_sums(steps)


if __name__ == "__main__":
    main()
