"""Section 7.11: the export of an account."""

import json
from collections.abc import Callable
from itertools import pairwise
from typing import Any
from urllib.parse import quote

from ...address import base64url
from ...errors import equal, require
from ...faults import on_http
from ...message import Message
from ...relay import Rule
from ...schema import LIMITS
from ..api import is_allowed
from ..chat import deletion, text
from ..files import file_limits, upload, with_files
from ..keys import encrypted_group, next_epoch, sealed
from ..person import Person, field, succeeded
from ..world import World, check

PAGE_BYTES = 256 * 1024
# The types of lines in their order, with the members that each must have.
MEMBERS = {
    "account": "account handle name created_ms",
    "status": "text until_ms",
    "device": "device name created_ms",
    "privacy": "presence activity",
    "conversation": "conversation kind title role read members",
    "block": "account handle",
    "event": "conversation seq kind time_ms author from refers_to message_id",
}


async def _export(person: Person) -> list[Any]:
    """Returns the lines of all pages, without `next`."""
    lines: list[Any] = []
    path = "/v1/export"
    while True:
        answer = await person.http("GET", path)
        succeeded(answer)
        require(answer.headers.get("content-type", "").startswith("application/x-ndjson"), "the type is not NDJSON")
        require(0 < len(answer.body) < PAGE_BYTES, f"a page has {len(answer.body)} bytes")
        lines += [json.loads(line) for line in answer.body.splitlines()]
        if lines[-1]["type"] != "next":
            return lines
        path = "/v1/export?after=" + quote(lines.pop()["after"], safe="")


def _of(lines: list[Any], kind: str, conversation: bytes = b"") -> list[Any]:
    return [it for it in lines if it["type"] == kind and (not conversation or it["conversation"] == conversation.hex())]


def _events(lines: list[Any], conversation: bytes) -> dict[int, Any]:
    return {line["seq"]: line for line in _of(lines, "event", conversation)}


def _has(what: str, line: Any, **members: Any) -> None:
    equal(what, {name: (line or {}).get(name) for name in members}, members)


def _rewrite(change: Callable[[Any], list[Any]]) -> Rule:
    """Returns a fault that replaces each line with a list of lines."""

    def body(answer: Message) -> bytes:
        return b"".join(
            json.dumps(new).encode() + b"\n" for it in answer.body.splitlines() for new in change(json.loads(it))
        )

    return on_http("GET", "/v1/export", 200).change(body=body)


def _without(member: str) -> Rule:
    return _rewrite(lambda line: [{name: value for name, value in line.items() if name != member}])


@check("7.11-1", _rewrite(lambda it: [it, it | {"seq": it["seq"] + 1}] if it["type"] == "event" else [it]), minor=2)
async def the_export_has_the_visible_events_and_no_others(w: World) -> None:
    a, b = await w.people(2)
    chat, private = await a.open(await w.group(a)), await a.open(await w.group(a))
    group = chat.conversation
    await private.say("in another group")
    await chat.say("before the join")
    await w.add(a, group, b)
    await chat.say("visible")
    await chat.say(deletion(await chat.say("deleted")))
    removal = (await a.change(group, (b, "None"))).head
    await chat.say("after the removal")
    await b.entry(group, role="None", head=removal)
    lines = await _export(b)
    equal("the exported seqs", [it["seq"] for it in _of(lines, "event")], list((await b.log(group, removal)).events))
    equal("the exported texts", [it["text"] for it in _of(lines, "event") if it.get("text")], ["visible"])


@check("7.11-2", _without("encrypted"), minor=3)
async def the_export_marks_ciphertexts_and_leaves_them_out(w: World) -> None:
    group, (a,) = await encrypted_group(w, 1)
    chat = await a.open(group)
    await next_epoch(a, group)
    epoch = await next_epoch(a, group)
    # A server that looks only at the bytes would take this for a text.
    message = await chat.say(sealed(epoch, b"like a text"))
    reaction = await chat.say(sealed(epoch, b"\xff", "Reaction", refers_to=message))
    await chat.confirm()
    events = _events(await _export(a), group)
    for seq in (message, reaction):
        _has(f"the sealed event {seq}", events.get(seq), encrypted=True, text=None, body=None, files=None)
    for seq in (message - 2, message - 1):
        _has(f"the commit {seq}", events.get(seq), kind="Commit", text=None, body=None, files=None)


@check("7.11-3", _without("thread"), minor=4)
async def the_export_has_threads_mentions_and_settings(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, root = chat.conversation, await chat.say("root")
    reply = await chat.echo(text("reply", mentions=[b.account], ext={"Thread": root, "Expires": 3600}))
    await a.settle(group, Topic="a topic", Pin=root, MayPost="Admin")
    notify = field("Preference", "Notify", Message("Notify", level="Muted"))
    await a.call("SetPreferences", conversation=group, preferences=[notify, field("Preference", "Favourite", 1)])
    await chat.confirm()
    lines = await _export(a)
    line, expires = _events(lines, group).get(reply.seq, {}), reply.time_ms + 1000 * reply.ext["Expires"]
    _has("the reply", line, thread=root, expires_ms=expires)
    equal("its mentions", [(it["account"], it["handle"]) for it in line.get("mentions", ())], [(b.account, b.handle)])
    (line,) = _of(lines, "conversation", group)
    _has("the settings", line.get("settings"), topic="a topic", pins=[root], may_post="Admin")
    _has("the preferences", line.get("preferences"), favourite=True)
    _has("the preference `notify`", line["preferences"].get("notify"), level="Muted")


def _check_order(lines: list[Any]) -> None:
    known = [line for line in lines if line["type"] in MEMBERS]
    for line in known:
        missing = [name for name in MEMBERS[line["type"]].split() if name not in line]
        require(not missing, f"a line of the type {line['type']} lacks {', '.join(missing)}")
    rank = {kind: number for number, kind in enumerate(MEMBERS)}
    for before, line in pairwise(known):
        if line["type"] == "event":
            # A block stands between its conversation and the events.
            is_next = before.get("conversation") == line["conversation"] and before.get("seq", 0) < line["seq"]
            require(is_next or before["type"] == "block", f"the event {line['seq']} is out of order")
        elif line["type"] != "conversation":
            require(rank[before["type"]] <= rank[line["type"]], f"a line {line['type']} follows {before['type']}")


@check("7.11-4", _without("message_id"), minor=4)
async def the_export_comes_in_pages_of_ordered_lines(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, direct = chat.conversation, await w.direct(a, b)
    await a.call("Block", account=b.account, blocked=True)
    await a.entry(direct, lambda it: "Standing" in it.ext, "with a block")
    if is_allowed(a, "edit_profile"):
        await a.call("SetProfile", status={"text": "away"})
    # More than one page can hold.
    for _number in range(PAGE_BYTES // LIMITS["BODY"]):
        await chat.say("x" * LIMITS["BODY"])
    last = await chat.echo("the last", refers_to=(await chat.confirm()).head, ext={"Format": 1})
    lines = await _export(a)
    _check_order(lines)
    counts = {"account": 1, "status": is_allowed(a, "edit_profile"), "device": 1, "privacy": 1, "conversation": 2}
    equal("the numbers of lines", {kind: len(_of(lines, kind)) for kind in counts}, counts)
    _has("the first line", lines[0], type="account", account=a.account, handle=a.handle, bot=None)
    equal("the blocks", [(it["account"], it["handle"]) for it in _of(lines, "block")], [(b.account, b.handle)])
    (line,) = _of(lines, "conversation", group)
    _has("the group", line, kind="Group", title="check", role="Owner")
    members = {(it["account"], it["handle"], it["role"]) for it in line["members"]}
    equal("its members", members, {(a.account, a.handle, "Owner"), (b.account, b.handle, "Member")})
    equal("its seqs", [it["seq"] for it in _of(lines, "event", group)], list(range(1, last.seq + 1)))
    line = _events(lines, group)[last.seq]
    _has("the last message", line, kind="Message", text="the last", formatted=True, forwarded=None, author=a.account)
    _has("its ids", line, time_ms=last.time_ms, refers_to=last.refers_to, message_id=str(last.message_id))
    equal("its `from`", line["from"], a.handle)


@check("7.11-4", _without("files"), minor=4)
async def the_export_has_the_keys_of_files(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    file = await upload(a, chat.conversation)
    seq = (await chat.echo(with_files(file))).seq
    line = _events(await _export(a), chat.conversation).get(seq, {})
    equal("the caption and the number of files", (line.get("text"), len(line.get("files", ()))), ("a caption", 1))
    _has("the file", line["files"][0], kind="File", name=file.info.name, media_type="image/jpeg", size=file.info.size)
    _has("its ciphertext", line["files"][0], sha256=file.sha256.hex(), sealed_size=file.size, key=base64url(file.key))
