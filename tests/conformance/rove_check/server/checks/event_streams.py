"""Section 7.8: notifications as server-sent events."""

import copy
import json
import re
from typing import Any

from ... import http
from ...errors import CheckError, equal, require
from ...faults import http_error, on
from ...message import Message
from ...relay import Rule
from ..api import OpenRequest
from ..person import Person, field, succeeded
from ..session import repeating
from ..world import World, check

# The streams that an account can have at a node.
STREAMS = 16


class EventStream:
    """Reads `/v1/notifications` as the HTML standard says."""

    def __init__(self, request: OpenRequest) -> None:
        self.person, self.connection = request.person, request.connection
        # Each has `event`, `id` and `data`.
        self.events: list[Message] = []
        self._buffer = b""

    async def _read(self) -> Message | None:
        fields: dict[str, str] = {}
        while True:
            # A CR at the end of the buffer may be half of a CRLF.
            while not (found := re.match(rb"([^\r\n]*)(\r\n|\n|\r(?=[^\n]))", self._buffer)):
                if not (chunk := await self.connection.chunk()):
                    return None
                self._buffer += chunk
                require(len(self._buffer) < 1 << 20, "a line of the event stream does not end")
            line, self._buffer = found[1].decode(errors="replace"), self._buffer[found.end() :]
            name, _, value = line.partition(":")
            if name in ("event", "id", "data"):
                fields[name] = (fields.get("data", "") + "\n" if name == "data" else "") + value.removeprefix(" ")
            elif not line and fields:
                data = json.loads(fields.get("data", "").strip() or "{}")
                self.events.append(Message("ServerEvent", event=fields.get("event"), id=fields.get("id"), data=data))
                self.person.wire.trace.add(self.person.name, False, "http", self.events[-1])
                return self.events[-1]

    async def next(self, name: str, **members: Any) -> Message:
        """Reads up to the next event with this name and these members."""
        what = f"the event `{name}` {members or ''}".strip()

        async def read() -> Message:
            while (event := await self._read()) is not None:
                if event.event == name and members.items() <= event.data.items():
                    return event
                require(event.event != "end", f"expected {what}, but the stream ends with {event.data}")
            raise CheckError(f"expected {what}, but the stream has ended")

        found: Message = await self.person.wire.within(read(), f"the wait for {what}")
        return found

    async def ends(self, reason: str) -> None:
        end = await self.next("end")
        equal("the reason of `end`", end.data.get("reason"), reason)
        require(isinstance(end.data.get("advice"), str), "`end` has no advice")
        equal("the event after `end`", await self.person.wire.within(self._read(), "the wait for the end"), None)

    def states(self) -> dict[bytes, Any]:
        """Returns the last state of each conversation so far."""
        return {bytes.fromhex(it.data["conversation"]): it.data for it in self.events if it.event == "conversation"}


async def _listen(w: World, person: Person, last_id: str | None = None) -> EventStream:
    """Returns a stream that is read up to its first `synced`."""
    asked = http.request("GET", "/v1/notifications", headers={} if last_id is None else {"last-event-id": last_id})

    async def attempt() -> tuple[Message, EventStream]:
        request = await OpenRequest.begin(person, asked)
        head, stream = await w.within(request.connection.head(asked), "GET /v1/notifications"), EventStream(request)
        # A node that lags may not know the token yet, or may end the stream with `behind`.
        if head.status in (200, 401):
            succeeded(head)
            await stream.next("synced")
        return head, stream

    head, stream = await w.eventually(attempt)
    succeeded(head)
    require(head.headers.get("content-type", "").startswith("text/event-stream"), "the type is not text/event-stream")
    return stream


def _replace(pattern: bytes, new: bytes) -> Rule:
    return on("HttpChunk", data=lambda it: re.search(pattern, it)).change(data=lambda it: re.sub(pattern, new, it.data))


@check("7.8-1", _replace(rb'"head":\d+', b'"head":1'))
async def a_resumed_stream_has_all_changes_since_its_id(w: World) -> None:
    a, b, _, chat = await w.pair()
    group = chat.conversation
    first = await _listen(w, a)
    first.connection.close()
    await chat.say()
    head = await chat.say()
    for person in (a, b):
        await person.entry(group, head=head)
    elsewhere = copy.copy(a)
    elsewhere.node = b.node
    for person in (a, elsewhere):
        stream = await _listen(w, person, first.events[-1].id)
        equal("the head in the resumed stream", stream.states().get(group, {}).get("head"), head)
    await stream.next("conversation", conversation=group.hex(), head=await chat.say())


@check("7.8-2", _replace(rb"event: ?conversation\n", b"event: conversation\nid: 1\n"))
async def only_synced_has_an_id(w: World) -> None:
    a, chat = await w.alone()
    last_id = None
    for _ in range(2):
        stream = await _listen(w, a, last_id)
        await stream.next("conversation", head=await chat.say())
        last_id = (await stream.next("synced")).id
        for event in stream.events:
            require(bool(event.id) if event.event == "synced" else event.id is None, f"the id is wrong in {event}")


@check("7.8-3", on("HttpRequest", headers=lambda it: "last-event-id" in it).bounce(http_error(400, "InvalidArgument")))
async def a_wrong_id_brings_all_conversations(w: World) -> None:
    a, b, chat, _ = await w.pair()
    groups = {chat.conversation, await w.group(a)}
    for group in groups:
        await a.entry(group)
    own, foreign = [(await _listen(w, person)).events[-1].id for person in (a, b)]
    for wrong in ("no id!", own[: len(own) // 2] + "*", foreign):
        equal("the conversations after a wrong id", set((await _listen(w, a, wrong)).states()), groups)


@check("7.8-4", _replace(rb'"revoked"', b'"going_away"'))
async def a_stream_ends_when_its_device_is_revoked(w: World) -> None:
    a = await w.person(connect=False)
    stream = await _listen(w, a)
    succeeded(await a.http("POST", "/v1/log-out"), 204)
    await stream.ends("revoked")


@check("7.8-6", on("Presence", items=bool).edit(lambda it: setattr(it.items[0], "status", "Online")), minor=2)
async def a_stream_is_no_session(w: World) -> None:
    a, b = await w.person(connect=False), await w.person()
    direct = (await b.call("CreateDirect", peer=a.account)).conversation

    # A post accepts the request, so that b may see the presence of a.
    async def accept() -> None:
        succeeded(await a.http("POST", f"/v1/conversations/{direct.hex()}/messages", {"text": "hello"}), 201)

    await w.eventually(accept)
    await b.sync(direct)
    await _listen(w, a)
    presence = await repeating(
        lambda: b.session.control.send(b.session.request("Watch", accounts=[a.account])),
        b.session.datagrams.next("Presence", items=bool),
    )
    equal("the presence of an account with only a stream", [it.status for it in presence.items], ["Offline"])
    await _listen(w, b)
    await b.session.alive()


def _named(person: Person) -> dict[str, Any]:
    return {"account": person.account, "handle": person.handle}


def _has(what: str, found: Any, members: dict[str, Any]) -> None:
    require(isinstance(found, dict), f"{what} is no object: {found!r}")
    equal(what, {name: found.get(name, "absent") for name in members}, members)


@check("7.8-7", _replace(rb'"kind":"Direct"', b'"kind":"direct"'), minor=2)
async def an_event_has_the_state_of_its_conversation(w: World) -> None:
    a, b, own, other = await w.pair()
    group, direct = own.conversation, await w.direct(a, b)
    await b.entry(direct)
    stream = await _listen(w, b)
    state = stream.states().get(direct)
    _has("a direct conversation", state, {"kind": "Direct", "title": "", "member": True})
    _has("`peer`", (state or {}).get("peer"), _named(a) | {"name": ""})
    await own.say()
    last = await own.echo("for you", mentions=[b.account])
    state = (await stream.next("conversation", conversation=group.hex(), head=last.seq)).data
    counts = {"unread": 2, "mentions": 1, "muted": False, "member": True, "time_ms": last.time_ms}
    _has("a group", state, {"kind": "Group", "title": "check", "peer": None} | counts)
    _has("`from`", state.get("from"), _named(a))
    await other.event(last.seq)
    other.mark(last.seq)
    await stream.next("conversation", conversation=group.hex(), read=last.seq, unread=0, mentions=0)
    muted = field("Preference", "Notify", Message("Notify", level="Muted"))
    await b.call("SetPreferences", conversation=group, preferences=[muted])
    await stream.next("conversation", conversation=group.hex(), muted=True)
    await a.change(group, (b, "None"))
    await stream.next("conversation", conversation=group.hex(), member=False)


@check("7.8-7", _replace(rb'"too_many_streams"', b'"busy"'))
async def a_stream_too_many_replaces_the_oldest(w: World) -> None:
    a = await w.person(connect=False)
    streams = [await _listen(w, a) for _ in range(STREAMS + 1)]
    await streams[0].ends("too_many_streams")
