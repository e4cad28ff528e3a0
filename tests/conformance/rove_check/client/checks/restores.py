"""Section 6.2: a server that was restored from a backup.

The real server is never restored. The script invents the events that it then seems to have lost.
"""

import time
from collections.abc import Iterable

from ...errors import UnsupportedError, equal, require
from ...faults import either, on
from ...message import Message
from ...relay import Passage
from ..scripts import closed, closes, invented, unanswered_post, without_events
from ..stage import Stage, check
from ..tap import once


def replace_log(s: Stage) -> None:
    """Answers each `Open` with `LogReplaced`, until one asks for the whole log."""

    def answer(opening: Message, via: Passage) -> list[Message] | None:
        if opening.after:
            return s.end_stream(via, closed("LogReplaced"))
        s.tap.script.remove(rule)
        return None

    s.script(rule := on("Open", conversation=s.conversation).then(answer))


def restored(s: Stage) -> Message:
    # The real server would call itself outdated.
    s.script(on("Hello").having("Times").extend(Times=None))
    now = int(time.time() * 1000)
    return Message("Restore", restored_ms=now - 60_000, backup_ms=now - 120_000)


@check("6.2-5", on("Open", after=0).after("Closed").change(after=1))
async def a_replaced_log_is_read_again_and_queued_posts_stay(s: Stage) -> None:
    await s.begin()
    head = await s.hears()
    command, post = await unanswered_post(s, text="queued")
    if any(it.place == post.place for it in s.got("Opened")):
        s.inject(post, *(invented(s, head + n) for n in (1, 2, 3)))
    await s.quiet()
    replace_log(s)
    refused = await s.gets("Closed", s.cut())
    opening = (await s.sends("Open", refused.at, conversation=s.conversation)).message
    equal("`after` after LogReplaced", opening.after, 0)
    require(opening.seen <= head, "`seen` is a seq of the replaced log")
    require("KnownEvent" not in opening.ext, "Open names an event of the replaced log")
    await s.success(command)
    await s.has_posted("queued")
    await s.hears("in the new log")


def early_welcome(opened: Message, via: Passage) -> Iterable[Message]:
    assert via.pipe
    welcome = via.earlier("Welcome")[0]
    via.pipe.send(False, 0, [welcome.but(ext={})])
    return [opened]


@check("6.2-8", on("Opened").after("Lost", why="cut").then(early_welcome), minor=3)
async def a_client_that_checks_restores_waits_for_welcome(s: Stage) -> None:
    await s.begin()
    if not any("Times" in it.message.ext for it in s.sent("Hello")):
        raise UnsupportedError("the client does not tell that it follows restores")
    hold = s.hold(on("Welcome"))
    since = s.cut()
    seq = await s.chat.say("before Welcome")
    await s.sends("Hello", since)
    await s.within(s.patience / 5, lambda: s.got("Event", since, seq=seq))
    await s.never(lambda: s.reported(seq), "the client uses an event before Welcome, which may name a restore")
    hold.release()
    await s.reports(seq, "before Welcome")


@check("6.2-9", on("Post", body=b"next").change(body=b"lost"))
async def an_acknowledged_post_that_is_lost_is_not_sent_again(s: Stage) -> None:
    await s.begin()
    head = await s.hears()

    def acknowledge(post: Message, via: Passage) -> list[Message]:
        own = {"author": s.user.account, "device": via.earlier("Hello")[-1].device, "post_no": post.post_no}
        event = invented(s, head + 1, body=post.body, ext=post.ext, writer=via.on_stream("Open")[0].writer, **own)
        via.reply(Message("Posted", post_no=post.post_no, seq=event.seq, message_id=event.message_id), event)
        replace_log(s)
        return []

    s.script(once(on("Post").then(acknowledge)))
    await s.posts("lost")
    s.cut()
    await s.gets("Closed")
    # The server answers with `Gap` if the client goes on under its writer.
    await s.posts("next")
    await s.has_posted("next")


def reaction_first(post: Message, via: Passage) -> Iterable[Message]:
    lost = via.earlier("Post", kind="Reaction")[0]
    return [post.but(kind="Reaction", refers_to=lost.refers_to, body=lost.body)]


@check("6.2-10", on("Post", body=b"next").then(reaction_first))
async def a_queued_reaction_to_a_lost_message_is_not_sent(s: Stage) -> None:
    # Until the restart, the client sees another message at the seq of the newest one.
    other = on("Event", body=b"real").change(body=b"lost", message_id=lambda it: it.message_id - 1)
    with s.during(either(other, without_events, on("Open").extend(KnownEvent=None))):
        await s.begin()
        seq = await s.chat.say("real")
        await s.reports(seq, "lost")
        await unanswered_post(s, "react", seq=seq, text="👍")
        await s.kill()
    replace_log(s)
    refused = await s.gets("Closed", await s.start())
    await s.posts("next")
    late = [it for it in s.sent("Post", refused.at, refers_to=bool) if it.place not in s.tap.swallowed]
    require(not late, "after LogReplaced, the client sends a post that refers to a lost event")


@check("6.2-11", on("Close", code="Unavailable").up().change(code="Internal"), minor=3)
async def a_session_with_an_outdated_server_is_closed(s: Stage) -> None:
    restore = restored(s)
    with s.during(on("Welcome").extend(Restore=restore)):
        await s.begin()
        await s.quiet()
        times = (await s.sends("Hello", s.cut())).message.ext.get("Times")
        if not times or times.restored_ms != restore.restored_ms:
            raise UnsupportedError("the client does not tell that it knows a restore")
    older = restore.but(restored_ms=restore.restored_ms - 1)
    for what, named in (("a Welcome without Restore", None), ("a Welcome with an older Restore", older)):

        async def attempt(what: str = what, named: Message | None = named) -> None:
            with s.during(on("Welcome").extend(Restore=named)):
                await closes(s, await s.gets("Welcome", s.cut()), what, "Unavailable")

        await s.undisturbed(attempt)
