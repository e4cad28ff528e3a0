"""Sections 3.4 and 3.5: the order of frames on conversation streams and fetch streams."""

import os

from ...errors import equal, require
from ...faults import close, on, recode
from ...message import Message
from ...schema import LIMITS
from ..chat import reaction, text
from ..violations import EXCESS, opening, overrun, violate
from ..world import World, check


def _fetch(conversation: bytes, at: int = 1, limit: int = 1) -> Message:
    return Message("Fetch", conversation=conversation, anchor="Seq", at=at, limit=limit)


@check("3.4-1", recode("FrameUnexpected", "NotFound"))
async def open_is_the_first_frame(w: World) -> None:
    a = await w.person(connect=False)
    for frame in (text("early", post_no=1), Message("Mark")):
        await violate(a, "FrameUnexpected", "conversation", frame)


@check("3.4-2", recode("FrameUnexpected"))
async def open_comes_once(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    await violate(a, "FrameUnexpected", "conversation", opening(group), group=group)


@check("3.4-3", on("Post").up().bounce(close("FrameUnexpected")))
async def posts_and_marks_may_follow_open_at_once(w: World) -> None:
    _, b, other, _ = await w.pair()
    seq = await other.say()
    await b.sync(other.conversation)
    # A reaction does not move the read position.
    chat = b.begin(other.conversation, Message("Mark", delivered=seq, read=seq), reaction(seq, post_no=1))
    equal("the seq of the early post", (await chat.stream.next("Posted")).seq, seq + 1)
    await other.stream.next("Receipt", account=b.account, read=seq)


@check("3.4-4", recode("LimitExceeded", "Busy"))
async def unanswered_posts_have_a_limit(w: World) -> None:
    a, chat = await w.alone()
    limit = a.session.welcome.limits.unanswered_posts
    chat.stream.send(*(text("x", post_no=1 + it) for it in range(limit)))
    for _ in range(limit):
        await chat.stream.next("Posted|Refused")
    chat.stream.send(*(text("x", post_no=1 + limit + it) for it in range(EXCESS * limit)))
    await overrun(a.session, "LimitExceeded", "Posted|Refused", (EXCESS + 1) * limit)


@check("3.4-5", on("Posted", post_no=2).double(), on_each=True)
async def each_post_gets_one_answer_also_a_repeat(w: World) -> None:
    _, chat = await w.alone()
    numbers = [1, 1, 2, 3, 3]
    chat.stream.send(*(text("x", post_no=it) for it in numbers))
    await chat.end()
    equal("the answered numbers", sorted(it.post_no for it in chat.stream.seen("Posted|Refused")), numbers)


@check("3.4-6", on("Closed").then(lambda it, _: [Message("Refused", post_no=1, code=it.code), it]))
async def a_stream_begins_with_opened_or_only_has_closed(w: World) -> None:
    a = await w.person()
    await a.begin(await w.group(a), text("x", post_no=1)).stream.next("Posted")
    stream = a.begin(os.urandom(16), text("x", post_no=1)).stream
    await stream.closed("NotFound")
    stream.none("Opened|Posted|Refused")


@check("3.4-8", on("Posted", post_no=1).drop())
async def posts_in_the_log_are_answered_before_a_removal_closes_the_stream(w: World) -> None:
    a, b, theirs, chat = await w.pair()
    chat.stream.send(*(text("race", post_no=it) for it in range(1, 21)))
    await theirs.stream.next("Event", author=b.account, kind="Message")
    await a.change(chat.conversation, (b, "None"))
    await chat.stream.closed("Forbidden")
    answered = {it.post_no for it in chat.stream.seen("Posted")}
    equal(
        "the posts with an event but no answer",
        {it.post_no for it in chat.stream.seen("Event", kind="Message")} - answered,
        set(),
    )


@check("3.4-9", recode("LimitExceeded", "FrameUnexpected"), minor=1)
async def one_confirm_is_unanswered_at_a_time(w: World) -> None:
    a = await w.person()
    a.begin(await w.group(a), *[Message("Confirm")] * EXCESS**2)
    await overrun(a.session, "LimitExceeded", "Confirmed", EXCESS**2)


@check("3.4-10", on("Confirmed").after("Posted").change(head=lambda it: it.head - 1), minor=1)
async def confirmed_has_all_that_was_acknowledged(w: World) -> None:
    _, _, chat, theirs = await w.pair()
    for number in range(1, 6):
        seq = await chat.say()
        equal("Confirmed.head of another member", (await theirs.confirm()).head, seq)
        equal("Confirmed.last_post_no", (await chat.confirm()).last_post_no, number)


@check("3.4-11", on("Opened", head=lambda head: head > 2).become(Message("Closed", code="Forbidden"), Message("End")))
async def a_new_member_is_never_turned_away(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a, b)
    for _ in range(3):
        await a.change(group, (b, "None"))
        if len((await a.change(group, (b, "Member"))).members) == 1:
            await b.call("AnswerRequest", conversation=group, answer="Accept")
        # With a cluster, the node of b may not have the change yet.
        chat = b.begin(group)
        await chat.say("a member")
        chat.stream.none("Closed")
        await chat.end()


@check("3.5-1", recode("LimitExceeded", "Busy"))
async def unanswered_fetches_have_a_limit(w: World) -> None:
    a = await w.person()
    fetch, limit = _fetch(await w.group(a)), LIMITS["FETCHES_IN_FLIGHT"]
    stream = a.session.stream("Fetch", *[fetch] * limit)
    for _ in range(limit):
        await stream.next("Page")
    stream.send(*[fetch] * EXCESS * limit)
    await overrun(a.session, "LimitExceeded", "Page", (EXCESS + 1) * limit)


@check("3.5-2", on("Fetch", at=2).change(at=3), on_each=True)
async def fetches_are_answered_in_their_order(w: World) -> None:
    a, chat = await w.alone()
    other = await w.group(a)
    for size in (16_000, 1, 16_000):
        await chat.say("x" * size)
    wanted = [(chat.conversation, 4), (other, 1), (chat.conversation, 2), (chat.conversation, 3)]
    stream = a.session.stream("Fetch", *(_fetch(*it) for it in wanted))
    pages = [await stream.next("Page") for _ in wanted]
    equal("the pages", [(it.conversation, it.first) for it in pages], wanted)


@check("3.5-4", on("Closed").at("fetch").drop())
async def a_failed_fetch_ends_its_stream(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    stream = a.session.stream("Fetch", _fetch(group), _fetch(os.urandom(16)), _fetch(group))
    await stream.closed("NotFound")
    require(len(stream.seen("Page")) == 1, "the fetch before the failed one must be answered, and the later one not")
