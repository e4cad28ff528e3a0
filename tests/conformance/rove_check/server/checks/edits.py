"""Section 6.8: edits, deletions and reactions. Also how a server changes extensions (2.5)."""

import os
from typing import Any

from ...codec import decode
from ...errors import equal, require
from ...faults import accept_post, on, recode
from ...message import Message
from ...schema import GREASE, LIMITS
from ..chat import deletion, edit, reaction, text
from ..files import file_limits, upload, with_files
from ..views import entry, related, replay, require_erased, require_never_got, search, whole_log
from ..world import World, check

DATA = {"data_type": "check", "json": '"secret"'}


@check("6.8-1", accept_post("InvalidArgument"))
async def each_kind_refers_only_to_suitable_events(w: World) -> None:
    _, chat = await w.alone()
    message = await chat.say()
    edited, reacted = await chat.say(edit(message, "new")), await chat.say(reaction(message))
    deleted = await chat.say(deletion(gone := await chat.say()))
    for seq in (0, 1, edited, reacted, deleted):
        await chat.refused("InvalidArgument", edit(seq, "newer"))
        await chat.refused("InvalidArgument", reaction(seq))
        if seq != reacted:
            await chat.refused("InvalidArgument", deletion(seq))
        await chat.say("a reply may name any event", refers_to=seq)
    for post in (deletion(reacted), edit(gone, "too late"), reaction(gone), deletion(gone)):
        await chat.say(post)


@check("6.8-1", accept_post("Forbidden"))
async def only_authors_edit_and_admins_also_delete(w: World) -> None:
    a, b, owner, member = await w.pair()
    first, second = await owner.say(), await member.say()
    reacted = await owner.say(reaction(second))
    await owner.refused("Forbidden", edit(second, "not mine"))
    for post in (edit(first, "not mine"), deletion(first), deletion(reacted)):
        await member.refused("Forbidden", post)
    await owner.say(deletion(await member.say(reaction(first))))
    await owner.say(deletion(second))
    await a.change(owner.conversation, (b, "ReadOnly"))
    await member.refused("Forbidden", reaction(first))
    await a.change(owner.conversation, (b, "Admin"))
    await member.say(deletion(first))


@check("6.8-2", on("Refused", code="InvalidArgument").after("Refused").change(code="Forbidden"))
async def an_unseen_event_is_refused_like_a_missing_one(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    unseen = await (await a.open(group)).say()
    head = await w.add(a, group, b)
    chat = await b.open(group)
    for seq in (head + 1, unseen):
        for post in (text("reply", refers_to=seq), edit(seq, "new"), reaction(seq), deletion(seq)):
            await chat.refused("InvalidArgument", post)


@check("6.8-5", on("Event", kind="Edit", content_type="Erased").change(content_type="Text", body=b"secret"))
async def a_deletion_erases_the_message_and_its_edits(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, tag = chat.conversation, os.urandom(16)
    message = await chat.say("secret", mentions=[b.account], ext={"Tag": tag, "Format": 1, GREASE: b"secret"})
    edits = [await chat.say(edit(message, f"secret {number}")) for number in (1, 2)]
    head = await chat.say(deletion(message))
    await b.sync(group)
    await b.connect()
    for page in (await b.log(group, head), await replay(b, group), await a.log(group, head)):
        for seq in (message, *edits):
            require_erased(page.events[seq])
        equal("the tag of the erased message", page.events[message].ext.get("Tag"), tag)
    await entry(w, b, group)
    require_never_got(b, b"secret", "a deleted text")


@check("6.8-7", accept_post("InvalidArgument"))
async def a_client_cannot_post_an_erased_text(w: World) -> None:
    _, chat = await w.alone()
    seq = await chat.say()
    for post in (text(""), text("words"), edit(seq, "new"), reaction(seq)):
        await chat.refused("InvalidArgument", post.but(content_type="Erased"))


@check(
    "6.8-11", on("Event", kind="Reaction", content_type="Erased").change(content_type="Text", body=b"secret"), minor=4
)
async def edits_and_reactions_of_an_unseen_message_come_erased(w: World) -> None:
    a, b = await w.people(2)
    group = await w.group(a)
    chat = await a.open(group)
    message = await chat.say("secret")
    await w.add(a, group, b)
    live = await b.open(group)
    seqs = []
    for post in (reaction(message, "secret"), edit(message, "secret again")):
        seqs.append(await chat.say(post))
        await entry(w, b, group)
    for page in (await whole_log(b, group), await replay(b, group)):
        for seq in seqs:
            require_erased(page.events[seq])
            require_erased(await live.event(seq))
    await related(b, group, message, message)
    equal("the hits for the edit", await search(b, "again"), [])
    require_never_got(b, b"secret", "a text of a message that it may not see")
    equal("the edit for the author", (await whole_log(a, group)).events[seqs[1]].body, b"secret again")


@check("6.8-12", on("Event").having("Replaced").change(body=b"first"), minor=4)
async def an_edit_removes_the_text_that_it_replaces(w: World) -> None:
    a, chat = await w.alone()
    seq = await chat.say("first", mentions=[a.account])
    old, new = await chat.say(edit(seq, "second")), await chat.say(edit(seq, "third"))
    events = (await a.log(chat.conversation, new)).events
    message = events[seq]
    require(not message.body and "Replaced" in message.ext, f"the message is not replaced: {message}")
    require(message.content_type != "Erased", "a replaced message is Erased, so clients would show it as deleted")
    equal("the mentions of the message", [it.account for it in message.mentions], [a.account])
    require_erased(events[old])
    equal("the text of the last edit", events[new].body, b"third")


@check("6.8-12", on("Event").having("Replaced").extend(Files=None), minor=4)
@check("2.5-6", on("Event", kind="Edit").extend(Files=None))
async def a_replaced_message_keeps_its_files_and_the_previews_of_its_links(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    file, kept, dropped = [await upload(a, chat.conversation) for _ in range(3)]
    for page, url in ((kept, "https://example.org/kept"), (dropped, "https://example.net/dropped")):
        page.info.kind, page.info.url = "Link", url
    seq = await chat.say(with_files(file, kept, dropped, caption=f"see {kept.info.url} {dropped.info.url}"))
    last = await chat.say(with_files(file, kept, dropped, caption=f"only {kept.info.url}", kind="Edit", refers_to=seq))
    events = (await a.log(chat.conversation, last)).events
    for event, caption, files in (
        (events[seq], kept.info.url, [file, kept]),
        (events[last], f"only {kept.info.url}", [file]),
    ):
        require("Files" in event.ext, f"the files are missing in {event}")
        equal(f"the files of the {event.kind}", event.ext["Files"].files, [it.ref for it in files])
        body = decode("Attachments", event.body)
        equal(f"the keys in the {event.kind}", [it.key for it in body.files], [it.key for it in files])
        equal(f"the caption of the {event.kind}", body.caption, caption)


@check("6.8-13", on("Post", kind="Deletion").change(kind="Reaction", content_type="Text", body=b"x"), minor=4)
async def an_author_can_always_retract(w: World) -> None:
    a, b, _, chat = await w.pair()
    group = chat.conversation
    first, second, third = [await chat.say() for _ in range(3)]
    reacted = await chat.say(reaction(third))
    await chat.say(reaction(second))
    await a.change(group, (b, "ReadOnly"))
    for post in (deletion(first), deletion(reacted), reaction(second, "")):
        await chat.say(post)
    await a.change(group, (b, "None"))
    await chat.stream.closed("Forbidden")
    await b.begin(group, ext={"Retracts": b""}).say(deletion(second))
    require_erased((await whole_log(a, group)).events[second])

    direct = await b.open(await w.direct(a, b))
    seq = await direct.say()
    await b.call("Block", account=a.account, blocked=True)
    await direct.say(deletion(seq))


@check("6.8-13", on("Event", kind="Deletion").change(body=b"smuggled"), minor=4)
async def a_retraction_carries_nothing_but_its_tag(w: World) -> None:
    a, chat = await w.alone()
    seq = await chat.say()
    await chat.say(reaction(seq))
    for post in (reaction(seq, ""), deletion(seq, content_type="Text", body=b"smuggled")):
        tag = os.urandom(16)
        ext = {"Tag": tag, "Format": 1, "Data": DATA, GREASE: b"smuggled"}
        event = await chat.echo(post.but(mentions=[a.account], ext=ext))
        equal(f"what is left of a {post.kind}", (event.body, event.mentions, event.ext), (b"", [], {"Tag": tag}))


@check("6.8-14", recode("BodyTooLarge", "InvalidArgument"), minor=4)
async def a_reaction_is_short_and_words_need_the_right_to_post(w: World) -> None:
    a, _, owner, member = await w.pair()
    seq = await owner.say()
    await member.refused("BodyTooLarge", reaction(seq, "x" * (LIMITS["REACTION"] + 1)))
    await member.say(reaction(seq, "x" * LIMITS["REACTION"]))
    await a.settle(owner.conversation, MayPost="Admin")
    family = "\u200d".join("👨👩👧👦")
    for emoji in ("👍", "👍🏽👍🏽👍🏽", family, "1\ufe0f\u20e3", "+1", "❤\ufe0f", "🇩🇪"):
        await member.say(reaction(seq, emoji))
    for words in ("ok", "好", "👍👍👍👍", "1234", "👍 👍", "\u200d".join("1234"), "🇩🇪🇩🇪"):
        await member.refused("Forbidden", reaction(seq, words))
    await owner.say(reaction(seq, "ok"))


@check("6.8-15", on("Event", kind="Reaction", content_type="Erased").change(content_type="Text", body=b"+1"), minor=4)
async def a_reaction_is_erased_when_it_or_its_message_is_removed(w: World) -> None:
    a, _, owner, member = await w.pair()
    first, second, third = [await owner.say() for _ in range(3)]
    gone = [await member.say(reaction(seq)) for seq in (first, second, third)]
    gone.append(await member.say(reaction(second, "🎉")))
    kept = [await member.say(reaction(first, "🎉")), await owner.say(reaction(second, "🎉"))]
    await member.say(deletion(gone[0]))
    await member.say(reaction(second, ""))
    head = await owner.say(deletion(third))

    async def erased() -> dict[int, Message]:
        events = (await a.log(owner.conversation, head)).events
        for seq in gone:
            require_erased(events[seq])
        return events

    events = await w.eventually(erased)
    equal("the other reactions", [events[seq].body.decode() for seq in kept], ["🎉", "🎉"])


@check("2.5-6", on("Event", kind="Reaction").extend(Thread=2), minor=4)
async def the_server_corrects_the_extensions_of_a_post(w: World) -> None:
    _, chat = await w.alone()
    root = await chat.echo()
    # The server may have a limit of its own for all messages.
    usual = dict(root.ext)
    reply = await chat.say(refers_to=root.seq, ext={"Thread": root.seq})

    async def becomes(post: Message, ext: dict[Any, Any], expected: dict[Any, Any]) -> None:
        found = dict((await chat.echo(post.but(ext=ext))).ext)
        if post.kind == "Edit" and "Expires" in usual:
            found.pop("Expires", None)
        equal(f"the extensions of a {post.kind} with {ext}", found, expected)

    await becomes(text("x"), {"Thread": reply}, usual | {"Thread": root.seq})
    misplaced = {"Thread": root.seq, "Expires": 600, "Everyone": b""}
    for post in (reaction(root.seq), edit(root.seq, "new")):
        await becomes(post, misplaced | {"Format": 1, GREASE: b"kept"}, {"Format": 1, GREASE: b"kept"})
    await becomes(text("x"), {"Everyone": b"x"}, usual | {"Everyone": b""})
    await becomes(edit(root.seq, "newer"), {"Mentions": b"x", "Everyone": b"x"}, {"Mentions": b"", "Everyone": b""})
    await becomes(deletion(reply), misplaced, {})
    for invalid in (b"\0", b"", b"\2\2", b"\x82"):
        await becomes(text("x"), {"Thread": invalid, "Expires": invalid}, usual)
