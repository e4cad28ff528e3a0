"""Three servers of NATS with the default settings, and one stream in files with three replicas."""

import asyncio
import json
import time
from collections.abc import Sequence
from contextlib import closing
from typing import Any

from cluster import MESSAGE, Client, Cluster, until
from device import BenchError
from hosts import ADDRESSES, NODES

PORT, ROUTE_PORT = 4222, 6222
STREAM = {"name": "load", "subjects": ["load"], "storage": "file", "num_replicas": 3}
# Time limit for an answer. A server without a leader drops requests.
ANSWER_SECONDS = 1


class Connection:
    """A connection whose requests share one subject for their answers."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        self.writer = writer
        self.inbox = f"_INBOX.{time.monotonic_ns()}"
        writer.write(f'CONNECT {{"verbose":false}}\r\nSUB {self.inbox} 1\r\n'.encode())

    def request(self, subject: str, body: str) -> None:
        self.writer.write(f"PUB {subject} {self.inbox} {len(body)}\r\n{body}\r\n".encode())

    async def answer(self) -> Any:
        """Returns the next answer, or `None` if it is an error."""
        while line := await self.reader.readline():
            if line.startswith(b"PING"):
                self.writer.write(b"PONG\r\n")
            elif line.startswith(b"MSG "):
                answer = json.loads(await self.reader.readexactly(int(line.split()[-1])))
                return None if "error" in answer else answer
        raise ConnectionError("NATS has closed the connection")

    def close(self) -> None:
        self.writer.close()


async def connection(node: int) -> Connection:
    return Connection(*await asyncio.open_connection(ADDRESSES[node], PORT))


async def call(node: int, subject: str, body: str = "") -> Any:
    with closing(await connection(node)) as opened:
        opened.request(subject, body)
        return await asyncio.wait_for(opened.answer(), ANSWER_SECONDS)


class JetStreamClient(Client):
    def __init__(self, node: int, opened: Connection) -> None:
        super().__init__(1)
        self.home = node
        self.connection = opened
        self.reading = asyncio.create_task(self._read())

    def write(self, stream: int) -> None:
        if self.reading.done():
            raise BenchError(f"the client has ended: {self.reading.exception()}")
        self.connection.request("load", "." * MESSAGE)

    async def node(self) -> int | None:
        return self.home

    async def close(self) -> None:
        self.reading.cancel()
        self.connection.close()

    async def _read(self) -> None:
        while True:
            if await self.connection.answer():
                self.acknowledged[0].append(time.monotonic())


class JetStream(Cluster):
    def command(self, node: int) -> Sequence[object]:
        flags = {
            "name": f"n{node}",
            "addr": ADDRESSES[node],
            "port": PORT,
            "store_dir": self.directory / f"node-{node + 1}",
            "cluster_name": "bench",
            "cluster": f"nats://{ADDRESSES[node]}:{ROUTE_PORT}",
            "routes": ",".join(f"nats://{ADDRESSES[other]}:{ROUTE_PORT}" for other in NODES if other != node),
        }
        verbosity = ["--debug"] if self.is_verbose else []
        return ["nats-server", "--jetstream", *verbosity, *(f"--{name}={value}" for name, value in flags.items())]

    async def start(self) -> None:
        await super().start()
        await until("the stream", lambda: call(0, "$JS.API.STREAM.CREATE.load", json.dumps(STREAM)))

    async def leader(self) -> int | None:
        self.check()
        # A write at each server shows that all routes work again.
        for node in NODES:
            if not await call(node, "load", "."):
                return None
        group = (await call(0, "$JS.API.STREAM.INFO.load") or {}).get("cluster", {})
        current = [each for each in group.get("replicas", []) if each["current"] and not each.get("offline")]
        return int(group["leader"][1:]) if group.get("leader") and len(current) == len(NODES) - 1 else None

    async def connect(self, node: int, leader: int, streams: int | None = None) -> Client:
        return JetStreamClient(node, await connection(node))
