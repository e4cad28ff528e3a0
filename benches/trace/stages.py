#!/usr/bin/env python3
"""Divides a delivery through three nodes into its stages, and prints their medians and the floor.

Needs root, perf and binutils. The probes add to each stage, and to the floor.
"""

import argparse
import json
import sys
import tempfile
from collections.abc import Iterator
from itertools import pairwise
from math import inf
from pathlib import Path
from statistics import median
from typing import NamedTuple

from packets import contents
from recording import Record, record

# Posts must not overlap. Twelve writers mix the places of author, leader and listener.
LOAD = ["--nodes=3", "over-floor", "--rate=100", "--writers=12", "--seconds=3", "--warm-up=1"]
STAGES = [
    "the author's node reads the post, and the leader sends the entry",
    "a follower receives the entry, and writes it",
    "the follower syncs",
    "the follower sends its acknowledgement",
    "the leader commits",
    "the state writer of the listener's node wakes",
    "that node applies the entry, and sends the event",
]


class Step(NamedTuple):
    time: float
    pid: int
    names: list[str]


def steps(records: list[Record]) -> Iterator[Step]:
    for one in records:
        if one.kind == "encrypt" and one.packet()[0] < 0x80:
            yield Step(one.time, one.pid, contents(one.payload(), one.thread == "rove-replicas"))
        elif one.thread == "rove-log-writer" and one.kind.startswith("sys_"):
            yield Step(one.time, one.pid, ["sync" if "enter" in one.kind else "synced"])
        elif one.thread.startswith("rove-state") and one.fields.strip() == "IN":
            yield Step(one.time, one.pid, ["apply"])


def borders(post: list[Step]) -> list[float]:
    """Returns the times between the stages. Raises StopIteration if the post lacks a step."""

    def first(name: str, pid: int) -> float:
        return next(step.time for step in post if name in step.names and step.pid == pid)

    append = next(step for step in post if "Append" in step.names)
    synced = {step.pid: step.time for step in reversed(post) if "synced" in step.names}
    answer = next(step for step in post if "AppendResponse" in step.names and step.time > synced.get(step.pid, inf))
    author = next(step.pid for step in post if "Posted" in step.names)
    event = next(step for step in post if "Event" in step.names and step.pid != author)
    sync = [first("sync", answer.pid), first("synced", answer.pid)]
    commit = min(first("commit index", append.pid), first("apply", append.pid))
    return [post[0].time, append.time, *sync, answer.time, commit, first("apply", event.pid), event.time]


def deliveries(every: list[Step]) -> Iterator[list[float]]:
    """Yields the durations of the stages, for each post that was delivered before the next one."""
    for start, end in pairwise(index for index, step in enumerate(every) if "Post" in step.names):
        try:
            times = borders(every[start:end])
        except StopIteration:
            continue
        if times == sorted(times):
            yield [later - earlier for earlier, later in pairwise(times)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with rove-bench and rove-server")
    parser.add_argument("--dir", help="the folder for data, which selects the disk")
    args = parser.parse_args()
    bench, server = ((args.programs / name).resolve() for name in ("rove-bench", "rove-server"))
    with tempfile.TemporaryDirectory(dir=args.dir) as folder:
        report = Path(folder, "report.json")
        command = [str(bench), f"--server-binary={server}", f"--dir={folder}", f"--json={report}", *LOAD]
        found = list(deliveries(list(steps(record([bench, server], command, Path(folder, "perf.data"))))))
        floor = json.loads(report.read_text())["figures"]["floor_ms"]
    if not found:
        sys.exit("no post was delivered before the next one: repeat the trace on a quiet machine")
    print(f"| stage | p50 of {len(found)} posts, ms |\n|---|---:|")
    for stage, times in zip(STAGES, zip(*found, strict=True), strict=True):
        print(f"| {stage} | {median(times) * 1_000:.2f} |")
    print(f"| from the post's packet to the event's | {median(map(sum, found)) * 1_000:.2f} |")
    print(f"| the floor | {floor:.2f} |")


if __name__ == "__main__":
    main()
