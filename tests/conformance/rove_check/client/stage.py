"""What a check of a client gets: the client behind the relay, and a group with another person."""

import asyncio
import contextlib
import itertools
import os
import shutil
import time
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from ..carriers.link import lost
from ..checks import Suite
from ..errors import CheckError, UnsupportedError, equal, require
from ..faults import Selection
from ..message import Message
from ..relay import Passage, Rule
from ..server.chat import Chat
from ..server.person import Person
from ..server.world import World
from ..trace import Trace
from .adapter import Adapter
from .front import Front
from .monitor import Monitor
from .tap import MOST_STEPS, Hold, Step, Tap

SUITE = Suite("client")
check = SUITE.check
T = TypeVar("T")
# How often a check begins again because the client has changed its connection, as it may.
ATTEMPTS = 4


class DisturbedError(CheckError):
    """The client has left its connection. That is allowed, unless it happens each time."""


@dataclass
class Cast:
    """`user` is another device of the client's account. `peer` owns the group."""

    user: Person
    peer: Person
    chat: Chat


class Stage:
    front: Front

    def __init__(
        self, command: list[str], world: World, cast: Cast, folder: Path, fault: Rule | None, patience: float
    ) -> None:
        self.world, self.patience, self.trace = world, patience, Trace()
        self.user, self.peer, self.chat = cast.user, cast.peer, cast.chat
        self.conversation, self.store = cast.chat.conversation, folder / "store"
        self.tap, self.monitor, self.exits = Tap(fault, self._see), Monitor(), contextlib.AsyncExitStack()
        self.adapter: Adapter | None = None
        # The lines of the present run of the adapter.
        self.lines: list[Message] = []
        # Whether the adapter carries out one command at a time.
        self.is_serial = False
        # Limits how many adapters load their program at once.
        self.starts = asyncio.Semaphore()
        self._command, self._ids, self._changed = command, itertools.count(1), asyncio.Event()
        self._fronts: list[Front] = []
        self._commands: dict[int, str] = {}
        self._failure: CheckError | None = None

    # Waiting

    def _see(self, step: Step) -> None:
        who = f"client {step.pipe.number}" if step.pipe else "client  "
        if not step.message.matches("Stream", type=lambda it: isinstance(it, str)):
            self.trace.add(who, step.up, f"{step.stream} {'' if step.index is None else step.index}", step.message)
        try:
            require(self.tap.count < MOST_STEPS, f"the client floods the relay with {MOST_STEPS} frames")
            self.monitor.see(step)
        except CheckError as error:
            self._failure = self._failure or error
        self._changed.set()

    def _hear(self, line: Message) -> None:
        self.lines.append(line)
        self.trace.add("user    ", False, "adapter", line)
        self._changed.set()

    def _fail(self, why: str) -> None:
        self._failure = self._failure or CheckError(why + self._errors())
        self._changed.set()

    def _errors(self) -> str:
        errors = self.adapter.errors() if self.adapter else ""
        return f"; its standard error ends with: {errors}" if errors else ""

    def verify(self) -> None:
        """Raises the first violation of the client or the adapter."""
        if error := self._failure or self.tap.script_error:
            raise error

    async def within(self, seconds: float, found: Callable[[], T | None]) -> T | None:
        """Waits until `found` returns a true value. It is asked again after each frame and line."""
        deadline = time.monotonic() + seconds
        while True:
            self.verify()
            if (value := found()) or time.monotonic() >= deadline:
                return value
            self._changed.clear()
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._changed.wait(), deadline - time.monotonic())

    async def until(self, found: Callable[[], T | None], what: str, wait_s: float = 0) -> T:
        if value := await self.within(self.patience + wait_s, found):
            return value
        raise CheckError(f"expected {what} within {self.patience + wait_s:g} s{self._errors()}")

    async def quiet(self) -> None:
        """Gives the client time to do a forbidden thing, where no later frame can prove it."""
        await self.within(self.patience / 15, lambda: None)

    async def never(self, found: Callable[[], object], otherwise: str) -> None:
        """Like `quiet` for a longer time, which ends as soon as `found` reports the thing."""
        require(not await self.within(self.patience / 5, found), otherwise)

    async def undisturbed(self, attempt: Callable[[], Awaitable[T]]) -> T:
        for _ in range(ATTEMPTS - 1):
            with contextlib.suppress(DisturbedError):
                return await attempt()
        return await attempt()

    # The record

    @property
    def now(self) -> int:
        return self.tap.count

    def sent(self, structs: str, since: int = 0, /, **fields: Any) -> list[Step]:
        """Returns the matching messages of the client."""
        return [it for it in self.tap.steps if it.up and it.at >= since and it.message.matches(structs, **fields)]

    def got(self, structs: str, since: int = 0, /, **fields: Any) -> list[Step]:
        """Returns the matching messages to the client."""
        return [it for it in self.tap.steps if not it.up and it.at >= since and it.message.matches(structs, **fields)]

    async def sends(self, structs: str, since: int = 0, /, **fields: Any) -> Step:
        what = " ".join(
            [structs.replace("|", " or "), *(f"{k}={v!r:.40}" for k, v in fields.items() if not callable(v))]
        )
        return (await self.until(lambda: self.sent(structs, since, **fields), f"{what} from the client"))[0]

    async def gets(self, structs: str, since: int = 0, /, **fields: Any) -> Step:
        what = f"that the client gets {structs.replace('|', ' or ')}"
        return (await self.until(lambda: self.got(structs, since, **fields), what))[0]

    def opening(self, step: Step) -> Message:
        """Returns `Open` of a step's stream."""
        return next(it.message for it in self.sent("Open") if it.place == step.place)

    def number(self, post: Step) -> tuple[bytes, int]:
        """Returns the writer and the number of a post."""
        return self.opening(post).writer, post.message.post_no

    def is_alive(self, step: Step) -> bool:
        """Returns whether neither side has ended a step's stream or connection."""
        ends = (it for it in self.tap.steps if it.message.matches("End|Reset|Stop|Closed"))
        return bool(step.pipe and not step.pipe.client.has_ended) and all(it.place != step.place for it in ends)

    # The script

    def script(self, *rules: Rule) -> None:
        self.tap.script += rules

    @contextlib.contextmanager
    def during(self, rule: Rule) -> Iterator[None]:
        self.tap.script.insert(0, rule)
        yield
        self.tap.script.remove(rule)

    def hold(self, selection: Selection) -> Hold:
        self.tap.script.insert(0, hold := Hold(self.tap, selection))
        return hold

    def inject(self, where: Step, *messages: Message) -> None:
        """Sends messages to the client, on the stream of a step."""
        self.tap.to_client(where, messages)

    def end_stream(self, where: Passage, *messages: Message) -> list[Message]:
        """Ends a stream for the client after these messages. It can be the result of a rule."""
        assert isinstance(where, Step)
        self.tap.swallowed.add(where.place)
        is_reset = bool(messages) and messages[-1].struct == "Reset"
        self.inject(where, *messages, *([] if is_reset else [Message("End")]))
        self.tap.to_server(where, [Message("End")])
        return []

    def cut(self, end: Message | None = None) -> int:
        """Ends the client's connections, by default without a code. Returns `now`."""
        for hello in self.sent("Hello"):
            if hello.pipe and not hello.pipe.client.has_ended:
                self.inject(hello, end or lost("cut"))
        return self.now

    async def node(self) -> Front:
        """Returns a new address of the server."""
        front = await self.exits.enter_async_context(Front(self.world.nodes[0], self.tap))
        if self._fronts:
            front.log, front.memory = self._fronts[0].log, self._fronts[0].memory
        self._fronts.append(front)
        return front

    # The adapter

    def tell(self, kind: str, /, **members: Any) -> int:
        """Gives a command, by default about the group. Returns its id."""
        assert self.adapter
        if kind not in ("start", "direct", "create_group", "cancel", "presence", "network_changed"):
            members = {"conversation": self.conversation.hex(), **members}
        number = next(self._ids)
        self._commands[number] = kind
        self.trace.add("user    ", True, "adapter", Message(kind, id=number, **members))
        self.adapter.send({"type": kind, "id": number, **members})
        return number

    def answered(self, number: int) -> Message | None:
        answer = next((it for it in self.lines if it.matches("outcome|unsupported", id=number)), None)
        if answer and answer.struct == "unsupported":
            raise UnsupportedError(f"the adapter lacks the command `{self._commands[number]}`")
        return answer

    async def outcome(self, number: int, wait_s: float = 0) -> Message:
        what = f"the adapter's answer to `{self._commands[number]}`"
        return await self.until(lambda: self.answered(number), what, wait_s)

    async def success(self, number: int) -> Message:
        outcome = await self.outcome(number)
        equal(f"the code of `{self._commands[number]}`", outcome.as_dict().get("code"), None)
        return outcome

    async def do(self, kind: str, /, **members: Any) -> Message:
        return await self.success(self.tell(kind, **members))

    async def spawn(self) -> int:
        """Kills the adapter if it runs, and starts another one. Returns the id of `start`."""
        await self.kill()
        self.store.mkdir(exist_ok=True)
        async with self.starts:
            self._clear()
            self.adapter, self.lines, since = Adapter(self._hear, self._fail), [], self.now
            self.tap.run += 1
            await self.adapter.launch(self._command)
            account = {"handle": self.user.handle, "password": self.user.password}
            number = self.tell("start", address=self.front.node.url, store=str(self.store), **account)
            await self.within(self.patience / 5, lambda: self.lines or self.now > since)
        return number

    async def launch(self) -> Message:
        """Like `spawn`, but returns the outcome of `start`."""
        outcome = await self.outcome(await self.spawn(), self.patience)
        self.is_serial = outcome.as_dict().get("serial", False)
        return outcome

    async def start(self, opens: bool = True) -> int:
        """Starts the client with its store, and opens the group. Returns `now` of the start."""
        await self.kill()
        since = self.now
        equal("the code of `start`" + self._errors(), (await self.launch()).as_dict().get("code"), None)
        if opens:
            await self.do("open")
        return since

    async def stop(self) -> None:
        """Lets the adapter close the client."""
        if self.adapter:
            self.adapter.end_input()
            try:
                await asyncio.wait_for(self.adapter.gone.wait(), self.patience)
            except asyncio.TimeoutError:
                raise CheckError(f"the adapter has not exited {self.patience:g} s after its input ended") from None
        await self.kill()

    async def kill(self) -> None:
        if self.adapter:
            await self.adapter.close()
            self.adapter = None
            self._clear()

    def _clear(self) -> None:
        for front in self._fronts:
            front.clear()

    def back_up(self) -> Callable[[], None]:
        """Copies the store of a client that does not run. Returns a function that restores it."""
        copy = self.store.with_name(os.urandom(4).hex())
        # Sockets and pipes are locks, and no backup has them.
        special = [it.name for it in self.store.rglob("*") if not (it.is_file() or it.is_dir())]
        shutil.copytree(self.store, copy, ignore=lambda _folder, _names: special)

        def restore() -> None:
            shutil.rmtree(self.store)
            copy.rename(self.store)

        return restore

    # The conversation

    def post(self, text: str) -> int:
        return self.tell("post", text=text)

    async def posts(self, text: str) -> int:
        """Lets the user post a text, and returns its seq."""
        outcome = await self.success(self.post(text))
        require("seq" in outcome.as_dict(), "the outcome of `post` has no seq")
        return int(outcome.seq)

    def reported(self, seq: int) -> list[str]:
        """Returns the texts that this run of the adapter has reported for a seq of the group."""
        return [it.text for it in self.lines if it.matches("event", conversation=self.conversation.hex(), seq=seq)]

    async def reports(self, seq: int, text: str) -> None:
        await self.until(lambda: text in self.reported(seq), f"that the adapter reports {text!r:.40} at seq {seq}")

    async def hears(self, text: str = "") -> int:
        """Lets the peer post a text, and waits until the adapter reports it. Returns its seq."""
        text = text or f"message {self.chat.next_no}"
        seq = await self.chat.say(text)
        await self.reports(seq, text)
        return seq

    async def settled(self) -> Step:
        """Waits until the client follows the group on a stream. Returns `Opened` of this stream."""
        await self.hears()

        def streams() -> list[Step]:
            alive = [it for it in self.got("Opened") if self.is_alive(it)]
            return [it for it in alive if self.opening(it).conversation == self.conversation]

        return (await self.until(streams, "a stream for the open conversation"))[-1]

    async def begin(self) -> Step:
        await self.start()
        return await self.settled()

    async def events(self) -> list[Message]:
        """Returns the log of the group, as the server has it now."""
        head = (await self.chat.confirm()).head
        return list((await self.peer.log(self.conversation, head)).events.values())

    async def has_posted(self, *texts: str) -> None:
        """Fails unless these are all messages of the user in the log, in this order."""
        own = (it for it in await self.events() if it.author == self.user.account and it.kind == "Message")
        equal("the user's messages in the log", [it.body.decode(errors="replace") for it in own], list(texts))
