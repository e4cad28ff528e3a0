"""A server under examination."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Sequence

from ..address import Node
from ..errors import CheckError, SetupError, UnsupportedError
from ..relay import Relay
from ..runner import Trial
from .person import Person
from .world import World


class Server:
    def __init__(self, nodes: list[Node], patience: float, backend_keys: Sequence[str] = ()) -> None:
        self.nodes, self.patience, self.backend_keys = nodes, patience, backend_keys
        self.minor = 0
        # Why a carrier does not work.
        self.missing: dict[str, str] = {}
        self._probing, self._probed, self._gone = asyncio.Lock(), 0.0, ""
        self._working: list[str] = []
        self._person: Person | None = None

    async def prepare(self, carriers: list[str]) -> list[str]:
        """Signs up, and returns the carriers on which the server says `Welcome`.

        It takes at most three times `patience`: for the sign-up, a handshake, and `Welcome`.
        """
        world = World(self.nodes, carriers[0], self.patience)
        try:
            self._person = await world.person(connect=False)
        except (CheckError, ValueError) as error:
            advice = "; the checks need a test server with open sign-up" if "found HTTP 4" in str(error) else ""
            raise SetupError(f"cannot sign up at {self.nodes[0].authority}: {error}{advice}") from None
        failures = await asyncio.gather(*(self._greet(self.nodes[0], carrier) for carrier in carriers))
        self.missing = {carrier: why for carrier, why in zip(carriers, failures, strict=True) if why}
        self._working = [carrier for carrier in carriers if carrier not in self.missing]
        if not self._working:
            raise SetupError(
                "no session on any carrier:" + "".join(f"\n  {c}: {why}" for c, why in self.missing.items())
            )
        if len(self.nodes) > 1:
            await self.probe()
        return self._working

    async def _greet(self, node: Node, carrier: str) -> str:
        """Returns why a session does not begin, or nothing."""
        assert self._person is not None
        world = World([node], carrier, self.patience)
        try:
            session = await world.dial()
            session.stream("Control", self._person.hello())
            try:
                self.minor = (await session.control.next("Welcome")).minor
            except CheckError:
                # The sessions on the other carriers have the same device.
                if not (session.end and session.end.matches("Close", code="Replaced")):
                    raise
        except CheckError as error:
            return str(error)
        finally:
            world.close()
        return ""

    async def probe(self) -> None:
        asked = time.monotonic()
        async with self._probing:
            # One probe serves all checks that have failed before it.
            if self._probed < asked and not self._gone:
                self._probed = time.monotonic()
                for node in self.nodes:
                    if not self._gone and (why := await self._greet(node, self._working[0])):
                        self._gone = f"{node.authority} does not begin a session: {why}"
        if self._gone:
            raise SetupError(self._gone)

    @contextlib.asynccontextmanager
    async def scene(self, trial: Trial) -> AsyncIterator[World]:
        if trial.carrier in self.missing:
            raise UnsupportedError(f"no session on {trial.carrier}")
        if trial.check.minor > self.minor:
            raise UnsupportedError(f"it needs minor version {trial.check.minor}, and the server has {self.minor}")
        async with contextlib.AsyncExitStack() as stack:
            nodes, relay = self.nodes, None
            if trial.is_proof:
                relay = await stack.enter_async_context(Relay(nodes[0], trial.fault))
                relay.passes_records, nodes = trial.check.passes_records, [relay.node]
            world = World(nodes, trial.carrier, self.patience)
            world.backend_keys = self.backend_keys
            try:
                yield world
                for session in world.sessions:
                    if session.failure:
                        raise session.failure
            finally:
                world.close()
                if relay:
                    trial.changes, trial.error = relay.changes, relay.error
