"""Sections 3.1 to 3.5 and 3.8: the order of frames on each stream, in both directions."""

from collections.abc import Iterable

from ...errors import UnsupportedError
from ...faults import on
from ...message import Message
from ...relay import Passage, Rule
from ...schema import GREASE, LIMITS
from ..scripts import (
    closed,
    closes,
    intolerant,
    invented,
    pull_mode,
    refusal,
    rejects,
    stream,
    unanswered_fetch,
    unanswered_post,
    wrong_code,
)
from ..stage import Stage, check
from ..tap import once

# More than the flow control of usual stacks allows without a raise.
FLOOD_BYTES = 1_300_000


async def lives_through_a_reconnect(s: Stage) -> None:
    """The monitor examines each frame. This only makes the client send all usual ones."""
    await s.begin()
    s.cut()
    await s.posts("hello")
    await s.hears()


def before(selection: str, *messages: Message) -> Rule:
    return on(selection).up().then(lambda it, _: [*messages, it])


@check("3.1-1", on("Stream", type="Conversation").change(type=36))
@check("3.1-2", on("Stream", type="Control").change(type="Inbox"))
@check("3.1-3", on("Stream", type="Conversation").change(type="Control"))
async def streams_begin_with_their_type_and_the_control_stream(s: Stage) -> None:
    await lives_through_a_reconnect(s)


@check("3.2-1", before("Hello", Message("Suspend", state="Foreground")))
@check("3.2-2", on("Hello").double())
@check("4.1-1", on("Hello").change(secret=lambda it: it.secret[:31]))
@check("4.1-2", on("Hello").change(client="x" * 65))
async def hello_is_valid_and_comes_first_and_once(s: Stage) -> None:
    await lives_through_a_reconnect(s)


@check("3.4-1", before("Open", Message("Mark")))
@check("3.4-2", on("Open").double())
async def open_comes_first_and_once(s: Stage) -> None:
    await lives_through_a_reconnect(s)


@check("3.3-1", on("InboxOpen").double())
async def the_inbox_stream_has_only_its_first_frame(s: Stage) -> None:
    await lives_through_a_reconnect(s)
    await s.undisturbed(lambda: stream(s, "inbox"))


@check("3.1-6", wrong_code)
async def a_frame_after_closed_is_rejected(s: Stage) -> None:
    receipt = Message("Receipt", account=s.peer.account)
    await rejects(s, "conversation", "a frame after Closed", "FrameUnexpected", closed("Busy"), receipt)


@check("3.2-7", wrong_code)
async def a_response_to_no_request_is_rejected(s: Stage) -> None:
    await rejects(s, "control", "a response to no request", "FrameUnexpected", Message("Response", id=1 << 40))


@check("5.1-2", wrong_code)
async def a_second_welcome_and_a_second_opened_are_rejected(s: Stage) -> None:
    opened = await s.begin()
    await rejects(s, "control", "a second Welcome", "FrameUnexpected", s.got("Welcome")[-1].message)
    await rejects(s, "conversation", "a second Opened", "FrameUnexpected", opened.message.but(head=100))


@check("5.1-2", wrong_code)
async def a_stream_must_begin_with_a_fitting_opened(s: Stage) -> None:
    s.monitor.expects_violation = True
    await s.begin()
    scripts = {
        "a frame before Opened": before_opened,
        "an Opened whose head is below the cursor": lambda opened, _: [opened.but(head=0)],
    }
    for what, script in scripts.items():

        async def attempt(what: str = what, script: Rule = script) -> None:
            with s.during(once(on("Opened").then(script))):
                opened = await s.gets("Opened", s.cut())
            await closes(s, opened, what, "FrameUnexpected")

        await s.undisturbed(attempt)
        await s.settled()


def before_opened(opened: Message, _: Passage) -> Iterable[Message]:
    return [Message("Receipt", account=1), opened]


@check("3.4-6", on("Post").after("Closed").drop())
async def posts_are_sent_again_after_closed_in_place_of_opened(s: Stage) -> None:
    await s.begin()
    post, _ = await unanswered_post(s, text="hello")
    s.script(once(on("Open").then(lambda _, via: s.end_stream(via, closed("Unavailable")))))
    await s.gets("Closed", s.cut())
    await s.success(post)
    await s.has_posted("hello")


@check("3.4-7", wrong_code)
async def an_answer_to_no_post_is_rejected(s: Stage) -> None:
    posted = Message("Posted", post_no=1, seq=2, message_id=1)
    await rejects(s, "conversation", "Posted for no post", "FrameUnexpected", posted)
    await rejects(s, "conversation", "Refused for no post", "FrameUnexpected", refusal(posted, "Busy"))


@check("3.4-7", intolerant(on("Posted"), "FrameUnexpected"))
async def the_event_of_a_post_is_not_its_answer(s: Stage) -> None:
    await s.begin()
    waiting: dict[object, Message] = {}

    def event_first(frame: Message, via: Passage) -> list[Message] | None:
        place = (via.pipe, via.index)
        if frame.struct == "Event":
            return [frame, waiting.pop(place)] if place in waiting and waiting[place].seq == frame.seq else None
        if via.on_stream("Event", seq=frame.seq) or via.on_stream("Open")[0].after >= frame.seq:
            return None
        waiting[place] = frame
        return []

    s.script(on("Posted|Event").at("conversation").then(event_first))
    await s.posts("hello")
    await s.hears()


@check("3.4-9", wrong_code)
async def confirmed_without_confirm_is_rejected(s: Stage) -> None:
    # The first one may answer a `Confirm` that is on its way.
    confirmed = Message("Confirmed", head=1)
    await rejects(s, "conversation", "Confirmed without Confirm", "FrameUnexpected", confirmed, confirmed)


@check("3.4-9", on("Confirm").double(), minor=1)
async def confirm_waits_for_its_answer(s: Stage) -> None:
    await s.begin()
    await s.posts("first")
    await s.stop()
    hold = s.hold(on("Confirm"))
    since = await s.start()
    posts = [s.post("second"), s.post("third")]
    await s.sends("Confirm|Post", since)
    await s.quiet()
    if not hold.held:
        raise UnsupportedError("the client takes a new writer in place of Confirm")
    hold.release()
    for post in posts:
        await s.success(post)


@check("3.5-3", wrong_code)
async def a_page_that_answers_no_fetch_is_rejected(s: Stage) -> None:
    pull_mode(s)
    page = Message("Page", conversation=s.conversation)
    await rejects(s, "fetch", "a page of another conversation", "FrameUnexpected", page.but(conversation=b"x" * 16))
    # The client may have sent further fetches, up to the limit.
    await rejects(s, "fetch", "a page for no fetch", "FrameUnexpected", *[page] * (LIMITS["FETCHES_IN_FLIGHT"] + 1))


@check("5.1-2", wrong_code)
async def a_page_of_too_many_events_is_rejected(s: Stage) -> None:
    pull_mode(s)
    s.monitor.expects_violation = True

    async def attempt() -> None:
        await s.start()
        step = await unanswered_fetch(s)
        fetch = step.message
        first = max(fetch.at, 1) if fetch.anchor == "Seq" and not fetch.backward else 1
        s.inject(step, *(invented(s, first + n, kind=0x77) for n in range(fetch.limit + 1)))
        s.inject(step, Message("Page", conversation=s.conversation, first=first, last=first + fetch.limit, head=9999))
        # Before an anchor, there may be no room for so many events.
        codes = ["LimitExceeded", *["FrameUnexpected"] * fetch.backward]
        await closes(s, step, "a page of more events than requested", *codes)

    await s.undisturbed(attempt)


@check("3.8-1", on("Unknown", type=GREASE + 1).down().drop())
async def streams_are_read_beyond_their_first_credit(s: Stage) -> None:
    filler = Message("Unknown", type=GREASE + 64, body=bytes(LIMITS["FRAME"] - 2))
    flood = [filler] * (FLOOD_BYTES // LIMITS["FRAME"])
    opened = await s.begin()
    # In parts, each of which has the time for one answer.
    for start in range(0, len(flood), 4):
        s.inject(opened, *flood[start : start + 4])
        await s.hears()
    # Only a client that reads on finds the odd frame.
    odd = Message("Unknown", type=GREASE + 1, body=b"")
    await rejects(s, "control", "an odd frame behind a flood", "UnknownFrame", *flood[:4], odd)
