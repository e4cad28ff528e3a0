"""Three nodes of Rove with the default settings, and clients on the real library."""

import asyncio
import itertools
import json
import re
from collections.abc import Sequence

from cluster import MESSAGE, PATIENCE, Client, Cluster, until
from device import BenchError, Device, Event, output_of, start
from hosts import ADDRESSES, NODES

PORT, CLUSTER_PORT = 7683, 7684
PASSWORD = "only for this benchmark"
PARTITIONS = 6
# The first three digits of a conversation's id are its shard. Each partition has an equal range.
SHARDS = 4096
# New groups for each try to find one in every partition.
GROUPS = 24


class RoveClient(Client):
    """A `rove-device` with a stream for each of its conversations. It moves to other nodes by itself."""

    def __init__(self, streams: int) -> None:
        super().__init__(streams)
        self.numbers = itertools.count()
        self.device: Device

    def handle(self, event: Event | None) -> None:
        if event and event["event"] == "acknowledged":
            self.acknowledged[int(event["text"].split()[0])].append(event["at"])
        elif event and event["event"] == "note":
            with self.device.process.log.open("a") as log:
                print(f"{event['at']:.3f} {event['text']}", file=log)

    def write(self, stream: int) -> None:
        self.device.check()
        self.device.send(do="post", conversation=stream, text=f"{stream} {next(self.numbers)} ".ljust(MESSAGE, "."))

    async def node(self) -> int | None:
        self.device.check()
        return ADDRESSES.index(self.device.session["node"].partition(":")[0]) if self.device.session else None

    async def close(self) -> None:
        await self.device.close()


class Rove(Cluster):
    def command(self, node: int) -> Sequence[object]:
        return [self.programs / "rove-server", "serve", "--config", self.directory / f"node-{node + 1}" / "rove.toml"]

    async def start(self) -> None:
        await self._configure()
        await super().start()
        self.pin = await asyncio.wait_for(self._read_pin(), PATIENCE)
        await until("the leaders", self.leaders)
        # The devices of a round log in as members of the same groups, so one pair needs them all.
        for attempt in itertools.count(1):
            members = [f"first{attempt}", f"second{attempt}"]
            command = [*self._device(0), "prepare", *members, GROUPS * attempt]
            ids = (await output_of(command, self.directory / "prepare.log")).split()
            self.groups = {1 + int(group[:3], 16) * PARTITIONS // SHARDS: group for group in ids}
            if len(self.groups) == PARTITIONS:
                self.accounts = itertools.cycle(members)
                return

    async def leaders(self) -> list[int] | None:
        """Returns the leader of each partition, the directory first. `None` unless all nodes are ready."""
        if await self._cluster("wait", "--timeout", 2) is None:
            return None
        status = await self._cluster("status", "--json")
        leaders = [partition["leader"] for partition in json.loads(status)["partitions"]] if status else [None]
        self.led_by = [leader - 1 for leader in leaders if leader]
        return self.led_by if len(self.led_by) == 1 + PARTITIONS else None

    async def leader(self) -> int | None:
        leaders = await self.leaders()
        return leaders[0] if leaders and leaders == self._layout(leaders[0]) else None

    async def settle(self, wanted: int) -> int:
        """Gives each node a third of the partitions, and `wanted` also the directory."""

        async def move() -> int | None:
            leaders = await self.leaders()
            for partition, (has, should) in enumerate(zip(leaders or [], self._layout(wanted), strict=False)):
                if has != should:
                    await self._cluster("transfer-leader", partition, should + 1)
            return wanted if leaders == self._layout(wanted) else None

        return await until("a healthy cluster", move)

    async def connect(self, node: int, leader: int, streams: int | None = None) -> Client:
        groups = [group for partition, group in sorted(self.groups.items()) if self.led_by[partition] == leader]
        return await self.open(node, groups[:streams])

    async def open(self, node: int, groups: Sequence[str]) -> RoveClient:
        """Logs a new device in at this node."""
        # With this cursor, the device reports no received messages.
        cursors = [f"{group}:{2**62}" for group in groups]
        command = [*self._device(node), "run", next(self.accounts), *cursors]
        client = RoveClient(len(groups))
        client.device = Device(await start(command, self.directory / f"client-at-{node + 1}.log"), client.handle)
        if (at := await until("a session", client.node)) != node:
            await client.close()
            raise BenchError(f"a client of node {node + 1} has connected to node {at + 1}")
        return client

    @staticmethod
    def _layout(directory: int) -> list[int]:
        return [directory, *(partition % len(NODES) for partition in range(PARTITIONS))]

    def _device(self, node: int) -> list[object]:
        address = f"rove://{ADDRESSES[node]}:{PORT}?pin={self.pin}"
        return [self.programs / "rove-device", "--server", address, "--password", PASSWORD]

    async def _cluster(self, *arguments: object) -> str | None:
        """Runs `rove-server cluster` at the first node. Returns `None` if the command fails."""
        self.check()
        program, _, *config = self.command(0)
        try:
            return await output_of([program, "cluster", *arguments, *config], self.directory / "commands.log")
        except BenchError:
            return None

    async def _read_pin(self) -> str:
        process = self.processes[0]
        while line := await process.output.readline():
            if pin := re.search(rb"^listening .* pin=(\S+)", line):
                return pin[1].decode()
        raise process.failure("has ended")

    async def _configure(self) -> None:
        program = self.programs / "rove-server"
        log = self.directory / "commands.log"
        authority = self.directory / "ca"
        hosts = [f"--host={address}" for address in ADDRESSES]
        await output_of([program, "init", "--dir", self.directory / "shared", *hosts], log)
        await output_of([program, "pki", "ca", "--cluster", "bench", "--out", authority], log)
        peers = (f'{{ node = {node + 1}, address = "{ADDRESSES[node]}:{CLUSTER_PORT}" }}' for node in NODES)
        listed = ", ".join(peers)
        for node in NODES:
            home = self.directory / f"node-{node + 1}"
            home.mkdir()
            await output_of([program, "pki", "node", "--ca", authority, "--node", node + 1, "--out", home], log)
            (home / "rove.toml").write_text(f"""
                node_id = {node + 1}
                listen_quic = "{ADDRESSES[node]}:{PORT}"
                listen_https = "{ADDRESSES[node]}:{PORT}"
                tls_cert = "../shared/cert.pem"
                tls_key = "../shared/key.pem"
                partitions = {PARTITIONS}
                log_level = "{"info,rove_server=debug" if self.is_verbose else "info"}"
                [accounts]
                consent = "open"
                sign_up = "open"
                rate_limits = false
                [cluster]
                name = "bench"
                listen = "{ADDRESSES[node]}:{CLUSTER_PORT}"
                ca = "ca.pem"
                certificate = "node-{node + 1}.pem"
                key = "node-{node + 1}.key"
                peers = [{listed}]
            """)
        await output_of([program, "cluster", "init", "--config", self.directory / "node-1/rove.toml"], log)
