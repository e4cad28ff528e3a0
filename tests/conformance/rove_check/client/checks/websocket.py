"""Section 9.3: the WebSocket. UDP is blocked, so that a client with several carriers uses it."""

from typing import Any

from ...carriers.integers import integers
from ...carriers.qmux import CLOSE, LONGEST_RECORD, PARAMETERS, STREAM, VIOLATION
from ...carriers.websocket import SUBPROTOCOL
from ...codec import encode_frame
from ...errors import UnsupportedError, require
from ...faults import on
from ...message import Message
from ...schema import GREASE, LIMITS
from ..stage import Stage, check
from ..tap import Step, once

# These checks wait long for a client without a WebSocket, so they run beside the others.
ONLY: dict[str, Any] = {"carriers": ("websocket",), "waits_s": 1}
RECORDS = {**ONLY, "passes_records": True}
UPGRADE = on("HttpRequest", path=lambda it: it.startswith("/v1/session"))


async def upgrade(s: Stage) -> Step:
    """Starts the client, and returns its request for a WebSocket."""
    await s.start(opens=False)
    found = await s.within(s.patience, lambda: s.sent("HttpRequest", path=lambda it: it.startswith("/v1/session")))
    if not found:
        raise UnsupportedError(f"without UDP, the client has not tried a WebSocket within {s.patience:g} s")
    return found[0]


@check("9.3-1", UPGRADE.change(headers=lambda it: it.headers | {"sec-websocket-protocol": "chat"}), **ONLY)
@check("9.3-6", on("Event").after("Unknown", type=GREASE + 64).drop(), **ONLY)
async def the_subprotocol_is_offered_and_limits_are_raised(s: Stage) -> None:
    offered = (await upgrade(s)).message.headers.get("sec-websocket-protocol", "")
    require(SUBPROTOCOL in [it.strip() for it in offered.split(",")], f"the client offers {offered!r:.80}")
    await s.do("open")
    opened = await s.settled()
    parameters = getattr(opened.pipe and opened.pipe.client, "parameters", None) or {}
    require({0x04, 0x05} <= parameters.keys(), "the transport parameters lack 0x04 or 0x05")
    # Beyond its first limits, unless the client has made them practically endless.
    count = min(max(parameters[0x04], parameters[0x05]), 1 << 22) // LIMITS["FRAME"] + 2
    s.inject(opened, *[Message("Unknown", type=GREASE + 64, body=bytes(LIMITS["FRAME"] - 2))] * count)
    await s.hears("beyond the first limits")


padded = on("Record", data=lambda it: b"x" * 100 in it).up().change(data=lambda it: it.data + bytes(LONGEST_RECORD))


@check("9.3-2", on("Record").up().change(data=lambda it: integers(len(it.data)) + it.data), **RECORDS)
@check("9.3-3", padded, **RECORDS)
async def a_long_post_is_cut_into_records(s: Stage) -> None:
    await upgrade(s)
    first = (await s.sends("Record")).message.data
    require(first.startswith(integers(PARAMETERS)), "the first record does not begin with the transport parameters")
    await s.do("open")
    command = s.post("x" * LIMITS["BODY"])
    await s.until(lambda: s.answered(command) or too_long(s), "the outcome of a long post")
    require(not too_long(s), f"a record has more than {LONGEST_RECORD} bytes")
    await s.success(command)


def too_long(s: Stage) -> list[Step]:
    return s.sent("Record", data=lambda it: len(it) > LONGEST_RECORD)


def is_violation(record: bytes) -> bool:
    return record.startswith(integers(VIOLATION))


no_violation = on("Record", data=is_violation).up().change(data=integers(CLOSE, 0, 0))


async def rejects_record(s: Stage, what: str, data: bytes) -> None:
    await s.do("open")
    await s.hears()
    since = s.now
    s.script(once(on("Record").down().add(Message("Record", data=data))))
    await s.chat.say()
    await s.until(lambda: s.sent("Record", since, data=is_violation), f"the frame 0x1c after {what}")


@check("9.3-4", no_violation, **RECORDS)
async def an_invalid_frame_of_qmux_closes_the_connection(s: Stage) -> None:
    await upgrade(s)
    await rejects_record(s, "an unknown frame", integers(0x2F00))
    await rejects_record(s, "a frame that is cut off", integers(STREAM, 0))
    await rejects_record(s, "a stream of the server", integers(STREAM, 1, 0, 1) + b"x")


@check("9.3-4", no_violation, **RECORDS)
async def a_wrong_offset_closes_the_connection(s: Stage) -> None:
    await upgrade(s)
    grease = encode_frame(Message("Unknown", type=GREASE, body=b""))
    await rejects_record(s, "a wrong offset", integers(STREAM, 0, 1 << 20, len(grease)) + grease)
