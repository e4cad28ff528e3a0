"""A client under examination."""

import asyncio
import contextlib
import os
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path

from ..address import Node
from ..errors import CheckError, SetupError, UnsupportedError
from ..relay import Rule
from ..runner import Trial
from ..server.subject import Server
from ..server.world import World
from .stage import Cast, Stage


class Client:
    def __init__(self, command: list[str], node: Node, patience: float) -> None:
        self.patience, self._command, self._server = patience, command, Server([node], patience)
        self._starts = asyncio.Semaphore(os.cpu_count() or 1)
        # The carrier of the other people.
        self._carrier = ""
        # The minor version that the client names in `Hello`.
        self._minor = 0

    async def prepare(self) -> str:
        """Tries the server and the adapter. Returns the carrier that the client prefers."""
        # A WebSocket takes less time in Python.
        self._carrier = (await self._server.prepare(["websocket", "quic"]))[0]
        try:
            async with self._stage(None) as stage:
                # The checks report violations, each with its requirement.
                stage.monitor.see = lambda step: None  # type: ignore[method-assign]
                await stage.start()
                hello = await stage.sends("Hello")
        except (CheckError, UnsupportedError) as error:
            raise SetupError(f"the adapter does not work: {error}") from None
        self._minor = min(hello.message.minor, self._server.minor)
        return hello.pipe.client.carrier if hello.pipe else ""

    async def probe(self) -> None:
        await self._server.probe()

    @contextlib.asynccontextmanager
    async def _stage(self, fault: Rule | None) -> AsyncIterator[Stage]:
        # The server is not under examination, and hashes the passwords of many checks at once.
        world = World(self._server.nodes, self._carrier, 3 * self.patience)
        with tempfile.TemporaryDirectory(prefix="rove-check-", ignore_cleanup_errors=True) as folder:
            try:
                peer, user = await world.people(2)
                cast = Cast(user, peer, await peer.open(await world.group(peer, user)))
                stage = Stage(self._command, world, cast, Path(folder), fault, self.patience)
                async with stage.exits:
                    stage.front, stage.starts = await stage.node(), self._starts
                    stage.exits.push_async_callback(stage.kill)
                    yield stage
            finally:
                world.close()

    @contextlib.asynccontextmanager
    async def scene(self, trial: Trial) -> AsyncIterator[Stage]:
        if trial.check.minor > self._minor:
            raise UnsupportedError(f"it needs minor version {trial.check.minor}, and sessions have {self._minor}")
        async with self._stage(trial.fault) as stage:
            stage.front.passes_records = trial.check.passes_records
            stage.front.nat.is_blocked = trial.check.carriers == ("websocket",)
            try:
                yield stage
                stage.verify()
            finally:
                trial.changes, trial.error = stage.tap.changes, stage.tap.fault_error
