"""Nodes that keep their address and their data when their program is replaced."""

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ports import HOST, free_port
from programs import PASSWORD, PATIENCE, Node, Programs

PARTITIONS = 2


class Server(Node):
    def __init__(self, programs: Programs, number: int, peers: dict[int, int]) -> None:
        self.webhook_port = free_port()
        super().__init__(programs, number, peers, self.webhook_port)
        self.number = number
        self.cleanup = ExitStack()
        self.configure(f'{HOST}:0"', f'{HOST}:{free_port()}"')
        self.configure("partitions = 1", f"partitions = {PARTITIONS}")
        # The releases have other defaults for these.
        self.configure("[accounts]", "key_reset_needs_proof = false\n[accounts]")
        self.configure("[push]", '[push]\nweb = { contact = "mailto:admin@chat.example" }')
        self.configure("enabled = true", 'enabled = true, ca_file = "../cert.pem"')

    def configure(self, old: str, new: str) -> None:
        file = self.programs.folder / self.config
        file.write_text(file.read_text().replace(old, new))

    def start(self, release: Path) -> None:
        self.programs = Programs(release, self.programs.folder)
        self.cleanup.enter_context(self.running())

    def stop(self) -> None:
        self.process.terminate()
        if code := self.process.wait(PATIENCE):
            raise RuntimeError(f"{self.name} ended with {code} after SIGTERM")

    def operate(self, line: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
        return self.programs.run("rove-server", *shlex.split(line), "--config", self.config, check=check)

    def wait_for_cluster(self) -> None:
        """Waits for all nodes, and for the newest apply version that they share."""
        self.wait_until_ready()
        self.operate("cluster wait")

    def client(
        self, release: Path, device: str, line: str, check: bool = True, typed: str = ""
    ) -> "subprocess.CompletedProcess[str]":
        variables = {"ROVE_PROFILE": device, "ROVE_SERVER": self.address, "ROVE_PASSWORD": PASSWORD}
        programs = Programs(release, self.programs.folder)
        return programs.run("rove", *shlex.split(line), check=check, typed=typed, **variables)


@contextmanager
def cluster(release: Path, folder: Path, size: int) -> Iterator[list[Server]]:
    programs = Programs(release, folder)
    programs.run("rove-server", "init", "--host", HOST)
    programs.run("rove-server", "pki", "ca", "--cluster", "test", "--out", "ca")
    peers = {number: free_port() for number in range(1, size + 1)}
    nodes = [Server(programs, number, peers) for number in peers]
    # An older release lacks the command, and founds its cluster by itself.
    nodes[0].operate("cluster init", check=False)
    with ExitStack() as running:
        for node in nodes:
            running.enter_context(node.cleanup)
            node.start(release)
        for node in nodes:
            node.wait_for_cluster()
        yield nodes
