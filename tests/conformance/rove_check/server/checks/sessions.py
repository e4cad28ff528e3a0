"""Sections 3.1, 3.2, 3.7 and 3.8: the connection, the control stream and the first flight."""

import asyncio
import os

from ...carriers import quic
from ...codec import encode_frame
from ...errors import UnsupportedError, equal, require
from ...faults import close, on, recode
from ...message import Message
from ...relay import Passage
from ...schema import GREASE, LIMITS
from ..chat import text
from ..person import Person, succeeded
from ..session import Session
from ..violations import EXCESS, opening, overrun, violate, violate_first
from ..world import World, check

END = Message("End")
# Far below the 5 s for Hello.
EARLY_S = 0.3


@check("3.1-2", recode("FrameUnexpected", "Unauthenticated"), on_each=True)
async def the_first_stream_is_the_control_stream(w: World) -> None:
    session = await w.dial()
    session.stream("Inbox", Message("InboxOpen"))
    await session.closed("FrameUnexpected")


@check("3.1-3", recode("FrameUnexpected", "LimitExceeded"))
async def there_is_one_control_stream(w: World) -> None:
    a = await w.person()
    a.session.stream("Control", a.hello())
    await a.session.closed("FrameUnexpected")


@check("3.1-4", on("Stop", code="UnknownStreamType").change(code="None"), on_each=True)
async def a_stream_of_an_unknown_type_is_reset_and_stopped(w: World) -> None:
    a = await w.person()
    for kind in (0x7001, 1 << 63):
        stream = a.session.stream(kind, b"anything")
        equal("the code of the stop", (await stream.next("Stop")).code, "UnknownStreamType")
        equal("the code of the reset", (await stream.next("Reset")).code, "UnknownStreamType")
    await a.session.alive()


@check("3.1-5", on("Reset", code="LimitExceeded").become(close("LimitExceeded")), on_each=True)
async def a_stream_above_its_limit_is_reset_and_stopped(w: World) -> None:
    a = await w.person()
    group, limits = await w.group(a), a.session.welcome.limits
    fetch = Message("Fetch", conversation=group, anchor="Seq", limit=1)
    for kind, count, first, answer in (
        ("Inbox", 1, Message("InboxOpen"), "InboxSynced"),
        ("Fetch", limits.fetch_streams, fetch, "Page"),
        ("Conversation", limits.conversation_streams, opening(group), "Opened"),
    ):
        session = await a.connect()
        for stream in [session.stream(kind, first) for _ in range(count)]:
            await stream.next(answer)
        extra = session.stream(kind, first)
        equal(f"the stop of a further {kind} stream", (await extra.next("Stop")).code, "LimitExceeded")
        equal(f"the reset of a further {kind} stream", (await extra.next("Reset")).code, "LimitExceeded")
        await session.alive()


@check("3.1-6", on("Closed").add(Message("Opened")), on_each=True)
async def closed_is_the_last_frame_of_its_stream(w: World) -> None:
    stream = (await w.person()).begin(os.urandom(16), text("lost", post_no=1), Message("Confirm")).stream
    await stream.closed("NotFound")
    await stream.next("End")


@check("3.1-7", on("Posted", post_no=3).become(END), on_each=True)
async def a_stream_that_the_client_ends_is_answered_first(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    stream = a.begin(group, *(text("last", post_no=it) for it in (1, 2, 3)), END).stream
    await stream.next("End")
    equal("the answered posts", sorted(it.post_no for it in stream.seen("Posted|Refused")), [1, 2, 3])
    stream = a.session.stream("Fetch", *[Message("Fetch", conversation=group, anchor="Seq", limit=9)] * 3, END)
    await stream.next("End")
    equal("the pages", len(stream.seen("Page")), 3)


@check("3.2-1", recode("FrameUnexpected", "Unauthenticated"))
async def nothing_known_comes_before_hello(w: World) -> None:
    a = await w.person(connect=False)
    await violate_first(a, "FrameUnexpected", Message("Suspend", state="Background"), a.hello())
    await violate_first(a, "FrameUnexpected", Message("Request", id=1, method="GetAccounts", body=b"\0"), a.hello())


@check("3.2-2", recode("FrameUnexpected", "Replaced"))
async def hello_comes_once(w: World) -> None:
    a = await w.person(connect=False)
    await violate(a, "FrameUnexpected", "control", a.hello())


@check("3.2-3", on("Hello").then(lambda it, via: [it.but(secret=via.memory.setdefault("secret", it.secret))]))
async def a_request_beside_hello_counts_only_with_the_right_secret(w: World) -> None:
    a = await w.person(connect=False)
    right = await a.dial()
    response = await right.stream("Control", a.hello(), _write(right)).next("Response")
    equal("the code of the early request", response.code, "None")
    wrong = await a.dial()
    wrong.stream("Control", a.hello(secret=os.urandom(32)), _write(wrong))
    await wrong.until(lambda: wrong.end or wrong.control.seen("Response") or None, "a close")
    wrong.control.none("Welcome|Response")
    await a.connect()
    await a.inbox().next("InboxSynced")
    require(len({it.conversation for it in a.inbox().seen("InboxLine")}) <= 1, "the rejected session has made a group")


def _write(session: Session) -> Message:
    """Returns a request that takes time, because the server has to store it."""
    return session.request("CreateGroup", nonce=os.urandom(16))


@check("3.2-4", recode("FrameUnexpected", "LimitExceeded"))
async def two_unanswered_requests_have_different_ids(w: World) -> None:
    a = await w.person()
    for _ in range(2):
        a.session.control.send(_write(a.session).but(id=7))
        await a.session.control.next("Response", id=7)
    session = await a.connect()
    session.control.send(*(_write(session).but(id=7) for _ in range(EXCESS)))
    await overrun(session, "FrameUnexpected", "Response", EXCESS)


@check("3.2-5", recode("LimitExceeded", "Busy"))
async def unanswered_requests_have_a_limit(w: World) -> None:
    session = (await w.person()).session
    limit = session.welcome.limits.requests
    session.control.send(*(session.request("GetAccounts") for _ in range(limit)))
    for _ in range(limit):
        await session.control.next("Response")
    session.control.send(*(_write(session) for _ in range(EXCESS * limit)))
    await overrun(session, "LimitExceeded", "Response", (EXCESS + 1) * limit)


@check("3.2-6", on("Welcome").double(), on_each=True)
async def welcome_comes_once_and_first(w: World) -> None:
    a = await w.person(connect=False)
    session = await a.dial()
    await session.stream("Control", a.hello(minor=0), session.request("GetAccounts")).next("Response")
    welcome = await session.control.next("Welcome")
    equal("the account and the minor version of Welcome", (welcome.account, welcome.minor), (a.account, 0))


@check("3.2-7", on("Response", id=2).double())
async def each_request_gets_one_response(w: World) -> None:
    session = (await w.person()).session
    valid, unknown = session.request("GetAccounts"), session.request(0x7001, b"x")
    cut, padded = session.request("CreateDirect", b""), session.request("CreateDirect", b"\x81\x00")
    session.control.send(valid, unknown, cut, padded)
    for request, code in ((valid, "None"), (unknown, "Unsupported"), (cut, "Malformed"), (padded, "NotCanonical")):
        equal(f"the code of request {request.id}", (await session.control.next("Response", id=request.id)).code, code)
    await session.alive()


@check("3.2-9", on("Close", code="Revoked").down().change(code="Unauthenticated"), on_each=True)
async def a_wrong_secret_and_a_revoked_device_have_their_codes(w: World) -> None:
    a = await w.person(connect=False)
    await violate_first(a, "Unauthenticated", a.hello(secret=os.urandom(32)))
    await violate_first(a, "Unauthenticated", a.hello(device=1 << 62))
    succeeded(await a.http("POST", "/v1/log-out"), 204)
    await violate_first(a, "Revoked", a.hello())
    await violate_first(a, "Unauthenticated", a.hello(secret=os.urandom(32)))


@check("3.2-10", recode("Timeout", "None"), waits_s=45)
@check("9.1-2", recode("Timeout", "Internal"), on_each=True)
async def a_connection_without_hello_times_out(w: World) -> None:
    silent, slow = await w.dial(), await w.dial()
    slow.stream("Control", b"\x2e\x01")
    await silent.closed("Timeout", wait_s=45)
    await slow.closed("Timeout", wait_s=45)


@check("3.2-11", recode("Replaced", "None"), on_each=True)
async def a_second_session_of_a_device_replaces_the_first(w: World) -> None:
    a = await w.person()
    older = a.session
    await violate_first(a, "Unauthenticated", a.hello(secret=os.urandom(32)))
    await older.alive()
    await a.connect()
    await older.closed("Replaced")
    await a.session.alive()


@check("3.7-1", on("Open").bounce(Message("Opened", head=1)), on_each=True)
async def streams_beside_hello_wait_for_the_authentication(w: World) -> None:
    a = await w.person()
    group, session = await w.group(a), await a.dial()
    # The server has the whole post long before the rest of Hello.
    hello = encode_frame(a.hello())
    control, stream = (
        session.stream("Control", hello[:-1]),
        session.stream("Conversation", opening(group), text("early", post_no=1)),
    )
    await asyncio.sleep(EARLY_S)
    stream.none("Opened|Posted|Event")
    control.send(hello[-1:])
    await stream.next("Posted")


@check("3.7-3", on("Welcome").after("Welcome").edit(lambda it: setattr(it.limits, "requests", 31)))
async def the_limits_of_welcome_are_at_least_those_of_the_registry(w: World) -> None:
    a = await w.person()
    first, second = a.session.welcome.limits.as_dict(), (await a.connect()).welcome.limits.as_dict()
    for name, value in first.items():
        least = LIMITS["REQUESTS_IN_FLIGHT" if name == "requests" else name.upper()]
        require(least <= value <= second[name], f"`{name}` is {value} and then {second[name]}; the least is {least}")


async def _ticket(a: Person) -> quic.Endpoint:
    """Returns the connection of a session, when it has a ticket for 0-RTT."""
    link = a.session.link
    assert isinstance(link, quic.QuicLink)
    await a.session.alive()
    if not any(ticket.max_early_data_size for ticket in link.endpoint.tickets):
        raise UnsupportedError("the server offers no 0-RTT")
    return link.endpoint


async def _resume(w: World, a: Person, earlier: quic.Endpoint, *requests: Message) -> bool:
    """Sends Hello and requests as 0-RTT data. Returns whether the server has accepted them."""
    link = quic.QuicLink(await quic.dial(a.node, quic.ALPN, earlier.tickets[0]))
    a.session = w.session(link, a.name)
    a.session.stream("Control", a.hello(), *requests)
    return bool((await w.within(link.endpoint.established(a.node), "a handshake with 0-RTT")).early_data_accepted)


@check("3.7-5", on("Response", id=77).change(code="Forbidden"), carriers=("quic",))
async def a_request_in_0_rtt_is_answered_after_the_handshake(w: World) -> None:
    a = await w.person()
    if not await _resume(w, a, await _ticket(a), _write(a.session).but(id=77)):
        raise UnsupportedError("the server has not accepted 0-RTT")
    equal("the code of the early request", (await a.session.control.next("Response", id=77)).code, "None")


def _reuse_tickets(hello: Message, via: Passage) -> list[Message]:
    via.relay.reuses_tickets = True
    return [hello]


@check("3.7-8", on("Hello").then(_reuse_tickets), carriers=("quic",))
async def a_ticket_allows_0_rtt_once(w: World) -> None:
    a = await w.person()
    earlier = await _ticket(a)
    accepted = [await _resume(w, a, earlier) for _ in range(2)]
    require(not all(accepted), "the server has accepted 0-RTT twice with one ticket")


@check(
    "3.8-1",
    on("Unknown").up().when(lambda _, via: len(via.on_stream("Unknown")) > 4).bounce(close("Busy")),
    on_each=True,
)
async def the_server_keeps_reading_beyond_its_first_credit(w: World) -> None:
    a, chat = await w.alone()
    # Twice the credit before Welcome, on each stream in turn.
    padding = [Message("Unknown", type=GREASE, body=bytes(LIMITS["CREDIT_BEFORE_WELCOME"] // 4))] * 8
    chat.stream.send(*padding)
    await chat.say()
    await a.session.stream("Inbox", *padding, Message("InboxOpen")).next("InboxSynced")
    a.session.control.send(*padding)
    await a.session.alive()
