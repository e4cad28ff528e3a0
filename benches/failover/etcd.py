"""Three servers of etcd with the default settings, through their JSON gateway."""

import asyncio
import base64
import json
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from typing import Any

from cluster import MESSAGE, Client, Cluster
from hosts import ADDRESSES, NODES

PORT, PEER_PORT = 2379, 2380
# The gateway takes bytes in Base64.
PUT = {"key": base64.b64encode(b"load").decode(), "value": base64.b64encode(b"." * MESSAGE).decode()}
# A server that lags by more entries is still catching up. Clients write so many in a second.
LAG = 20


async def call(node: int, path: str, request: object) -> Any:
    """Returns the answer to a request on a new connection, or `None` after an error of etcd."""
    body = json.dumps(request)
    reader, writer = await asyncio.open_connection(ADDRESSES[node], PORT)
    with closing(writer):
        writer.write(f"POST /v3/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head, _, answer = (await reader.read()).partition(b"\r\n\r\n")
    return json.loads(answer) if head.split()[1:2] == [b"200"] else None


class EtcdClient(Client):
    def __init__(self, node: int) -> None:
        super().__init__(1)
        self.home = node
        # etcd ends a request after 7 s, which limits their number.
        self.puts: set[asyncio.Task[None]] = set()

    def write(self, stream: int) -> None:
        put = asyncio.create_task(self._put())
        self.puts.add(put)
        put.add_done_callback(self.puts.discard)

    async def node(self) -> int | None:
        return self.home

    async def close(self) -> None:
        for put in self.puts:
            put.cancel()

    async def _put(self) -> None:
        with suppress(OSError):
            if await call(self.home, "kv/put", PUT):
                self.acknowledged[0].append(time.monotonic())


class Etcd(Cluster):
    def command(self, node: int) -> Sequence[object]:
        clients = f"http://{ADDRESSES[node]}:{PORT}"
        peers = [f"http://{address}:{PEER_PORT}" for address in ADDRESSES]
        flags = {
            "name": f"n{node}",
            "data-dir": self.directory / f"node-{node + 1}",
            "listen-client-urls": clients,
            "advertise-client-urls": clients,
            "listen-peer-urls": peers[node],
            "initial-advertise-peer-urls": peers[node],
            "initial-cluster": ",".join(f"n{other}={peers[other]}" for other in NODES),
            "logger": "zap",
            "log-level": "debug" if self.is_verbose else "info",
        }
        return ["etcd", *(f"--{name}={value}" for name, value in flags.items())]

    async def leader(self) -> int | None:
        self.check()
        states = await asyncio.gather(*(call(node, "maintenance/status", {}) for node in NODES))
        if not all(states) or len({(state.get("leader"), state.get("raftTerm")) for state in states}) > 1:
            return None
        indexes = [int(state.get("raftIndex", 0)) for state in states]
        members = [state["header"]["member_id"] for state in states]
        if max(indexes) - min(indexes) > LAG or states[0].get("leader") not in members:
            return None
        # A server can follow the leader while its own requests do not arrive there yet.
        if not all(await asyncio.gather(*(call(node, "kv/put", PUT) for node in NODES))):
            return None
        return members.index(states[0]["leader"])

    async def connect(self, node: int, leader: int, streams: int | None = None) -> Client:
        return EtcdClient(node)
