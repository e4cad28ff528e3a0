"""Records unchanged programs with `perf`: their packets, wake-ups and syncs.

A probe copies each packet where quinn encrypts it. Another one, where quinn decrypts it, shows the
receiver. Only the started command and its children are recorded.
"""

import os
import platform
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

PROBES = Path("/sys/kernel/tracing/uprobe_events")
# The first 960 bytes of a packet. A probe has at most 128 values, and perf 6.1 cannot print arrays.
WORDS = " ".join(f"w{word}=+{8 * word}(%dx):x64" for word in range(120))
# The registers are those of the third to fifth argument.
ARGUMENTS = {
    "encrypt": f"length=%cx:u32 header=%r8:u32 {WORDS}",
    "decrypt": "w0=+0(%dx):x64",
}
TAG_BYTES = 16
LINE = re.compile(r" *(.+?) +(\d+)/(\d+) +([\d.]+): +(?:\w+:)?(\w+):? *(.*)")


class Record(NamedTuple):
    thread: str
    pid: int
    tid: int
    time: float
    kind: str
    fields: str

    def number(self, name: str) -> int:
        return int(re.findall(rf"\b{name}=(\d+)", self.fields)[0])

    def packet(self) -> bytes:
        return b"".join(int(word, 16).to_bytes(8, "little") for word in re.findall(r"0x\w+", self.fields))

    def payload(self) -> bytes:
        return self.packet()[self.number("header") : self.number("length") - TAG_BYTES]


def output(*command: str | Path) -> str:
    ended = subprocess.run(command, text=True, capture_output=True)
    if ended.returncode:
        sys.exit(f"{command[0]} has failed:\n{ended.stderr}")
    return ended.stdout


def offsets(program: Path) -> Iterator[tuple[str, int]]:
    """Yields the two functions of quinn, with their positions in the file."""
    found = re.findall(r"(?m)^(\w+) [tT] \S*quinn_proto\S*PacketKey\S*7(..crypt)", output("nm", program))
    if sorted(name for _, name in found) != sorted(ARGUMENTS):
        sys.exit(f"{program} lacks the symbols of quinn's PacketKey: use a build that is not stripped")
    offset, start = re.findall(r"LOAD +(\w+) (\w+) .* R E", output("readelf", "-lW", program))[0]
    for address, name in found:
        yield name, int(address, 16) - int(start, 16) + int(offset, 16)


def change_probes(line: str) -> None:
    # Python's own mode for appending seeks, which this file refuses.
    with open(os.open(PROBES, os.O_WRONLY | os.O_APPEND), "w") as probes:
        probes.write(line + "\n")


def record(programs: list[Path], command: list[str], file: Path) -> list[Record]:
    if platform.machine() != "x86_64" or not os.access(PROBES, os.W_OK):
        sys.exit(f"the trace needs Linux on x86-64, and root for {PROBES}")
    events = [f"syscalls:sys_{edge}_{call}" for edge in ("enter", "exit") for call in ("fsync", "fdatasync")]
    with ExitStack() as probes:
        for index, program in enumerate(programs):
            group = f"rove_{os.getpid()}_{index}"
            for name, offset in offsets(program):
                change_probes(f"p:{group}/{name} {program}:{offset:#x} {ARGUMENTS[name]}")
                probes.callback(change_probes, f"-:{group}/{name}")
                events.append(f"{group}:{name}")
        # Flag 8 marks a hardware interrupt. The thread that it interrupts is not the waker.
        wakings = ["-e", "sched:sched_waking", "--filter", "!(common_flags & 8)"]
        perf = ["perf", "record", "-qBN", "-m8M", "--clockid=monotonic", "--switch-events", f"--output={file}"]
        output(*perf, *wakings, "-e", ",".join(events), "--", *command)
    shown = ["--show-switch-events", "--show-lost-events", "--fields=comm,pid,tid,time,event,trace"]
    text = output("perf", "script", f"--input={file}", *shown)
    if "PERF_RECORD_LOST" in text:
        sys.exit("perf has lost events: repeat the trace on a quiet machine")
    lines = filter(None, map(LINE.match, text.splitlines()))
    return [Record(line[1], int(line[2]), int(line[3]), float(line[4]), line[5], line[6]) for line in lines]
