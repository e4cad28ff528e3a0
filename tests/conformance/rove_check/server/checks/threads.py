"""Sections 8.4 and 8.5: threads, and the events that belong to old messages."""

from typing import Any

from ...errors import equal
from ...faults import accept_post, on
from ...message import Message
from ..chat import deletion, edit, reaction, text
from ..person import Person
from ..views import entry, related, unread
from ..world import World, check


def reply(root: int, **fields: Any) -> Message:
    return text("reply", refers_to=root, ext={"Thread": root}, **fields)


def items(line: Message) -> list[tuple[int, int]]:
    """Returns the root and the first unread reply of each thread in an entry."""
    return [(it.thread, it.seq) for it in line.ext["Unread"].mentions] if "Unread" in line.ext else []


async def threads(person: Person, limit: int = 100) -> list[Message]:
    """Returns the threads of all answers together, newest first."""
    found: list[Message] = []
    cursor = b""
    while True:
        answer = await person.call("GetThreads", limit=limit, cursor=cursor)
        found, cursor = found + answer.threads, answer.cursor
        if not cursor:
            return sorted(found, key=lambda it: (it.last_ms, it.last), reverse=True)


@check("8.4-1", on("Post").extend(Thread=None), minor=2)
async def a_reply_is_one_item_for_followers_and_not_unread(w: World) -> None:
    a, b, c = await w.people(3)
    group = await w.group(a, b, c)
    author, chat = await a.open(group), await b.open(group)
    root = await author.say()
    first = await chat.say(reply(root))
    await chat.say(reply(root))
    line = await entry(w, a, group)
    equal("what is unread for the author of the root", (unread(line)[0], items(line)), (0, [(root, first)]))
    equal("what is unread for another member", unread(await entry(w, c, group)), (1, []))
    mention = await author.say(reply(root, mentions=[c.account]))
    await author.say(reply(root))
    for person in (b, c):
        line = await entry(w, person, group)
        equal(f"what is unread for {person.name}", (unread(line)[0], items(line)), (1, [(root, mention)]))


@check("8.4-2", on("InboxLine", read=lambda read: read > 2).extend(Unread={"messages": 0}), minor=2)
async def only_marking_the_thread_removes_its_item(w: World) -> None:
    a, _, author, chat = await w.pair()
    group, root = chat.conversation, await author.say()
    first, second = await chat.say(reply(root)), await chat.say(reply(root))
    head = await chat.say()
    await author.event(head)
    author.mark(head)
    line = await entry(w, a, group, lambda it: it.read == head, "has the new read position")
    equal("the items after Mark", items(line), [(root, first)])
    await a.call("MarkThread", conversation=group, thread=root, read=first)
    await entry(w, a, group, lambda it: items(it) == [(root, second)], "names the next unread reply")
    await a.call("MarkThread", conversation=group, thread=root, read=second)
    await entry(w, a, group, lambda it: not items(it), "has no item for the read thread")


@check(
    "8.4-4",
    on("Response", method="GetThreads").change(body=lambda it: it.body.but(threads=it.body.threads[1:])),
    minor=3,
)
async def the_list_has_the_followed_threads_of_a_member(w: World) -> None:
    a, b, other, own = await w.pair()
    group = own.conversation
    first, second, _ = [await own.say() for _ in range(3)]
    foreign, followed = await other.say(), await other.say()
    await b.call("MarkThread", conversation=group, thread=followed, follow=True)
    await other.say(reply(foreign))
    mine = await own.say(reply(second))
    replies = [await other.echo(reply(root)) for root in (first, first, second)]

    async def listed() -> dict[int, tuple[int, int]]:
        await b.sync(group)
        return {it.root: (it.last, it.unread) for it in await threads(b) if it.conversation == group}

    expected = {first: (replies[1].seq, 2), second: (replies[2].seq, 1), followed: (followed, 0)}
    equal("the last reply and the unread ones of each thread", await listed(), expected)
    equal("the time of the newest thread", (await threads(b, 1))[0].last_ms, replies[2].time_ms)
    await b.call("Block", account=a.account, blocked=True)

    async def without_the_blocked() -> None:
        found = await listed()
        # The server need not list a thread in which the account sees no reply.
        equal("a thread with only blocked replies", found.get(first, (first, 0)), (first, 0))
        equal("a thread whose last reply is blocked", found.get(second), (mine, 0))

    async def without_the_group() -> None:
        equal("the threads of a former member", await threads(b), [])

    await w.eventually(without_the_blocked)
    await a.change(group, (b, "None"))
    await w.eventually(without_the_group)


@check("8.4-5", accept_post("InvalidArgument"), minor=2)
async def a_reply_needs_a_thread_that_its_author_sees(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    old = await a.open(group)
    root = await old.say()
    unseen = await old.say(reply(root))
    head = await w.add(a, group, b)
    new = await b.open(group)
    for seq in (root, unseen, head + 1):
        await new.refused("InvalidArgument", text("reply", ext={"Thread": seq}))
    seen = await old.say(reply(root))
    for seq in (root, seen):
        equal("the root in the event", (await new.echo(ext={"Thread": seq}, refers_to=seen)).ext.get("Thread"), root)


@check("8.5-1", on("Event", kind="Reaction").at("fetch").drop(), minor=2)
async def related_events_come_in_order_and_in_pages(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    chat = await a.open(group)
    first, second, other = [await chat.say() for _ in range(3)]
    early = await chat.say(reply(first))
    await w.add(a, group, b)
    await chat.say(reaction(other))
    answer = await chat.say(reply(first))
    of_first = [answer, await chat.say(reaction(answer)), await chat.say(edit(answer, "new"))]
    visible = list(of_first)
    await chat.say(reply(other))
    of_first = [early, *of_first, await chat.say(edit(first, "new")), await chat.say(reaction(first))]
    deleted = await chat.say(deletion(second))
    head = await chat.say()
    for last, limit, expected in ((first, 100, of_first), (second, 2, [*of_first, deleted])):
        equal("the related seqs", [it.seq for it in await related(a, group, first, last, limit)], expected)
    # The other events belong to a message that the new member may not see.
    found = [it.seq for it in await related(b, group, first, first) if it.content_type != "Erased"]
    equal("the related seqs for a later member", found, visible)
    page = await a.page(Message("FetchRelated", conversation=group, first=first, last=first, after=head, limit=10))
    equal("the page after the head", (page.frames, page.end.first, page.end.last), ([], 0, 0))
