"""Section 6.14: the journal of erased texts."""

from ...errors import equal, require
from ...faults import on
from ...message import Message
from ..chat import deletion, edit, reaction
from ..person import Person
from ..views import catch_up, entry
from ..world import World, check


def newest(line: Message) -> int:
    return int(line.ext["Erasures"].newest) if "Erasures" in line.ext else 0


async def journal(w: World, person: Person, conversation: bytes, after: int = 0) -> tuple[list[Message], int]:
    """Returns the erasures up to the end that the inbox entry names, and the new cursor."""
    end = newest(await entry(w, person, conversation))
    erasures: list[Message] = []
    while after < end:

        async def next_page(after: int = after) -> Message:
            cursors = [{"conversation": conversation, "after": after}]
            pages: list[Message] = (await person.call("GetErasures", cursors=cursors)).pages
            equal("the conversations of the pages", [it.conversation for it in pages], [conversation])
            require(pages[0].until > after, f"the journal does not move from {after} to {end}")
            return pages[0]

        page = await w.eventually(next_page)
        erasures, after = erasures + page.erasures, page.until
    return erasures, after


@check("6.14-1", on("InboxLine", role="None").extend(Erasures=None), minor=4)
async def an_erasure_reaches_former_members_and_blockers(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group = chat.conversation
    first, second = await chat.say(), await chat.say()
    direct = await a.open(await w.direct(a, b))
    private = await direct.say()
    await b.call("Block", account=a.account, blocked=True)
    await a.change(group, (b, "None"))
    await chat.say(deletion(first))
    known = newest(await entry(w, b, group, newest, "has Erasures"))

    await b.inbox().next("InboxSynced")
    await chat.say(deletion(await chat.say("after the removal")))
    await catch_up(b, group)
    await direct.say(deletion(private))
    await b.entry(direct.conversation, newest, what="of the blocker with Erasures")
    entries = b.inbox().seen("InboxLine", conversation=group)
    equal("the journal after an erasure that the former member could not see", newest(entries[-1]), known)
    await chat.say(edit(second, "new"))
    await b.entry(group, lambda it: newest(it) > known, what="of the former member with the next erasure")


@check(
    "6.14-2",
    on("Request", method="GetErasures").edit(lambda it: setattr(it.body.cursors[0], "after", 0)),
    minor=4,
)
async def the_journal_has_the_erasures_after_the_cursor(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group = chat.conversation
    first, second, third, fourth = [await chat.say() for _ in range(4)]
    reacted = await chat.say(reaction(third))
    await chat.say(deletion(first))
    edited = await chat.say(edit(second, "new"))
    await chat.say(deletion(reacted))
    erasures, cursor = await journal(w, b, group)
    expected = [("Deleted", first, 0), ("Edited", second, edited), ("Deleted", reacted, 0)]
    equal("the erasures", [(it.kind, it.seq, it.before) for it in erasures], expected)

    await a.change(group, (b, "None"))
    await chat.say(deletion(await chat.say("after the removal")))
    await chat.say(deletion(fourth))
    await entry(w, b, group, lambda it: newest(it) > cursor, "has the new erasure")
    erasures, _ = await journal(w, b, group, cursor)
    equal("the erasures of a former member", [(it.kind, it.seq) for it in erasures], [("Deleted", fourth)])
