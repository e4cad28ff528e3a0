"""Sections 14.4, 14.5 and 12.2: commits, and sealed posts."""

import os

from ...codec import decode
from ...errors import equal, require
from ...faults import accept_post, accept_request, on
from ...message import Message
from ...relay import Passage
from ...schema import LIMITS
from ..chat import deletion, edit, reaction, text
from ..keys import encrypted_group, fetch_commit, leaves, new_commit, next_epoch, parts, roster, sealed, send_commit
from ..world import World, check


@check("14.4-1", accept_request("Commit", "WrongEpoch"), minor=3)
async def a_commit_needs_the_epoch_the_roster_and_a_fresh_claim(w: World) -> None:
    group, (a, b) = await encrypted_group(w, 2)
    winner, loser = await new_commit(a, group, b), await new_commit(b, group, a)
    await send_commit(a, winner)
    await send_commit(b, loser, "WrongEpoch")
    commit, epoch = await new_commit(a, group, b), (await roster(a, group)).epoch
    future = commit.record.but(info=commit.record.info.but(previous=epoch + 1))
    old_claim = commit.claimed_ms - LIMITS["CLAIM_MS"] - 60_000
    for wrong in (commit.but(record=future), commit.but(roster=commit.roster ^ 1), commit.but(claimed_ms=old_claim)):
        await send_commit(a, wrong, "WrongEpoch")
    before_removal = await new_commit(a, group)
    await a.change(group, (b, "None"))
    await send_commit(a, before_removal, "WrongEpoch")
    equal("the epoch after the rejected commits", (await roster(a, group)).epoch, epoch)
    await next_epoch(a, group)


@check("14.4-2", on("Event", kind="Commit").change(device=0), minor=3)
async def a_commit_becomes_an_event(w: World) -> None:
    group, (a, b) = await encrypted_group(w, 2)
    await a.change(group, (b, "ReadOnly"))
    chat = await a.open(group)
    # A restart, a commit that fits into its event, and one that does not.
    for welcomed, size in (((a,), 100), ((), 100), ((), LIMITS["BODY"])):
        commit = await new_commit(b, group, *welcomed, size=size)
        await send_commit(b, commit)
        after = await roster(a, group)
        event, info = await chat.event(after.head), commit.record.info
        found = event.kind, event.content_type, event.author, event.device, event.post_no
        equal("kind, type, author, device and number", found, ("Commit", "System", b.account, b.device, 0))
        equal("the body", decode("CommitInfo", event.body), info if size == 100 else info.but(commit=b""))
        equal("the epoch and `is_current`", (after.epoch, after.is_current), (event.message_id, True))


def _show_to_all(response: Message, via: Passage) -> list[Message]:
    return [response.but(body=via.earlier("Response", method="FetchCommit", code="None")[0].body)]


@check("14.4-3", on("Response", method="FetchCommit", body=lambda it: it and not it.seq).then(_show_to_all), minor=3)
async def a_record_is_for_the_members_of_its_time(w: World) -> None:
    a, b = [leaf.person for leaf in await leaves(w, 2)]
    group = await w.group(a, is_encrypted=True)
    await next_epoch(a, group)
    before = (await roster(a, group)).head
    equal("the seq of a member's commit", (await fetch_commit(a, group, before))[0].seq, before)
    await b.refused("NotFound", "FetchCommit", conversation=group, until=before)
    await w.add(a, group, b)
    # The record needs several parts in both directions.
    commit = await new_commit(a, group, b, size=LIMITS["COMMIT_PART"] + 1000)
    await send_commit(a, commit)
    during, record = await roster(a, group), commit.record
    await a.change(group, (b, "None"))
    await next_epoch(a, group)
    for person, expected in ((a, record.but(welcome=b"")), (b, record.but(info=record.info.but(commit=b"")))):
        found, fetched = await fetch_commit(person, group, during.head)
        origin = found.seq, found.message_id, found.author, found.device
        equal("seq, message id, author and device", origin, (during.head, during.epoch, a.account, a.device))
        equal(f"the record for {person.name}", fetched, expected)
    for seq in (before, (await roster(a, group)).head):
        equal("the seq of a commit outside the membership", (await fetch_commit(b, group, seq))[0].seq, 0)


@check("14.4-3", on("Response", method="FetchCommit").change(body=Message("FoundCommit")), minor=3)
async def a_record_outlasts_a_block(w: World) -> None:
    a, b = [leaf.person for leaf in await leaves(w, 2)]
    direct = await w.direct(a, b)
    await a.settle(direct, Encrypted=1)
    await next_epoch(a, direct, b)
    await a.call("Block", account=b.account, blocked=True)
    commit = await new_commit(b, direct)
    await send_commit(b, commit)
    seq = (await roster(b, direct)).head
    await a.call("Block", account=b.account, blocked=False)
    equal("the record of a commit during a block", (await fetch_commit(a, direct, seq))[1], commit.record)


@check("14.4-4", accept_request("Commit", "Gap"), minor=3)
async def the_parts_of_a_commit_come_in_order(w: World) -> None:
    group, (a,) = await encrypted_group(w, 1)
    await next_epoch(a, group)
    commit = await new_commit(a, group, size=200)
    first, second, last = parts(commit, 100)
    await a.refused("Gap", "Commit", **second)
    for wrong in (last, second | {"offset": 99}, second | {"size": second["size"] + 1}):
        await a.call("Commit", **first)
        await a.refused("Gap", "Commit", **wrong)
    await a.call("Commit", **first)
    await a.connect()
    await a.refused("Gap", "Commit", **second)
    for part in (first, second, first, second, last):
        await a.call("Commit", **part)
    equal("the record", (await fetch_commit(a, group, (await roster(a, group)).head))[1], commit.record)


@check("14.5-1", accept_post("WrongEpoch"), minor=3)
async def a_post_needs_the_epoch_of_the_present_roster(w: World) -> None:
    group, (a, b) = await encrypted_group(w, 2)
    chat = await a.open(group)
    for post in (text("plain"), sealed(0), sealed(1)):
        await chat.refused("WrongEpoch", post)
    old, epoch = await next_epoch(a, group, b), await next_epoch(a, group)
    seq = await chat.say(sealed(epoch))
    for post in (
        text("plain"),
        text("plain", crypto_epoch=epoch),
        edit(seq, "plain"),
        reaction(seq),
        sealed(epoch + 1),
    ):
        await chat.refused("WrongEpoch", post)
    kinds = {"Message": 0, "Edit": seq, "Reaction": seq}
    for kind, target in kinds.items():
        await chat.refused("WrongEpoch", sealed(old, kind=kind, refers_to=target))
        await chat.say(sealed(epoch, kind=kind, refers_to=target))
    await a.change(group, (b, "None"))
    for kind, target in kinds.items():
        await chat.refused("WrongEpoch", sealed(epoch, kind=kind, refers_to=target))
    await chat.say(deletion(seq))
    await chat.say(sealed(await next_epoch(a, group)))


@check(
    "14.5-2",
    on("Post", body=lambda it: len(it) > LIMITS["BODY"]).bounce(
        Message("Refused", post_no=1, code="BodyTooLarge", consumed=True)
    ),
    minor=3,
)
async def a_sealed_body_may_be_longer_than_a_plain_one(w: World) -> None:
    group, (a,) = await encrypted_group(w, 1)
    chat, epoch, body = await a.open(group), await next_epoch(a, group), os.urandom(LIMITS["SEALED_BODY"])
    message = await chat.echo(sealed(epoch, body))
    edited = await chat.echo(sealed(epoch, body, "Edit", refers_to=message.seq))
    for event in (message, edited):
        equal("type, epoch and body", (event.content_type, event.crypto_epoch, event.body), ("Mls", epoch, body))


def _find_sealed(response: Message, via: Passage) -> list[Message]:
    event = via.earlier("Event", content_type="Mls")[0]
    hit = Message("SearchHit", conversation=via.earlier("Open")[-1].conversation, event=event)
    return [response.but(body=response.body.but(hits=[hit, *response.body.hits]))]


@check("12.2-1", on("Response", method="Search", code="None").then(_find_sealed), minor=3)
async def the_search_finds_no_sealed_message(w: World) -> None:
    a, b = [leaf.person for leaf in await leaves(w, 2)]
    direct = await w.direct(a, b)
    chat = await a.open(direct)
    plain = await chat.say("needle")
    await a.settle(direct, Encrypted=1)
    # A server that looks only at the bytes would take this for a text.
    await chat.echo(sealed(await next_epoch(a, direct, b), b"needle"))

    async def search(**query: object) -> list[int]:
        page = await a.call("Search", limit=100, before_ms=1 << 62, **query)
        hits = list(page.hits)
        while not page.done:
            page = await a.call("Search", limit=100, before_ms=page.before_ms, before_id=page.before_id, **query)
            hits += page.hits
        require(hits, "the search does not find the plain message")
        return [decode("Event", hit.event).seq for hit in hits]

    queries: list[dict[str, object]] = [{"text": "needle"}, {}, {"conversation": direct}, {"author": a.account}]
    for query in queries:
        found = await w.eventually(lambda query=query: search(**query))  # type: ignore[misc]
        equal(f"the seqs of the hits for {query}", found, [plain])
