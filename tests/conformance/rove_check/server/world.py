"""What a check of a server gets: new accounts, and conversations between them."""

import asyncio
import functools
import os
import random
import string
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, TypeVar

from .. import http
from ..address import Node
from ..checks import Suite
from ..errors import CheckError, UnsupportedError, require
from .chat import Chat
from .person import Person, Wire, roles, succeeded

SUITE = Suite("server")
check = SUITE.check
T = TypeVar("T")
# The people of a check, as its failures call them.
NAMES = string.ascii_uppercase


def new_handle() -> str:
    return "check-" + "".join(random.SystemRandom().choices(string.ascii_lowercase, k=14))


class World(Wire):
    _count = 0
    # The API keys of different backends.
    backend_keys: Sequence[str] = ()

    @functools.cached_property
    def _first(self) -> int:
        """The node of the first person. If it were always the same, it would get most sign-ups."""
        return random.randrange(len(self.nodes))

    def next_seat(self) -> tuple[Node, str]:
        """Returns the node and the name of the next person. People take turns at the nodes."""
        node, name = self.nodes[(self._first + self._count) % len(self.nodes)], NAMES[self._count % len(NAMES)]
        self._count += 1
        return node, name

    async def person(self, connect: bool = True) -> Person:
        """Signs up."""
        node, name = self.next_seat()
        handle, password = new_handle(), os.urandom(12).hex()
        body, key = {"handle": handle, "password": password}, {"idempotency-key": os.urandom(8).hex()}
        answer = await self.send(http.request("POST", "/v1/sign-up", body, key), node, name)
        person = Person(self, node, name, handle, password, succeeded(answer, 201))
        if connect:
            await person.connect()
        return person

    async def people(self, count: int) -> list[Person]:
        """Returns strangers with sessions. The trace calls them A, B, C and so on."""
        found = await asyncio.gather(*(self.person() for _ in range(count)), return_exceptions=True)
        for result in found:
            if isinstance(result, BaseException):
                raise result
        return [person for person in found if isinstance(person, Person)]

    async def _accept(self, person: Person, conversation: bytes, info: Any) -> None:
        if person.account not in [member.account for member in info.members]:
            await person.call("AnswerRequest", conversation=conversation, answer="Accept")

    async def group(self, owner: Person, *members: Person, **options: bool) -> bytes:
        """Returns a group whose members have joined. `options` are those of `CreateGroupWith`."""
        method, listed = "CreateGroupWith" if options else "CreateGroup", roles(*((it, "Member") for it in members))
        info = await owner.call(method, nonce=os.urandom(16), title="check", members=listed, **options)
        for member in members:
            await self._accept(member, info.conversation, info)
        if members and len(self.nodes) > 1:
            for person in (owner, *members):
                await person.sync(info.conversation)
        return bytes(info.conversation)

    async def add(self, admin: Person, group: bytes, member: Person, role: str = "Member") -> int:
        """Makes an account a member, with its consent if needed. Returns the head."""
        await self._accept(member, group, await admin.change(group, (member, role)))
        await admin.sync(group)
        return await member.sync(group)

    async def direct(self, one: Person, other: Person) -> bytes:
        """Returns a direct conversation that both sides want."""
        conversation = bytes((await one.call("CreateDirect", peer=other.account)).conversation)
        # Without requests, nobody has asked the account.
        answer = await other.session.ask("AnswerRequest", conversation=conversation, answer="Accept")
        require(answer.code in ("None", "InvalidArgument"), f"accepting a direct conversation got {answer.code}")
        if len(self.nodes) > 1:
            await one.sync(conversation)
            await other.sync(conversation)
        return conversation

    async def request(self, asker: Person, asked: Person) -> bytes:
        """Returns a direct conversation that is not accepted. Skips a server without requests."""
        conversation = bytes((await asker.call("CreateDirect", peer=asked.account)).conversation)
        probe = await asker.call("CreateGroup", nonce=os.urandom(16), members=roles((asked, "Member")))
        if probe.member_count > 1:
            raise UnsupportedError("the server does not ask strangers for their consent")
        return conversation

    async def alone(self) -> tuple[Person, Chat]:
        """Returns a person, and its stream in a group without other members."""
        person = await self.person()
        return person, await person.open(await self.group(person))

    async def pair(self) -> tuple[Person, Person, Chat, Chat]:
        """Returns the owner and a member of a group, and their streams in it."""
        owner, member = await self.people(2)
        group = await self.group(owner, member)
        return owner, member, await owner.open(group), await member.open(group)

    async def eventually(self, attempt: Callable[[], Awaitable[T]]) -> T:
        """Repeats an attempt while it fails: a replica may lag, and some work takes seconds."""
        deadline = time.monotonic() + self.patience
        while True:
            try:
                return await attempt()
            except CheckError:
                if time.monotonic() > deadline or any(session.failure for session in self.sessions):
                    raise
            await asyncio.sleep(0.2)

    async def quiet(self) -> None:
        """Gives the server time to send a forbidden frame, where no later one can prove it."""
        await asyncio.sleep(self.patience / 10)
