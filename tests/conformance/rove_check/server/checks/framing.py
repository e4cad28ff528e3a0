"""Sections 2 and 5: values, frames, extensions, and what an error ends."""

import os
from typing import Any

from ...codec import encode, encode_frame, sized, varint
from ...errors import CheckError, equal, require
from ...faults import close, on, recode
from ...message import Message
from ...schema import FRAMES, GREASE, LIMITS, METHODS, STREAMED, STREAMS, minor_of, refused_vectors
from ..chat import text
from ..person import Person
from ..violations import violate, violate_first
from ..world import World, check

END = Message("End")
# Numbers that no version of the registry is likely to assign.
EVEN, ODD = 0x7000, 0x7001
BACKGROUND = encode("Suspend", "Background")
# The method of each body.
BODIES = {method["body"]: name for name, method in METHODS.items()}
# Each vector costs a session, and a check has a time limit.
VECTORS_AT_ONCE = 12


def frame(name: str, body: bytes) -> bytes:
    return sized(varint(FRAMES[name]) + body)


def extensions(*ids: int) -> bytes:
    return b"".join(varint(it) + b"\0" for it in ids)


@check("2.1-1", recode("NotCanonical", "Malformed"), on_each=True)
async def a_padded_varint_is_not_canonical(w: World) -> None:
    a = await w.person(connect=False)
    await violate(a, "NotCanonical", "control", frame("Suspend", b"\x82\x00"))
    await violate(a, "NotCanonical", "control", b"\x82\x00\x06\x02")


@check("2.1-2", recode("Malformed"))
async def a_number_or_a_boolean_beyond_its_type_is_malformed(w: World) -> None:
    a = await w.person(connect=False)
    await violate(a, "Malformed", "control", frame("Suspend", varint(1 << 32)))
    await violate(a, "Malformed", "control", frame("Request", b"\xff" * 10 + b"\x01\x06\x00"))
    await violate(a, "Malformed", "datagram", frame("Typing", os.urandom(16) + b"\x00\x02"))


@check("2.1-3", recode("Malformed", "FrameTooLarge"))
async def a_length_beyond_the_frame_is_malformed(w: World) -> None:
    await violate(
        await w.person(connect=False), "Malformed", "control", frame("Request", b"\x01\x06" + varint(1 << 40))
    )


@check("2.1-4", recode("Malformed"))
async def a_string_must_be_utf_8(w: World) -> None:
    a = await w.person(connect=False)
    for invalid in (b"\xff", b"\xc0\x80", b"\xed\xa0\x80"):
        await violate_first(a, "Malformed", a.hello(client=invalid))


@check("2.1-5", on("Posted").change(seq=lambda it: it.message_id, message_id=lambda it: it.seq))
async def fields_are_in_the_order_of_their_tables(w: World) -> None:
    a, b, chat, _ = await w.pair()
    post = text("order", refers_to=1, mentions=[b.account])
    posted = await chat.post(post)
    equal("Posted.seq", posted.seq, (await chat.confirm()).head)
    event = await chat.event(posted.seq)
    expected = {"message_id": posted.message_id, "time_ms": posted.time_ms, "kind": "Message", "author": a.account}
    expected |= {"device": a.device, "writer": chat.writer, "post_no": 1, "refers_to": 1, "content_type": "Text"}
    expected |= {"crypto_epoch": 0, "mentions": [Message("AccountRef", account=b.account)], "body": b"order"}
    for name, value in expected.items():
        equal(f"Event.{name}", event.as_dict()[name], value)


@check("2.2-1", recode("Malformed", "LimitExceeded"))
async def a_list_has_at_most_1024_items(w: World) -> None:
    cursors = [{"partition": it, "message_id": 1} for it in range(LIMITS["LIST_ITEMS"] + 1)]
    await violate(await w.person(connect=False), "Malformed", "inbox", Message("InboxOpen", cursors=cursors))


@check("2.2-2", recode("Malformed"))
async def an_item_that_is_longer_than_its_length_is_malformed(w: World) -> None:
    await violate(await w.person(connect=False), "Malformed", "inbox", frame("InboxOpen", b"\x01\x01\x01\x02\x00"))


@check("2.3-1", recode("FrameTooLarge", "Malformed"), on_each=True)
async def a_frame_above_the_limit_is_rejected_by_its_length(w: World) -> None:
    a = await w.person()
    limit = a.session.welcome.limits.frame
    a.session.control.send(Message("Unknown", type=GREASE, body=bytes(limit - 1)))
    await a.session.alive()
    await violate(a, "FrameTooLarge", "control", varint(limit + 1))
    await violate_first(a, "FrameTooLarge", varint(LIMITS["FRAME_BEFORE_WELCOME"] + 1))


@check("2.3-2", recode("Malformed", "None"), on_each=True)
async def an_end_inside_a_type_or_a_frame_is_malformed(w: World) -> None:
    a = await w.person(connect=False)
    await violate(a, "Malformed", "control", b"\x01\x86")
    await violate(a, "Malformed", "inbox", b"\x03\x10", END)


@check("2.3-3", recode("Timeout"), waits_s=60)
async def an_incomplete_frame_times_out(w: World) -> None:
    a = await w.person()
    a.session.stream("Inbox", b"\x05\x10")
    # The server may renew the time twice.
    await a.session.closed("Timeout", wait_s=3 * LIMITS["FRAME_DEADLINE_MS"] / 1000)


@check("2.4-1", on("Unknown", type=EVEN).up().change(type=ODD), on_each=True)
async def an_unknown_even_frame_is_skipped_on_every_stream(w: World) -> None:
    unknown = Message("Unknown", type=EVEN, body=b"\xff" * 9)
    a = await w.person(connect=False)
    a.session = await a.dial()
    await a.session.stream("Control", unknown, a.hello(), unknown).next("Welcome")
    chat = await a.open(await w.group(a))
    chat.stream.send(unknown)
    await chat.say()
    await a.session.stream("Inbox", unknown, Message("InboxOpen")).next("InboxSynced")
    fetch = Message("Fetch", conversation=chat.conversation, anchor="Seq", limit=1)
    await a.session.stream("Fetch", unknown, fetch).next("Page")
    a.session.datagrams.send(unknown)
    await a.session.heartbeat()


@check("2.4-2", recode("UnknownFrame", "FrameUnexpected"))
async def an_unknown_odd_frame_closes_the_connection(w: World) -> None:
    a = await w.person(connect=False)
    for stream in ("control", "inbox", "conversation", "fetch", "datagram"):
        await violate(a, "UnknownFrame", stream, Message("Unknown", type=ODD, body=b""))


@check("2.4-3", recode("FrameUnexpected", "UnknownFrame"))
async def a_frame_of_another_stream_or_direction_is_unexpected(w: World) -> None:
    a = await w.person()
    a.session.control.send(Message("Signal", data_type="a", json="1"), *map(Message, STREAMED))
    await a.session.alive()
    await violate(a, "FrameUnexpected", "control", Message("Mark"))
    await violate(a, "FrameUnexpected", "control", Message("Response", id=1))
    await violate(a, "FrameUnexpected", "datagram", Message("Suspend", state="Background"))


@check("2.5-1", recode("Malformed"))
async def the_ids_of_extensions_ascend(w: World) -> None:
    a = await w.person(connect=False)
    await violate(a, "Malformed", "control", frame("Suspend", BACKGROUND + extensions(4, 2)))
    await violate(a, "Malformed", "control", frame("Suspend", BACKGROUND + extensions(2, 2)))


@check("2.5-2", recode("Malformed", "LimitExceeded"))
async def a_struct_has_at_most_16_extensions(w: World) -> None:
    a, ids = await w.person(), range(EVEN, EVEN + 2 * LIMITS["EXTENSIONS"], 2)
    a.session.control.send(frame("Suspend", BACKGROUND + extensions(*ids)))
    await a.session.alive()
    await violate(a, "Malformed", "control", frame("Suspend", BACKGROUND + extensions(2, *ids)))


@check("2.5-3", on("Request").having(EVEN).change(ext={ODD: b""}))
async def an_unknown_even_extension_is_ignored(w: World) -> None:
    a, extra = await w.person(connect=False), {EVEN: b"\xff\xff"}
    await a.connect(ext=extra)
    item = Message("AccountRef", extra, account=a.account)
    a.session.control.send(a.session.request("GetAccounts", ext=extra, accounts=[item]).but(ext=extra))
    response = await a.session.control.next("Response")
    require(response.code == "None" and len(response.body.accounts) == 1, f"the request got {response}")


@check("2.5-4", recode("CriticalExtension", "Malformed"))
async def an_unknown_odd_extension_is_rejected(w: World) -> None:
    a, extra = await w.person(), {ODD: b""}
    group = await w.group(a)
    await a.refused("CriticalExtension", "GetAccounts", ext=extra)
    await violate(a, "CriticalExtension", "control", Message("Suspend", extra, state="Background"))
    post = text("x", post_no=1, mentions=[Message("AccountRef", extra, account=a.account)])
    await violate(a, "CriticalExtension", "conversation", post, group=group)


@check("2.5-5", on("Event").having(EVEN).change(ext={}))
async def the_extensions_of_a_post_reach_its_event(w: World) -> None:
    a, chat = await w.alone()
    extra = {"Tag": os.urandom(16), "Forwarded": b"", EVEN: b"\x00\xff"}
    mentions = [Message("AccountRef", {EVEN: b"item"}, account=a.account)]
    event = await chat.echo("extended", ext=extra, mentions=mentions)
    equal("the extensions of the event", {k: v for k, v in event.ext.items() if k != "Expires"}, extra)
    equal("the mentions of the event", event.mentions, mentions)
    await chat.refused("CriticalExtension", text("critical", ext={ODD: b""}))


@check("2.6-1", on("Unknown", type=GREASE + 64).up().bounce(close("UnknownFrame")))
async def grease_is_like_any_unknown_number(w: World) -> None:
    a = await w.person()
    for number in (GREASE, GREASE + 64, GREASE + 64 * 1000):
        a.session.control.send(Message("Unknown", type=number, body=os.urandom(20)))
        await a.call("GetAccounts", ext={number: os.urandom(3)})
        equal("the code of a grease method", (await a.session.ask(number)).code, "Unsupported")
        equal("the code for a grease stream", (await a.session.stream(number).next("Reset")).code, "UnknownStreamType")


@check("2.7-1", recode("Malformed"), on_each=True)
async def a_datagram_that_ends_inside_a_frame_is_malformed(w: World) -> None:
    whole = encode_frame(Message("Heartbeat", number=1))
    await violate(await w.person(connect=False), "Malformed", "datagram", whole + whole[:-1])


@check("5.0-1", on("Reset", code=EVEN).up().bounce(close("Malformed")), on_each=True)
async def an_unknown_code_ends_only_its_stream(w: World) -> None:
    a, chat = await w.alone()
    chat.stream.send(Message("Reset", code=EVEN))
    chat.stream.send(Message("Stop", code=EVEN))
    await (await a.open(chat.conversation)).say()


@check("5.1-1", on("Closed", code="NotFound").add(close("NotFound")), on_each=True)
async def a_failed_request_post_or_stream_leaves_the_session(w: World) -> None:
    a, chat = await w.alone()
    await a.refused("NotFound", "GetConversation", conversation=os.urandom(16))
    equal("the code for an empty body", (await a.session.ask("CreateDirect", b"")).code, "Malformed")
    await chat.refused("InvalidArgument", text("x", refers_to=99))
    await a.begin(os.urandom(16)).stream.closed("NotFound")
    await chat.say()


async def _send_vector(a: Person, group: bytes, vector: dict[str, Any]) -> None:
    data, stream, code = bytes.fromhex(vector["hex"]), vector["stream"], vector["error"]
    if stream == "datagram":
        await violate(a, code, stream, data)
    elif stream != "body":
        await violate(a, code, stream, data, END, group=group if stream == "conversation" else b"")
    elif METHODS[BODIES[vector["body"]]]["minor"] <= a.session.welcome.minor:
        equal("the code", (await a.session.ask(BODIES[vector["body"]], data)).code, code)


def _check_vectors(name: str, vectors: list[dict[str, Any]]) -> None:
    @check("5.1-2", recode(vectors[0]["error"]), name, minor=minor_of(vectors[0]))
    async def each_gets_its_code(w: World) -> None:
        a = await w.person()
        group = await w.group(a)
        for vector in vectors:
            try:
                await _send_vector(a, group, vector)
            except CheckError as error:
                raise CheckError(f"the vector {vector['name']!r}: {error}") from None


for _stream in (*STREAMS, "body"):
    _vectors = [it for it in refused_vectors() if "error" in it and it["stream"] == _stream]
    _vectors = [it for it in _vectors if (it["body"] in BODIES if _stream == "body" else it["direction"] == "up")]
    if _newer := [it for it in _vectors if minor_of(it)]:
        _check_vectors("the invalid vectors of streamed messages get their codes", _newer)
    _vectors = [it for it in _vectors if it not in _newer]
    for _start in range(0, len(_vectors), VECTORS_AT_ONCE):
        _part = _vectors[_start : _start + VECTORS_AT_ONCE]
        _check_vectors(f"the invalid vectors {_start + 1} to {_start + len(_part)} of {_stream} get their codes", _part)
