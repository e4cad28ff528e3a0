"""What the user sees and sends: edits, deletions, reactions, marks, mentions and erasures."""

import time
from typing import Any

from ...codec import encode
from ...errors import UnsupportedError, equal, require
from ...faults import on
from ...message import Message
from ...schema import LIMITS
from ...server.chat import deletion, edit, reaction
from ..scripts import eventually, intolerant, invent_accounts, offline, shown, without_events
from ..stage import Stage, check

# An unknown kind, which a client only counts.
IGNORED = 0x77


async def begin(s: Stage) -> int:
    """Returns the seq of a message of the peer. Skips an adapter without `show`."""
    await s.start()
    s.script(without_events)
    seq = await s.hears("original")
    await s.settled()
    require(seq in await shown(s), "`show` lacks a message that the adapter has reported")
    return seq


async def looks_at(s: Stage, seq: int) -> dict[str, Any] | None:
    """Returns a message as the user sees it after all events so far."""
    await s.hears()
    return (await shown(s)).get(seq)


async def reactions(s: Stage, seq: int) -> list[str]:
    found = (await looks_at(s, seq) or {}).get("reactions")
    if not isinstance(found, list):
        raise UnsupportedError("the client does not show reactions")
    return sorted(map(str, found))


def only_events(s: Stage) -> None:
    """Keeps the journal from telling the client what the events should."""
    s.script(on("InboxLine").change(event=None, ext={}))


@check("6.8-3", on("Event", kind="Deletion").change(kind=IGNORED))
async def a_deletion_is_final(s: Stage) -> None:
    only_events(s)
    seq = await begin(s)
    await s.chat.say(deletion(seq))
    # A server would erase this edit at once.
    s.script(on("Event", body=b"late edit").change(kind="Edit", refers_to=seq))
    await s.chat.say("late edit")
    equal("the deleted message after an edit", await looks_at(s, seq), None)


@check("6.8-4", on("Event", kind="Reaction", body=b"").change(kind=IGNORED))
async def removed_reactions_are_not_shown(s: Stage) -> None:
    only_events(s)
    seq = await begin(s)
    first, *_ = [await s.chat.say(reaction(seq, emoji)) for emoji in "👍🎉🔥"]
    await s.chat.say(deletion(first))
    equal("the reactions after the deletion of one", await reactions(s, seq), sorted("🎉🔥"))
    await s.chat.say(reaction(seq, ""))
    equal("the reactions after an empty one", await reactions(s, seq), [])


@check("6.8-6", on("Event", kind="Deletion").change(kind=IGNORED))
async def a_deleted_text_is_gone_after_a_restart(s: Stage) -> None:
    only_events(s)
    seq = await begin(s)
    await s.chat.say(edit(seq, "edited"))
    await s.chat.say(deletion(seq))
    await s.hears()
    await s.stop()
    s.script(offline())
    await s.start()
    equal("the deleted message, as the store has it", (await shown(s)).get(seq), None)


@check("6.8-6", on("Event", content_type="Erased").change(content_type="Text", body=b"erased"))
async def an_erased_message_is_deleted_and_an_erased_edit_is_ignored(s: Stage) -> None:
    seq = await begin(s)
    s.script(on("Event", body=b"to erase").change(content_type="Erased", body=b""))
    s.script(on("Event", body=b"an edit").change(kind="Edit", refers_to=seq, content_type="Erased", body=b""))
    erased = await s.chat.say("to erase")
    await s.chat.say("an edit")
    equal("the erased message", await looks_at(s, erased), None)
    # Another edit has replaced the erased one, so the client may have removed the old text.
    require(seq in await shown(s), "an erased edit deletes its message")


@check("6.8-8", on("Post").having("Forwarded").change(mentions=[1]))
async def a_forwarded_message_has_no_mentions(s: Stage) -> None:
    await s.begin()
    text = f"@{s.user.handle} and @{s.peer.handle}"
    seq = await s.chat.say(text, mentions=[s.user.account, s.peer.account])
    await s.reports(seq, text)
    await s.do("forward", seq=seq, to=s.conversation.hex())
    post = s.sent("Post")[0].message
    equal(
        "the text, the mentions and Forwarded",
        (post.body, post.mentions, post.ext.get("Forwarded")),
        (text.encode(), [], b""),
    )


@check("6.8-14", on("Event", kind="Reaction").change(body=lambda it: it.body[: LIMITS["REACTION"]]), minor=4)
async def a_long_reaction_is_ignored(s: Stage) -> None:
    seq = await begin(s)
    s.script(on("Event", body=b"long").change(body=b"b" * (LIMITS["REACTION"] + 1)))
    for text in ("a" * LIMITS["REACTION"], "long"):
        await s.chat.say(reaction(seq, text))
    equal("the reactions", await reactions(s, seq), ["a" * LIMITS["REACTION"]])


@check("6.8-16", on("Event", body=b"second edit").change(kind=IGNORED))
async def the_last_edit_counts(s: Stage) -> None:
    only_events(s)
    seq = await begin(s)
    for text in ("first edit", "second edit"):
        await s.chat.say(edit(seq, text))
    equal("the text after two edits", (await looks_at(s, seq) or {}).get("text"), "second edit")


@check("11.1-1", on("Event", body="❤".encode()).change(body="👍".encode()))
async def equal_reactions_count_once(s: Stage) -> None:
    seq = await begin(s)
    for text in ("❤\ufe0f", "❤", "é", "e\u0301"):
        await s.chat.say(reaction(seq, text))
    equal("the number of reactions, of which each came in two spellings", len(await reactions(s, seq)), 2)


@check("6.13-1", on("Event", body=b"**a** `b`").extend(Format=1))
@check("6.13-3", on("Event", body=b"snake_case_name 2*3*4 *.rs").change(body=b"snakecasename 234 .rs"))
async def marks_count_only_with_the_format_and_by_its_rules(s: Stage) -> None:
    await begin(s)
    texts = {
        "**a** `b`": "a b",
        "snake_case_name 2*3*4 *.rs": "snake_case_name 2*3*4 *.rs",
        "*a* _b_ ~~c~~ **d": "a b c **d",
        "`**a**` ** b**": "**a** ** b**",
    }
    marked = {await s.chat.say(text, ext={"Format": 1}): visible for text, visible in texts.items()}
    plain = [await s.chat.say("**a** `b`", ext=ext) for ext in ({}, {"Format": 77})]
    await s.hears()
    messages = {seq: it["text"] for seq, it in (await shown(s)).items()}
    if messages.get(min(marked)) == "**a** `b`":
        raise UnsupportedError("the client does not interpret marks")
    equal("the texts without a known format", [messages.get(seq) for seq in plain], ["**a** `b`"] * 2)
    equal("the texts with marks", {seq: messages.get(seq) for seq in marked}, marked)


async def mentioned(s: Stage, text: str) -> list[int]:
    await s.posts(text)
    return [it.account for it in s.sent("Post", body=text.encode())[0].message.mentions]


async def needs_mentions(s: Stage) -> None:
    if not await mentioned(s, "hello @probe"):
        raise UnsupportedError("the client sends no mentions")


@check("11.2-1", on("Post", body=lambda it: b"otto-bot" in it).change(mentions=[(1 << 40) + 1]))
async def a_mention_is_the_longest_handle(s: Stage) -> None:
    accounts = invent_accounts(s, "probe", "otto", "otto-bot")
    await s.start()
    await needs_mentions(s)
    equal("the mentions of `@otto-bot's`", await mentioned(s, "@otto-bot's turn"), [accounts["otto-bot"]])
    equal("the mentions of `@otto-cat,`", await mentioned(s, "@otto-cat, hi"), [accounts["otto"]])
    equal("the mentions of addresses", await mentioned(s, "@ottoman a@otto @otto.org"), [])


@check("11.2-2", on("Post", body=b"@otto, offline").change(mentions=[]))
async def a_post_without_a_connection_gets_its_mentions_later(s: Stage) -> None:
    accounts = invent_accounts(s, "probe", "otto")
    await s.start()
    await needs_mentions(s)
    with s.during(offline()):
        since = s.cut()
        commands = [s.post("@otto, offline"), s.post("later")]
        await s.sends("Hello", since)
        await s.quiet()
    for command in commands:
        await s.success(command)
    mentions = s.sent("Post", body=b"@otto, offline")[0].message.mentions
    equal("the mentions of the post", [it.account for it in mentions], [accounts["otto"]])
    await s.has_posted("hello @probe", "@otto, offline", "later")


def lasting(response: Message) -> None:
    for profile in response.body.profiles:
        profile.status = profile.status and profile.status.but(until_ms=0)


@check("6.12-2", on("Response", method="GetProfiles", code="None").edit(lasting), minor=2)
async def a_status_is_not_shown_after_its_end(s: Stage) -> None:
    await s.peer.call("SetProfile", status={"text": "lunch"})
    ends: list[float] = []

    def end_soon(response: Message) -> None:
        for profile in response.body.profiles:
            if profile.status:
                ends.append(time.time() + s.patience / 5)
                profile.status.until_ms = int(ends[0] * 1000)

    async def status() -> Any:
        return (await s.do("presence", account=str(s.peer.account))).as_dict().get("status")

    await s.start(opens=False)
    s.script(on("Response", method="GetProfiles", code="None").edit(end_soon))
    await eventually(s, status, lambda it: it or (ends and time.time() > ends[0]), "the status")
    # The client's estimate of the server's clock may be a second late.
    await s.within(ends[0] + 1 - time.time(), lambda: None)
    await eventually(s, status, lambda it: not it, "no status after its end")


@check("6.14-3", on("InboxLine").extend(Erasures=None), minor=4)
@check("6.14-4", on("Response", method="GetErasures").result(pages=[]), minor=4)
async def an_erasure_reaches_a_conversation_that_is_not_open(s: Stage) -> None:
    seq = await begin(s)
    if not s.sent("InboxOpen"):
        raise UnsupportedError("the client does not use the inbox")
    await s.stop()
    await s.chat.say(deletion(seq))
    # The entry then counts nothing as unread, which the client would fetch.
    head = await s.chat.say("after the deletion")
    (other := await s.user.open(s.conversation)).mark(head)
    await s.user.entry(s.conversation, read=head)
    await other.end()
    s.hold(on("Open"))
    since = await s.start(opens=False)
    await s.until(
        lambda: s.got("Response", since, method="GetErasures") or s.got("Event", since, kind="Deletion"),
        "that the client asks for the erasures, or fetches the deletion",
    )
    await eventually(s, lambda: shown(s), lambda it: seq not in it, "that the erased message is gone")


@check("7.12-3", on("Event", kind="MembersChanged").change(ext={}), minor=2)
async def the_texts_of_an_erased_account_are_gone(s: Stage) -> None:
    seq = await begin(s)
    s.script(on("Event", body=b"a message").extend(AccountErased=b""))
    await s.chat.say("a message")
    require(await looks_at(s, seq), "the client acts on AccountErased in a message")
    removal = encode("MembersChanged", Message("MembersChanged", changes=[{"account": s.peer.account}]))
    system = {"content_type": "System", "device": 0, "writer": bytes(16), "post_no": 0, "body": removal}
    s.script(on("Event", body=b"erasure").change(kind="MembersChanged", ext={"AccountErased": b""}, **system))
    await s.chat.say("erasure")
    await eventually(s, lambda: shown(s), lambda it: seq not in it, "that the texts of the erased account are gone")


@check("15.1-1", intolerant(on("Event").having("Data"), "Malformed"), minor=4)
async def invalid_data_counts_as_absent(s: Stage) -> None:
    values: list[Any] = [b"\xff", Message("CustomData", data_type="card", json='{"open": ')]
    for n, value in enumerate(values):
        s.script(on("Event", body=f"data {n}".encode()).extend(Data=value))
    await s.begin()
    for n in range(len(values)):
        await s.hears(f"data {n}")


@check("15.5-1", intolerant(on("Welcome").having("Policy"), "Malformed"), minor=4)
async def unknown_bits_and_an_invalid_policy_change_nothing(s: Stage) -> None:
    for policy in (1 << 60, b"\xff"):
        with s.during(on("Welcome").extend(Policy=policy)):
            await s.start()
            await s.settled()
            await s.do("create_group", title="allowed")
