"""Sections 6.3 and 6.4: writers, post numbers, fences and outcomes."""

import os

from ...errors import equal, require
from ...faults import accept_post, on, recode
from ...message import Message
from ...schema import LIMITS
from ..chat import deletion, edit, text
from ..world import World, check


@check("6.3-4", accept_post("WriterTaken"))
async def a_writer_belongs_to_its_first_device(w: World) -> None:
    a, chat = await w.alone()
    await chat.say()
    other = await (await a.log_in()).open(chat.conversation, writer=chat.writer)
    await other.refused("WriterTaken", text("from another device", post_no=2), consumed=False)


@check("6.3-8", on("Fence").down().drop(), minor=2)
async def a_raised_fence_comes_before_confirmed(w: World) -> None:
    a = await w.person()
    chat = await a.open(await w.group(a), ext={"Fence": {"number": 0}})
    chat.stream.send(Message("Fence", raise_=True))
    await chat.confirm()
    last = chat.stream.seen("Fence|Confirmed")[-2:]
    require(last[0].matches("Fence", number=lambda it: it > 0), "no raised Fence came before Confirmed")


@check("6.3-9", on("Refused", code="Unavailable").change(consumed=True), minor=2)
async def a_post_behind_the_fence_keeps_its_number(w: World) -> None:
    a = await w.person()
    group = await w.group(a)
    old, new = [await a.open(group, ext={"Fence": {"number": 0}}) for _ in range(2)]
    new.stream.send(Message("Fence", raise_=True))
    await new.confirm()
    old.stream.send(text("late", post_no=1))
    outcome = await old.stream.next("Posted|Refused")
    require(outcome.matches("Refused", code="Unavailable", consumed=False), f"a post behind the fence got {outcome}")
    old.stream.send(await old.stream.next("Fence"))
    await old.say("with the new fence", post_no=1)


@check("6.4-1", on("Refused", consumed=True).after("Refused").change(code="Forbidden"), on_each=True)
async def a_decided_post_uses_up_its_number(w: World) -> None:
    _, chat = await w.alone()
    # The event that this refers to exists at the repeat.
    early = text("too early", post_no=1, refers_to=2)
    await chat.refused("InvalidArgument", early)
    equal("the seq of the next number", await chat.say(post_no=2), 2)
    await chat.refused("InvalidArgument", early)


@check("6.4-2", on("Posted").after("Posted").change(seq=lambda it: it.seq + 1), on_each=True)
async def a_repeat_in_a_new_session_gets_the_first_outcome(w: World) -> None:
    a, chat = await w.alone()
    post = text("once", post_no=1, ext={"Tag": os.urandom(16)})
    first = await chat.post(post)
    await a.connect()
    again = await a.open(chat.conversation, writer=chat.writer)
    equal("the outcome of the repeat", await again.post(post), first)
    await again.refused("PostNoReused", post.but(body=b"other bytes"), consumed=False)
    await again.refused("PostNoReused", post.but(ext={"Tag": os.urandom(16)}), consumed=False)
    equal("the head after the repeats", (await again.confirm()).head, first.seq)


@check("6.4-3", on("Refused", code="Gap").change(expected=3))
async def a_number_after_the_next_one_is_a_gap(w: World) -> None:
    _, chat = await w.alone()
    await chat.say()
    equal("Refused.expected", (await chat.refused("Gap", text("third", post_no=3), consumed=False)).expected, 2)
    equal("the seqs after the gap", [await chat.say(post_no=2), await chat.say("third", post_no=3)], [3, 4])


@check("6.4-5", on("Posted").after("Posted").change(seq=lambda it: it.seq + 2))
async def outcomes_outlast_a_removal(w: World) -> None:
    a, b, _, chat = await w.pair()
    first = await chat.post(text("before", post_no=1))
    await a.change(chat.conversation, (b, "None"))
    await w.add(a, chat.conversation, b)
    again = await b.open(chat.conversation, writer=chat.writer)
    equal("the outcome of the repeat", await again.post(text("before", post_no=1)), first)


@check("6.4-7", accept_post("Forbidden"))
async def the_role_at_the_position_of_a_post_decides(w: World) -> None:
    a, b, _, chat = await w.pair()
    # The posts race with the change, and the log tells which side of it each one is on.
    chat.stream.send(*(text("race", post_no=number) for number in range(1, 21)))
    change = (await a.change(chat.conversation, (b, "ReadOnly"))).head
    chat.stream.send(text("after", post_no=21))
    for number in range(1, 22):
        outcome = await chat.stream.next("Posted|Refused", post_no=number)
        require(outcome.struct == "Refused" or outcome.seq < change, f"{outcome} is after the change at seq {change}")


@check("4.3-4", on("Refused", code="BodyTooLarge").become(Message("Close", code="Malformed")))
@check("6.4-8", accept_post("BodyTooLarge"), on_each=True)
async def a_body_above_the_limit_fails_only_its_post(w: World) -> None:
    a, chat = await w.alone()
    limit = a.session.welcome.limits.body
    await chat.refused("BodyTooLarge", text("x" * (limit + 1)))
    equal("the longest body", len((await chat.echo("x" * LIMITS["BODY"])).body), LIMITS["BODY"])


@check("6.4-9", accept_post("InvalidArgument"), minor=4)
async def a_plain_post_cannot_pose_as_sealed(w: World) -> None:
    _, chat = await w.alone()
    await chat.refused("InvalidArgument", text("plain", crypto_epoch=1))
    await chat.refused("InvalidArgument", text("plain", content_type="Mls"))
    await chat.refused("WrongEpoch", text("plain", content_type="Mls", crypto_epoch=1))


@check("6.4-10", accept_post("InvalidArgument"), minor=4)
async def an_edit_of_a_text_has_a_text(w: World) -> None:
    _, chat = await w.alone()
    await chat.refused("InvalidArgument", edit(await chat.say(), "").but(body=b"\xff"))


@check("6.4-11", recode("Cancelled", "Forbidden"))
async def each_refusal_has_its_code(w: World) -> None:
    _, chat = await w.alone()
    await chat.refused("Cancelled", Message("Post", kind="Void"))
    await chat.refused("Unsupported", text("x").but(kind=60))
    for kind in ("Created", "MembersChanged", "SettingsChanged", "Commit"):
        await chat.refused("InvalidArgument", text("x", kind))
    await chat.refused("InvalidArgument", deletion(1))
    await chat.say()
    await chat.refused("PostNoReused", Message("Post", kind="Void", post_no=chat.next_no - 1), consumed=False)
    equal("the head after one accepted post", (await chat.confirm()).head, 2)
