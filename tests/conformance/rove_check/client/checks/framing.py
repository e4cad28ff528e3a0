"""Section 2: values, frames, extensions and grease, and the invalid vectors."""

from collections.abc import Iterable
from typing import Any

from ...codec import decode_frame, encode_frame, sized, varint
from ...errors import equal, require
from ...faults import on
from ...message import Message
from ...relay import Passage
from ...schema import FRAMES, GREASE, LIMITS, NAMES, minor_of, refused_vectors
from ..scripts import intolerant, pull_mode, raw, rejects, stream, without_events, wrong_code
from ..stage import Stage, check

# Even numbers that no registry has, and that are no grease.
UNKNOWN_TYPE, UNKNOWN_ID = 0x3000, 0x3000
# Frames that are allowed only in some states. The text does not say which of two faults counts.
STATEFUL = ("Welcome", "Response", "Opened", "Confirmed", "Event", "Unavailable", "Posted", "Refused", "Page")
# Vectors for one check, so that no check is much longer than the others.
BATCH = 8


def frame(name: str, body: bytes | str) -> Message:
    return raw(sized(varint(FRAMES[name]) + (bytes.fromhex(body) if isinstance(body, str) else body)))


def receipt(extensions: bytes | str) -> Message:
    return frame("Receipt", b"\x2b\0\0" + (bytes.fromhex(extensions) if isinstance(extensions, str) else extensions))


@check("2.1-1", wrong_code)
async def a_long_varint_is_rejected(s: Stage) -> None:
    await rejects(s, "conversation", "a field with a long varint", "NotCanonical", frame("Receipt", "2b 8100 00"))
    await rejects(s, "control", "a length with a long varint", "NotCanonical", raw("8100 7e"))


@check("2.1-2", wrong_code)
async def a_value_outside_its_type_is_rejected(s: Stage) -> None:
    await rejects(s, "control", "a u32 of 33 bits", "Malformed", frame("GoAway", "0e 8080808010 00"))
    await rejects(s, "conversation", "a varint of 65 bits", "Malformed", frame("Receipt", "2b" + "80" * 9 + "02 00"))


@check("2.1-3", wrong_code)
async def a_length_beyond_the_frame_is_rejected(s: Stage) -> None:
    await rejects(s, "control", "an item of a terabyte", "Malformed", frame("GoAway", b"\x0e\0\1" + varint(1 << 40)))


@check("2.1-4", wrong_code)
async def a_string_that_is_not_utf8_is_rejected(s: Stage) -> None:
    await rejects(s, "control", "an address with the byte ff", "Malformed", frame("GoAway", "0e 00 01 03 01ff 00"))


@check("2.1-5", on("Post").change(kind=0, refers_to=1))
async def a_post_arrives_as_it_was_meant(s: Stage) -> None:
    await s.begin()
    # The length needs two bytes, and differs from the number of characters.
    text = "Grüße, 世界 🌍 " * 10 + "end"
    seq = await s.posts(text)
    event = await s.chat.event(seq)
    found = (event.kind, event.author, event.refers_to, event.content_type, event.body)
    equal("the event of the post", found, ("Message", s.user.account, 0, "Text", text.encode()))
    await s.reports(seq, text)


@check("2.2-1", wrong_code)
async def a_list_of_too_many_items_is_rejected(s: Stage) -> None:
    accounts = Message("ProfilesChanged", accounts=[1] * (LIMITS["LIST_ITEMS"] + 1))
    await rejects(s, "control", "a list of 1,025 items", "Malformed", raw(encode_frame(accounts)))


@check("2.2-2", wrong_code)
async def a_struct_beyond_its_item_is_rejected(s: Stage) -> None:
    await rejects(s, "control", "an item that is too short", "Malformed", frame("GoAway", "0e 00 01 02 0161 00"))


@check("2.3-1", wrong_code)
async def a_frame_above_the_limit_is_rejected_at_its_length(s: Stage) -> None:
    await s.start()
    control = await stream(s, "control")
    limit = control.message.limits.frame
    s.inject(await s.settled(), Message("Unknown", type=GREASE, body=bytes(limit - len(varint(GREASE)))))
    await s.hears("after the longest frame")
    await rejects(s, "conversation", "only the length of a frame", "FrameTooLarge", raw(varint(limit + 1)))


@check("2.3-2", wrong_code)
async def a_cut_frame_is_rejected_unless_its_stream_is_reset(s: Stage) -> None:
    s.end_stream(await s.begin(), raw("05 28 2b"), Message("Reset", code="Unavailable"))
    await s.hears("after the reset")
    await rejects(s, "control", "a frame that ends inside its type", "Malformed", raw("01 80"))
    await rejects(s, "conversation", "a stream that ends in a frame", "Malformed", raw("05 28 2b"), Message("End"))


async def survives(s: Stage) -> None:
    await s.begin()
    await s.posts("hello")
    await s.hears()


def before_each_frame(s: Stage, kind: int) -> None:
    unknown = Message("Unknown", type=kind, body=b"\xff\xfe any content")
    s.script(on("|".join(FRAMES)).down().then(lambda it, _: [unknown, it, unknown.but(body=b"")]))


def in_each_frame(s: Stage, number: int) -> None:
    def extend(message: Message, _: Passage) -> Iterable[Message]:
        changed = message.but(ext=message.ext | {number: b"\xff any content"})
        for value in changed.as_dict().values():
            for item in value if isinstance(value, list) else [value] if message.struct == "Response" else []:
                if isinstance(item, Message):
                    item.ext[number] = b""
        return [changed]

    s.script(on("|".join(FRAMES)).down().then(extend))


@check("2.4-1", intolerant(on("Unknown"), "UnknownFrame"))
async def unknown_even_frames_are_skipped(s: Stage) -> None:
    before_each_frame(s, UNKNOWN_TYPE)
    await survives(s)


@check("2.4-2", on("Unknown").down().change(type=UNKNOWN_TYPE))
async def an_unknown_odd_frame_is_rejected(s: Stage) -> None:
    for kind in ("control", "conversation"):
        await rejects(s, kind, "an odd frame", "UnknownFrame", Message("Unknown", type=UNKNOWN_TYPE + 1, body=b""))


@check("2.4-3", wrong_code)
async def a_frame_of_another_stream_is_rejected_except_a_signal(s: Stage) -> None:
    signal = Message("Signal", conversation=s.conversation, account=s.peer.account, data_type="at", json="1")
    s.inject(await s.begin(), signal, Message("WatchStreamed"), Message("StopStreamed"))
    await s.hears("after the signal")
    await rejects(s, "control", "Receipt", "FrameUnexpected", Message("Receipt", account=s.peer.account))
    await rejects(s, "conversation", "HeartbeatAck", "FrameUnexpected", Message("HeartbeatAck"))


@check("2.5-1", wrong_code)
async def extensions_out_of_order_are_rejected(s: Stage) -> None:
    await rejects(s, "conversation", "descending ids", "Malformed", receipt("7e00 7c00"))
    await rejects(s, "conversation", "a repeated id", "Malformed", receipt("7e00 7e00"))


@check("2.5-2", wrong_code)
async def too_many_extensions_are_rejected(s: Stage) -> None:
    def extensions(count: int) -> Message:
        return receipt(b"".join(varint(UNKNOWN_ID + 2 * n) + b"\0" for n in range(count)))

    s.inject(await s.begin(), extensions(LIMITS["EXTENSIONS"]))
    await s.hears("after 16 extensions")
    await rejects(s, "conversation", "17 extensions", "Malformed", extensions(LIMITS["EXTENSIONS"] + 1))


@check("2.5-3", intolerant(on("Event").having(UNKNOWN_ID), "Malformed"))
async def unknown_even_extensions_are_ignored(s: Stage) -> None:
    in_each_frame(s, UNKNOWN_ID)
    await survives(s)


@check("2.5-4", wrong_code)
async def an_unknown_odd_extension_is_rejected(s: Stage) -> None:
    await rejects(s, "conversation", "an odd extension", "CriticalExtension", receipt("7f00"))
    since, mention = s.now, Message("AccountRef", {UNKNOWN_ID + 1: b""}, account=s.user.account)
    s.script(without_events, on("Event", body=b"odd").at("conversation").change(mentions=[mention]))
    await s.settled()
    await s.chat.say("odd")
    await s.sends("Close", (await s.gets("Event", since, mentions=bool)).at, code="CriticalExtension")


@check("2.5-5", on("Event").having(UNKNOWN_ID + 1).change(ext={}))
async def an_event_with_an_unknown_odd_extension_is_counted_and_not_shown(s: Stage) -> None:
    s.script(without_events)
    s.script(on("Event", body=b"odd").change(ext={UNKNOWN_ID + 1: b"x"}))
    await s.begin()
    seq = await s.chat.say("odd")
    await s.hears()
    require("odd" not in s.reported(seq), "the client shows the text of an event that it does not understand")


@check("2.6-1", intolerant(on("Unknown", type=GREASE + 64), "UnknownFrame"))
async def grease_is_skipped(s: Stage) -> None:
    s.script(on("Event").then(lambda it, _: [it.but(ext=it.ext | {GREASE: b"x"})]))
    before_each_frame(s, GREASE + 64)
    await survives(s)


@check("2.7-1", wrong_code)
async def a_datagram_that_ends_inside_a_frame_is_rejected(s: Stage) -> None:
    await rejects(s, "datagram", "half a HeartbeatAck", "Malformed", raw("04 41 01"))


async def rejects_vectors(s: Stage, vectors: list[dict[str, Any]]) -> None:
    if vectors[0]["stream"] == "fetch":
        pull_mode(s)
    for vector in vectors:
        data = bytes.fromhex(vector["hex"])
        # The type follows a length of one or two bytes.
        name = NAMES["FrameType"].get(data[1 + (data[0] >> 7)]) if len(data) > 2 else None
        codes = {vector["error"], *["FrameUnexpected"] * (name in STATEFUL)}
        await rejects(s, vector["stream"], f"the vector {vector['name']!r}", "|".join(sorted(codes)), raw(data))


def register_vectors() -> None:
    """Makes checks of the invalid vectors, except for those that fit no datagram."""
    batches: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for vector in refused_vectors():
        if minor_of(vector):
            continue
        is_sendable = vector["stream"] != "datagram" or len(vector["hex"]) // 2 <= LIMITS["DATAGRAM"]
        if vector.get("direction") == "down" and vector.get("error") and vector["stream"] != "body" and is_sendable:
            # A frame that decodes, and is not misplaced, breaks the limit of a field.
            is_limit = vector["error"] == "Malformed" and decode_frame(bytes.fromhex(vector["hex"])).struct != "Raw"
            limit = {"inbox": "4.2-1", "conversation": "4.3-1"}.get(vector["stream"]) if is_limit else None
            batches.setdefault((limit or "5.1-2", vector["stream"]), []).append(vector)
    for (requirement, kind), vectors in batches.items():
        for at in range(0, len(vectors), BATCH):
            batch = vectors[at : at + BATCH]

            async def body(s: Stage, batch: list[dict[str, Any]] = batch) -> None:
                await rejects_vectors(s, batch)

            name = f"the invalid vectors {at + 1} to {at + len(batch)} of {kind} are rejected"
            check(requirement, wrong_code, name)(body)


register_vectors()


@check("5.1-2", wrong_code, minor=5)
async def the_invalid_vectors_of_streamed_messages_are_rejected(s: Stage) -> None:
    await rejects_vectors(s, [it for it in refused_vectors() if minor_of(it) and it["direction"] == "down"])
