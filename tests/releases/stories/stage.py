"""Runs the steps of a story with the programs of a pairing, and records their results."""

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from programs import Programs, raw_request, until

from .compare import Step
from .server import Server


@dataclass(frozen=True)
class Pairing:
    """Says which programs are new. `first` is the device `alice`, and `others` all the rest."""

    name: str
    server: bool = False
    first: bool = False
    others: bool = False
    upgrades: bool = False


REFERENCE = Pairing("all old")
OLD_CLIENTS = Pairing("old clients on the new server", server=True)
NEW_CLIENTS = Pairing("new clients on the old server", first=True, others=True)
OLD_AMONG_NEW = Pairing("an old device among new ones", server=True, others=True)
NEW_AMONG_OLD = Pairing("a new device among old ones", server=True, first=True)
UPGRADED = Pairing("all upgraded midway", upgrades=True)


def parse(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines() if line.startswith(("{", "["))]


class Stage:
    def __init__(self, old: Path, new: Path, pairing: Pairing, node: Server) -> None:
        self.old = old
        self.new = new
        self.pairing = pairing
        self.node = node
        self.folder = node.programs.folder
        self.steps: list[Step] = []

    def release_of(self, device: str) -> Path:
        is_new = self.pairing.first if device == "alice" else self.pairing.others
        return self.new if is_new else self.old

    def record(
        self, name: str, values: list[Any], code: int = 0, expected: tuple[int, ...] = (0,), error: str = ""
    ) -> Any:
        """Returns the last value. A step that fails by mistake in the reference would test nothing."""
        if self.pairing == REFERENCE and code not in expected:
            raise RuntimeError(f"`{name}` ended with {code}: {error}")
        self.steps.append(Step(name, code, values, time.time() * 1000, error.strip()))
        return values[-1] if values else None

    def command(
        self, name: str, run: Callable[[], "subprocess.CompletedProcess[str]"], shows: str, codes: tuple[int, ...]
    ) -> Any:
        done = run()
        if shows not in done.stdout:
            try:
                done = until(f"{shows} from `{name}`", lambda: again if shows in (again := run()).stdout else None)
            except TimeoutError as error:
                raise TimeoutError(f"{error}; it printed {done.stdout}{done.stderr}") from None
        values = parse(done.stdout)
        self.record(name, values, done.returncode, codes, done.stderr)
        return values[-1] if values else done.stdout.strip()

    def rove(
        self, device: str, line: str, *fill: Any, shows: str = "", codes: tuple[int, ...] = (0,), typed: str = ""
    ) -> Any:
        """Runs a command until it prints `shows`. Returns its last JSON value, or else its text.

        `fill` has the values for each `{}`. `codes` are the exit codes of the releases.
        """
        release = self.release_of(device)
        return self.command(
            f"{device}: rove {line}",
            lambda: self.node.client(release, device, line.format(*fill), check=False, typed=typed),
            shows,
            codes,
        )

    def operate(self, line: str, *fill: Any, shows: str = "", codes: tuple[int, ...] = (0,)) -> Any:
        return self.command(f"rove-server {line}", lambda: self.node.operate(line.format(*fill), False), shows, codes)

    def http(self, name: str, route: str, body: str | None, headers: dict[str, str], *codes: int) -> Any:
        method, path = route.split()
        response = raw_request(self.node.port, method, path, body, headers)
        return self.record(f"HTTP: {name}", parse(response.text), response.status, codes, response.text)

    @contextmanager
    def background(self, device: str, line: str) -> Iterator[Callable[[], list[Any]]]:
        """Runs a command until the block ends. Yields a function that returns its JSON so far."""
        programs = Programs(self.release_of(device), self.folder)
        with programs.background("background", "rove", "--profile", device, *line.split()):
            yield lambda: parse("\n".join(programs.lines("background")))

    @contextmanager
    def outage(self) -> Iterator[None]:
        self.node.stop()
        yield
        self.node.start(self.new if self.pairing.server else self.old)
        self.node.wait_for_cluster()

    def midway(self) -> None:
        """Marks the place of the upgrade. The server restarts in each pairing, so they stay alike."""
        with self.outage():
            self.upgrade()

    def upgrade(self) -> None:
        """Replaces all programs during an outage, if the pairing has an upgrade."""
        if self.pairing.upgrades:
            self.pairing = replace(self.pairing, server=True, first=True, others=True)

    def acquaint(self, *others: str) -> None:
        """Signs up alice and these people, who accept her request."""
        self.rove("alice", "sign-up alice --device-name Desk")
        for other in others:
            self.rove(other, f"sign-up {other}")
            self.rove("alice", f"send {other} Hello --json")
            self.rove(other, "requests --json", shows="Hello")
            self.rove(other, "accept alice")
