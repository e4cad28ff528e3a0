"""What an account sees of a conversation now, read after its node has caught up."""

from collections.abc import Callable
from typing import Any

from ..codec import decode
from ..errors import require
from ..message import Message
from .person import Page, Person, values
from .world import World

END_OF_TIME = (1 << 64) - 1


async def catch_up(person: Person, conversation: bytes) -> int:
    """Like `Person.sync`, also for an account that is not a member (ROVE-3.4-11)."""
    chat = person.begin(conversation, Message("Confirm"))
    last = await chat.stream.next("Confirmed|Closed")
    await chat.end()
    return int(last.head if last.struct == "Confirmed" else last.last_seq)


async def inbox(person: Person) -> dict[bytes, Message]:
    """Returns all entries from a new inbox stream. The session must have no other one."""
    stream = person.session.stream("Inbox", Message("InboxOpen"))
    await stream.next("InboxSynced")
    stream.send(Message("End"))
    await stream.next("End")
    return {it.conversation: it for it in stream.seen("InboxLine")}


async def entry(
    w: World, person: Person, conversation: bytes, test: Callable[[Message], object] = bool, what: str = "is current"
) -> Message:
    """Returns an entry with the present head. `test` waits for a change that has no event."""

    async def attempt() -> Message:
        head = await catch_up(person, conversation)
        found = (await inbox(person)).get(conversation, Message("InboxLine", head=-1))
        require(found.head >= head and test(found), f"{person.name} has no inbox entry that {what}: {found}")
        return found

    return await w.eventually(attempt)


def unread(line: Message) -> tuple[int, list[int]]:
    """Returns the number of unread messages of an entry, and the seqs of its mentions."""
    found = line.ext.get("Unread")
    return (found.messages, [it.seq for it in found.mentions]) if found else (0, [])


def standing(line: Message) -> object:
    return line.ext["Standing"].standing if "Standing" in line.ext else None


def settings(message: Message) -> dict[str | int, bytes]:
    """Returns the extension `Settings` of an entry or an event."""
    # The field has the name of a method of `Message`.
    return values("Setting", vars(message.ext["Settings"])["fields"]) if "Settings" in message.ext else {}


async def whole_log(person: Person, conversation: bytes) -> Page:
    return await person.log(conversation, await catch_up(person, conversation))


async def replay(person: Person, conversation: bytes) -> Page:
    """Returns the log as a new conversation stream of a member brings it."""
    await person.sync(conversation)
    chat = await person.open(conversation)
    head, stream = chat.opened.head, chat.stream
    if chat.opened.mode != "Pull":
        await stream.next("Event|Unavailable", lambda it: (it.seq if it.struct == "Event" else it.to) >= head)
    await chat.end()
    return (
        Page(stream.seen("Event|Unavailable"), chat.opened)
        if chat.opened.mode != "Pull"
        else await person.log(conversation, head)
    )


async def related(person: Person, conversation: bytes, first: int, last: int, limit: int = 100) -> list[Message]:
    """Returns all events that belong to these messages, from as many pages as it takes."""
    head, after = await catch_up(person, conversation), first
    events: list[Message] = []
    while after < head:
        fields = {"first": first, "last": last, "after": after, "limit": limit, "seen": head}
        page = await person.page(Message("FetchRelated", None, conversation=conversation, **fields))
        require(page.end.first == after + 1 <= page.end.last, f"{page.end} does not continue after seq {after}")
        require(all(seq <= page.end.last for seq in page.events), f"{page.end} ends before its last event")
        events, after = events + page.frames, page.end.last
    return events


async def search_pages(person: Person, text: str, **fields: Any) -> list[Message]:
    """Returns the responses of a whole search. Each hit gets the note `message`."""
    fields = {"before_ms": END_OF_TIME, "before_id": 0, "limit": 50, **fields}
    pages: list[Message] = []
    while True:
        page = await person.call("Search", text=text, **fields)
        start, end = (fields["before_ms"], fields["before_id"]), (page.before_ms, page.before_id)
        require(page.done or end < start, f"the search moves from {start} to {end} (ROVE-12.1-3)")
        require(len(page.hits) <= fields["limit"], f"a response has {len(page.hits)} hits")
        for hit in page.hits:
            hit.message = decode("Event", hit.event)
            position = (hit.message.time_ms, hit.message.message_id)
            require(
                position < start and (page.done or position >= end),
                f"the hit at {position} is not from {end} to before {start} (ROVE-12.1-1)",
            )
        pages.append(page)
        if page.done:
            return pages
        fields["before_ms"], fields["before_id"] = end


async def search(person: Person, text: str, **fields: Any) -> list[int]:
    """Returns the seqs of all hits, in their order."""
    return [hit.message.seq for page in await search_pages(person, text, **fields) for hit in page.hits]


def require_erased(event: Message) -> None:
    """Fails unless the event is as conversations.md, 6.8, describes an erased one."""
    is_empty = event.matches("Event", content_type="Erased", body=b"", mentions=[])
    require(is_empty and event.ext.keys() <= {"Tag", "Thread", "Expires"}, f"this event is not erased: {event}")


def require_never_got(person: Person, secret: bytes, what: str) -> None:
    """Fails if any frame on a stream of the present session contains these bytes."""
    for stream in person.session.streams:
        for frame in stream.frames:
            require(secret not in frame.raw, f"{person.name} has got {what} in {frame}")
