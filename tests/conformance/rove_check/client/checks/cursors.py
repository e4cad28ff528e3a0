"""Sections 6.2, 6.5 and 6.7: the cursor, the inbox, and reports of deliveries."""

from ...errors import UnsupportedError, equal, require
from ...faults import on
from ...message import Message
from ...relay import Passage
from ..scripts import closes, intolerant, pull_mode, rejects, stream, without_events, wrong_code
from ..stage import DisturbedError, Stage, check
from ..tap import Hold, once


async def breaks_order(s: Stage, what: str, *replacement: Message | None) -> None:
    """Sends two messages, with others in place of the first one. `None` is that event itself."""
    s.monitor.expects_violation = True

    async def attempt() -> None:
        opened = await s.settled()
        first = on("Event", body=b"first").at("conversation").when(lambda _, via: via.pipe is opened.pipe)
        s.script(once(first.then(lambda event, _: [it or event for it in replacement])))
        seqs = {text: await s.chat.say(text) for text in ("first", "second")}
        await closes(s, opened, what, "FrameUnexpected")
        for text, seq in seqs.items():
            await s.reports(seq, text)

    await s.undisturbed(attempt)


@check("6.2-1", wrong_code)
async def a_missing_or_repeated_event_is_rejected_and_nothing_is_lost(s: Stage) -> None:
    await s.start()
    await breaks_order(s, "a missing event")
    await breaks_order(s, "a repeated event", None, None)


@check("6.2-2", wrong_code)
async def an_unavailable_range_moves_the_cursor_only_from_its_place(s: Stage) -> None:
    def hide(event: Message, _: Passage) -> list[Message]:
        return [Message("Unavailable", from_=event.seq, to=event.seq, reason="Hidden")]

    s.script(without_events, on("Event", body=b"hidden").then(hide))
    await s.begin()
    await s.chat.say("hidden")
    await s.hears("after the range")
    await breaks_order(s, "a range after a gap", Message("Unavailable", from_=900, to=901, reason="Hidden"))


@check("6.2-15", on("Fetch").drop())
async def events_are_fetched_in_the_mode_pull(s: Stage) -> None:
    pull_mode(s)
    await s.start()
    await s.hears("before the post")
    await s.posts("hello")
    await s.hears("after the post")


async def without_stream(s: Stage) -> Hold:
    """Gives the client a session in which its conversation never opens, but its inbox does."""
    if not s.sent("InboxOpen"):
        raise UnsupportedError("the client does not use the inbox")
    hold = s.hold(on("Open|Fetch|FetchRelated"))
    await s.gets("InboxSynced", s.cut())
    return hold


async def synced(s: Stage, seq: int) -> Message:
    """Waits until the client has got the entry of a seq and `InboxSynced`. Returns the entry."""
    entry = await s.gets("InboxLine", conversation=s.conversation, head=seq)
    await s.gets("InboxSynced", entry.at)
    return entry.message


def wrong_event(opening: Message, via: Passage) -> list[Message]:
    """Names the event of an entry, or without an inbox an old event."""
    entries = via.earlier("InboxLine", event=lambda it: it and b"inline" in it)
    known = [(it.head, it.last_message_id) for it in entries]
    if not via.earlier("InboxOpen"):
        known = [(it.seq, it.message_id) for it in via.earlier("Event")]
    if not known:
        return [opening]
    seq, message_id = known[0]
    return [opening.but(ext=opening.ext | {"KnownEvent": Message("KnownEvent", seq=seq, message_id=message_id)})]


@check("6.2-6", on("Open").having("KnownEvent").then(wrong_event))
async def known_event_names_the_newest_event_after_opened(s: Stage) -> None:
    await s.start()

    async def on_stream() -> Message:
        opened = await s.settled()
        seq = await s.hears()
        await s.quiet()
        if not s.is_alive(opened):
            raise DisturbedError("the client leaves each session")
        return await s.chat.event(seq)

    event = await s.undisturbed(on_stream)

    async def names_it() -> None:
        opening = await s.sends("Open", s.cut(), conversation=s.conversation)
        if not (known := opening.message.ext.get("KnownEvent")):
            raise UnsupportedError("the client does not use KnownEvent")
        equal("KnownEvent", (known.seq, known.message_id), (event.seq, event.message_id))

    await names_it()
    if s.sent("InboxOpen"):
        await without_stream(s)
        await synced(s, await s.chat.say("inline"))
        await s.quiet()
        await names_it()


def skipping_open(opening: Message, via: Passage) -> list[Message] | None:
    entries = via.earlier("InboxLine", event=lambda it: it and b"second" in it)
    return [opening.but(after=entries[-1].head)] if entries else None


@check("6.5-1", on("Open").then(skipping_open))
async def the_event_of_an_entry_is_not_appended_after_a_gap(s: Stage) -> None:
    await s.begin()
    hold = await without_stream(s)
    s.script(on("InboxLine", event=lambda it: it and b"first" in it).drop())
    first, second = await s.chat.say("first"), await s.chat.say("second")
    await synced(s, second)
    await s.quiet()
    hold.discard()
    s.cut()
    await s.reports(first, "first")
    await s.reports(second, "second")


def eager_cursor(opening: Message, via: Passage) -> list[Message]:
    newest = {it.partition: it.last_message_id for it in via.earlier("InboxLine")}
    return [opening.but(cursors=[{"partition": key, "message_id": value} for key, value in newest.items()])]


@check("6.5-3", on("InboxOpen").then(eager_cursor))
async def an_inbox_cursor_waits_for_inbox_synced(s: Stage) -> None:
    await s.begin()
    await without_stream(s)
    s.script(on("InboxSynced").drop())
    seq = await s.chat.say()
    entry = (await s.gets("InboxLine", conversation=s.conversation, head=seq)).message
    await s.quiet()
    cursors = (await s.sends("InboxOpen", s.cut())).message.cursors
    early = [it for it in cursors if it.partition == entry.partition and it.message_id >= entry.last_message_id]
    require(not early, "InboxOpen names the message id of an entry that no InboxSynced has followed")


@check("4.9-2", intolerant(on("InboxLine").having("Unread"), "Malformed"))
async def an_invalid_extension_of_an_entry_counts_as_absent(s: Stage) -> None:
    names = ("Unread", "LastMessage", "Preferences", "Settings", "Changed", "Standing", "Erasures")
    s.script(on("InboxLine").extend(**dict.fromkeys(names, b"\xff")))
    await s.start()
    await s.undisturbed(lambda: stream(s, "inbox"))
    await s.gets("InboxLine")
    # The client must have passed the entries to find this frame.
    await rejects(
        s, "inbox", "an odd frame after the entries", "UnknownFrame", Message("Unknown", type=0x3001, body=b"")
    )
    require(not s.sent("Close", code="Malformed"), "the client rejects an entry with an invalid extension")


def eager_mark(opened: Message, via: Passage) -> list[Message]:
    via.reply(Message("Mark", delivered=opened.head))
    return [opened]


@check("6.7-3", on("Opened").then(eager_mark))
async def an_event_is_not_reported_before_it_has_arrived(s: Stage) -> None:
    await s.begin()
    s.script(without_events)
    s.hold(on("Event", body=b"withheld"))
    seq = await s.chat.say("withheld")
    await s.gets("Opened", s.cut(), head=seq)
    await s.quiet()
    await s.quiet()
    requests = [it.message.body for it in s.sent("Request", method="MarkDelivered")]
    reports = [it.message for it in s.sent("Mark")] + [it for body in requests for it in body.conversations]
    require(all(it.delivered < seq for it in reports), f"the client reports the delivery of seq {seq}, which it lacks")
