"""Section 12.1: the search for messages."""

import os

from ...errors import equal, require
from ...faults import on
from ...message import Message
from ..chat import deletion, edit, reaction
from ..files import file_limits, upload, with_files
from ..views import END_OF_TIME, catch_up, search, search_pages
from ..world import World, check

RESPONSES = on("Response", method="Search", code="None")


@check("12.1-1", RESPONSES.change(body=lambda it: it.body.but(hits=it.body.hits[::-1])), minor=3)
async def a_search_has_exactly_the_matches_newest_first(w: World) -> None:
    _, b, chat, other = await w.pair()
    group = chat.conversation
    first, second = await chat.echo("red apple"), await other.echo("an apple that is red")
    reply = await other.echo("apple", refers_to=first.seq, ext={"Thread": first.seq})
    await chat.say(deletion(await chat.say("deleted apple")))
    await chat.say(edit(pear := await chat.say("apple"), "pear"))
    await chat.say(edit(edited := await chat.say("plum"), "new apple"))
    await chat.say(reaction(pear, "apple"))
    await b.sync(group)
    apples = [edited, reply.seq, second.seq, first.seq]
    for words, filters, expected in (
        ("apple", {}, apples),
        ("red apple", {}, [second.seq, first.seq]),
        ("plum", {}, []),
        ("", {}, [edited, pear, *apples[1:]]),
        ("apple", {"author": b.account}, [reply.seq, second.seq]),
        ("", {"files": True}, []),
        ("apple", {"before_ms": reply.time_ms, "before_id": reply.message_id}, [second.seq, first.seq]),
        ("red", {"from_ms": second.time_ms}, [it.seq for it in (second, first) if it.time_ms >= second.time_ms]),
        ("red", {"from_ms": second.time_ms + 1}, []),
    ):
        equal(f"the hits for {words!r} {filters}", await search(b, words, **filters), expected)
    hits = [hit for page in await search_pages(b, "new") for hit in page.hits]
    equal("the hit of an edited message", [(it.edited, it.message.body) for it in hits], [(True, b"new apple")])


@check("12.1-1", on("Request", method="Search").result(files=False), minor=3)
async def a_search_finds_files_by_their_names(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    file, page = [await upload(a, chat.conversation) for _ in range(2)]
    file.info.name, page.info.kind, page.info.url = "apple.jpg", "Link", "https://example.org/"
    seq = await chat.say(with_files(file, caption="lunch"))
    await chat.say(with_files(page, caption=page.info.url))
    await a.sync(chat.conversation)
    equal("the hits for a caption and a name", await search(a, "apple lunch"), [seq])
    equal("the messages with files", await search(a, "", files=True), [seq])


@check("12.1-1", on("Request", method="Search").result(conversation=None), minor=3)
async def a_search_leaves_out_what_the_account_blocks_or_cannot_see(w: World) -> None:
    a, b = await w.people(2)
    group, direct = await w.group(a), await w.direct(a, b)
    chat = await a.open(group)
    await chat.say("apple before the join")
    await w.add(a, group, b)
    shared, private = await chat.say("apple"), await (await a.open(direct)).say("apple")
    for conversation in (group, direct):
        await b.sync(conversation)
    equal("the hits in all conversations", sorted(await search(b, "apple")), [private, shared])
    equal("the hits in the group", await search(b, "apple", conversation=group), [shared])
    await b.call("Block", account=a.account, blocked=True)
    await b.sync(direct)

    async def finds_nothing() -> None:
        equal("the hits after a block", await search(b, "apple"), [])

    await w.eventually(finds_nothing)
    equal("the hits in the blocked conversation", await search(b, "apple", conversation=direct), [private])


@check("12.1-2", RESPONSES.then(lambda it, via: [it.but(body=it.body.but(total=len(via.earlier("Posted"))))]), minor=3)
async def a_search_reveals_nothing_about_unseen_events(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, foreign = chat.conversation, await a.open(await w.group(a))
    for _ in range(2):
        await chat.say("apple")
    await a.change(group, (b, "None"))

    async def totals(unseen: list[Message]) -> list[int]:
        for conversation in (group, foreign.conversation):
            await catch_up(b, conversation)
        found = []
        for where in (None, group, foreign.conversation, os.urandom(16)):
            pages = await search_pages(b, "apple", conversation=where, limit=1)
            equal("the number of hits", sum(len(it.hits) for it in pages), 2 if where in (None, group) else 0)
            for page in pages:
                require(page.before_id not in [it.message_id for it in unseen], "a position is that of an unseen event")
            found.append(max(max(page.total, page.searched) for page in pages))
        return found

    before = await totals([])
    unseen = [await it.echo("apple") for it in (chat, foreign) for _ in range(5)]
    equal("the progress of the searches after events that the account may not see", await totals(unseen), before)


@check("12.1-3", RESPONSES.when(lambda it, _: not it.body.done).result(before_ms=END_OF_TIME, before_id=0), minor=3)
async def each_response_moves_the_position_back(w: World) -> None:
    a, chat = await w.alone()
    seqs = [await chat.say(words) for words in ("apple", "pear") * 4]
    await a.sync(chat.conversation)
    for limit in (1, 3):
        equal(f"the hits in pages of {limit}", await search(a, "apple", limit=limit), seqs[-2::-2])


@check("12.1-4", on("Request", method="Search", body=lambda it: it.text == "email").result(text="mail"), minor=3)
async def a_search_matches_the_beginnings_of_words(w: World) -> None:
    a, chat = await w.alone()
    texts = ("Mailbox", "e-mail", "email", "東京都", "5€", "c++", "cat", "hi👍", "in\u2060side")
    seqs = {await chat.say(words): words for words in texts}
    await a.sync(chat.conversation)
    for words, expected in (
        ("mAIL", {"Mailbox", "e-mail"}),
        ("email", {"email"}),
        ("box", set()),
        ("京都", {"東京都"}),
        ("東都", set()),
        ("€", {"5€"}),
        ("c#", {"c++", "cat"}),
        ("👍", {"hi👍"}),
        ("inside", {"in\u2060side"}),
        ("+ #", set()),
    ):
        equal(f"the hits for {words!r}", {seqs.get(seq) for seq in await search(a, words)}, expected)


@check("6.11-9", RESPONSES.result(hits=[]), minor=4)
async def an_edit_of_any_type_gives_its_message_a_text(w: World) -> None:
    a, chat = await w.alone()
    seqs = []
    for content_type in ("None", "System", 60):
        seqs.append(await chat.say("pear"))
        await chat.say(edit(seqs[-1], "apple", content_type=content_type))
    await a.sync(chat.conversation)
    equal("the hits for the texts of the edits", await search(a, "apple"), seqs[::-1])
