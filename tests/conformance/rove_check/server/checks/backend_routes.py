"""Sections 7.18 and 7.20: the routes of a backend."""

import asyncio
import hashlib
import json
import os
from typing import Any

from ...codec import decode
from ...errors import equal, require
from ...faults import on, on_http
from ..api import succeed
from ..backend import ONE, TWO, Backend, Group, User, new_id, on_app
from ..chat import deletion, reaction
from ..files import File, encrypt, file_limits, upload, with_files
from ..person import failed, succeeded
from ..views import entry, unread, whole_log
from ..world import World, check

# September 2020.
LONG_AGO_MS = 1_600_000_000_000


async def _begin(w: World) -> tuple[Backend, User, Group]:
    app = Backend(w)
    a = await app.user()
    return app, a, await app.group(a)


async def _last_file(app: Backend, group: Group) -> str:
    """Returns the path of the first file of the last message."""
    message = (await app.call("GET", f"{group.path}/messages?order=newest&limit=1"))["messages"][0]
    return f"files/{message['files'][0]['id']}"


@check("7.18-1", succeed(on_http("POST", "/v1/log-in/oidc", 401), 200, {}), minor=4, backends=1)
async def a_token_of_a_backend_adds_one_device(w: World) -> None:
    app = Backend(w)
    a = await app.user()
    body = {"id_token": (await app.call("POST", f"users/{a.user_id}/token"))["token"]}
    key = {"idempotency-key": new_id()}
    first, repeat = [succeeded(await w.http("POST", "/v1/log-in/oidc", body, key)) for _ in range(2)]
    equal("the account and the device of a repeat", (repeat["account"], repeat["device"]), (a.account, first["device"]))
    failed(await w.http("POST", "/v1/log-in/oidc", body, {"idempotency-key": new_id()}), 401, "Unauthenticated")


@check("7.18-6", on_http("POST", "/v1/log-in/oidc", 200).edit(lambda it: it.json.pop("user_id")), **ONE)
async def a_login_names_its_user(w: World) -> None:
    a = await Backend(w).user()
    equal("`user_id` of the login", a.login.get("user_id"), a.user_id)


@check("7.18-4", succeed(on_app("PUT", "%0D", 400), 201, {}), **ONE)
async def what_common_libraries_send_is_accepted(w: World) -> None:
    app, a, group = await _begin(w)
    for body in (b"", b"null", b"[]"):
        await app.call("PUT", f"users/{a.user_id}", body)
    optional = ("title", "topic", "members", "rights", "share_history", "tags", "preserve")
    for change in (dict.fromkeys(optional), b'{"members":[],"rights":[]}'):
        found = await app.call("PUT", group.path, change)
        equal("the title and the members after an empty change", (found["title"], found["member_count"]), ("check", 1))
    await app.say(group, "hello", **dict.fromkeys(("mentions", "format", "files", "reply_to", "thread", "as")))
    equal("the messages", len((await app.call("GET", f"{group.path}/messages?after=&limit=&order="))["messages"]), 1)
    for path in ("users?after=&limit=", "conversations?after=&limit=&order=", "events?after=&limit=&wait=&types="):
        await app.call("GET", path)
    member = f"{group.path}/members/{a.user_id}"
    for switch, is_on in (("False", False), ("True", True), ("", False), ("1", True), ("0", False)):
        await app.call("PUT", member, {"role": None, "handover": None})
        await app.call("DELETE", f"{member}?withdraw={switch}", status=204)
        equal(f"a withdrawal after withdraw={switch}", "Deleted" in (await entry(w, a, group.id)).ext, is_on)
    for path in (f"users/{new_id()}%0D", f"users/%EF%BB%BF{new_id()}", f"conversations/{new_id()}%0A"):
        failed(await app.http("PUT", path), 400, "InvalidArgument")
    failed(await app.http("PUT", group.path, {"tags": ["open\n"]}), 400, "InvalidArgument")


@check("7.18-5", succeed(on_app("GET", "/files/", 404), 200), **TWO)
async def a_backend_reaches_nothing_of_another(w: World) -> None:
    await file_limits(w)
    (app, a, group), other = await _begin(w), Backend(w, 1)
    seq = await (await a.open(group.id)).say(with_files(await upload(a, group.id)))
    by_id, stream = f"conversations-by-id/{group.id.hex()}", f"{group.path}/streams/1"
    requests: list[tuple[str, str, Any]] = [
        ("GET", await _last_file(app, group), None),
        ("GET", f"users/{a.user_id}/export", None),
        ("POST", f"users/{a.user_id}/token", None),
        ("GET", f"{by_id}/messages", None),
        ("PATCH", by_id, {"preserve": True}),
        ("DELETE", f"{by_id}/messages/{seq}", None),
        ("POST", stream, {"offset": 0, "text": "hello"}),
        ("DELETE", stream, None),
        ("POST", f"{group.path}/files?name=a.txt", b"hello"),
        ("POST", f"{group.path}/import", {"messages": [{"id": "1", "time_ms": LONG_AGO_MS, "text": "hello"}]}),
    ]
    for method, path, body in requests:
        failed(await other.http(method, path, body), 404, "NotFound")
    # The deletion of an unknown conversation succeeds.
    await other.call("DELETE", by_id, status=204)
    equal("the last seq afterwards", (await app.call("GET", group.path))["last_seq"], seq)
    equal("the other backend's events of the group", await other.events(group.id), [])


@check("7.18-8", on("HttpRequest").change(path=lambda it: it.path.replace("types=reaction,deletion", "types=")), **ONE)
async def a_filter_leaves_only_its_types(w: World) -> None:
    app, a, group = await _begin(w)
    chat = await a.open(group.id)
    await chat.say(reaction(await chat.say()))
    await chat.say(deletion(await chat.say()))
    found = await app.events(group.id, "reaction,deletion")
    equal("the types of the events", [it["type"] for it in found], ["reaction", "deletion"])
    failed(await app.http("GET", "events?types=messages"), 400, "InvalidArgument")


@check("7.18-9", on_app("GET", "types=report", 200).edit(lambda it: it.json.update(events=[])), **TWO)
async def a_report_reaches_the_backend_with_its_copies(w: World) -> None:
    app = Backend(w)
    a, b = await app.user(), await app.user()
    group = await app.group(a, b)
    chat = await b.open(group.id)
    seq = await chat.say("an insult")
    await a.sync(group.id)
    await a.call("Report", conversation=group.id, account=b.account, events=[seq], reason="Spam", comment="again")
    await chat.say(deletion(seq))
    events = await app.events(group.id, "report")
    equal("the events", [(it["type"], it["seq"], it["user"]) for it in events], [("report", 0, a.user_id)])
    report = events[0]["report"]
    equal("the report", (report["user"], report["reason"], report["comment"]), (b.user_id, "spam", "again"))
    equal("its copies", [(it["seq"], it["text"]) for it in report["messages"]], [(seq, "an insult")])
    equal("its type without a filter", [it["type"] for it in await app.events(group.id) if it["report"]], ["report"])
    equal("the reports for another backend", await Backend(w, 1).events(group.id, "report"), [])


@check("7.20-1", on("HttpRequest").change(path=lambda it: it.path.replace("order=newest", "order=oldest")), **TWO)
async def a_tag_lists_its_conversations_by_their_last_messages(w: World) -> None:
    app, other, tag = Backend(w), Backend(w, 1), new_id()
    first, second, third, closed = [await app.group(tags=[tag, "check"]) for _ in range(4)]
    await other.group(tags=[tag])
    for group in (third, closed, first, second):
        await app.say(group)
        # The clocks of two nodes differ a little.
        await asyncio.sleep(0.1)
    await app.call("PUT", third.path, {"title": "no message"})
    await app.call("PATCH", f"conversations-by-id/{closed.id.hex()}", {"tags": ["check"]})
    for order, groups in (("oldest", (third, first, second)), ("newest", (second, first, third))):
        found = await app.pages(f"conversations?tag={tag}&order={order}&limit=2", "conversations")
        equal(f"the keys with the {order} first", [it["key"] for it in found], [it.key for it in groups])


@check("7.20-2", on_app("GET", "order=newest", 200).edit(lambda it: it.json["messages"].reverse()), **ONE)
async def messages_are_read_backwards(w: World) -> None:
    app = Backend(w)
    group = await app.group()
    seqs = [await app.say(group) for _ in range(6)]
    await app.call("DELETE", f"{group.path}/messages/{seqs.pop(3)}", status=204)
    found = await app.pages(f"{group.path}/messages?order=newest&limit=2", "messages")
    equal("the seqs", [it["seq"] for it in found], seqs[::-1])


@check("7.20-3", on_http("GET", "/v1/files/", 200).change(body=lambda it: it.body[::-1]), **ONE)
async def a_member_decrypts_the_file_of_a_backend(w: World) -> None:
    await file_limits(w)
    app, a, group = await _begin(w)
    content = os.urandom(100_000)
    first, repeat = [await app.call("POST", f"{group.path}/files?name=a.bin", content, 201) for _ in range(2)]
    equal("the id of a repeated upload", repeat["id"], first["id"])
    event = await (await a.open(group.id)).event(await app.say(group, "the invoice", files=[first["id"]]))
    attachments = decode("Attachments", event.body)
    info = attachments.files[0]
    equal("the attachment", (attachments.caption, info.name, info.size), ("the invoice", "a.bin", len(content)))
    expected = encrypt(info.key, content)
    answer = await a.http("GET", f"/v1/files/{group.id.hex()}/{event.seq}/{hashlib.sha256(expected).hexdigest()}")
    succeeded(answer)
    equal("the downloaded ciphertext", answer.body, expected)


@check("7.20-4", on_app("GET", "/files/", 200).change(body=lambda it: it.body[:-1]), **ONE)
async def a_backend_reads_the_file_of_a_member(w: World) -> None:
    await file_limits(w)
    app, a, group = await _begin(w)
    chat, file = await a.open(group.id), await upload(a, group.id, 100_000)
    await chat.say(with_files(file))
    answer = await app.http("GET", await _last_file(app, group))
    succeeded(answer)
    require(encrypt(file.key, answer.body) == file.data, "the download is not the content of the file")
    broken = await upload(a, group.id)
    broken.info.key = File().key
    await chat.say(with_files(broken))
    succeeded(await app.http("GET", await _last_file(app, group)), 422)


def _old(number: int, **members: Any) -> dict[str, Any]:
    return {"id": f"m-{number}", "time_ms": LONG_AGO_MS + number, "text": f"old {number}", **members}


@check("7.20-5", on("Event", body=b"old 1").change(time_ms=LONG_AGO_MS + 9), **ONE)
async def an_import_keeps_times_and_authors_and_is_silent(w: World) -> None:
    app = Backend(w)
    a, b = await app.user(), await app.user()
    group = await app.group(a, b)
    messages = [_old(2, user=b.user_id, reply_to="m-1"), _old(1, user=a.user_id)]
    for batch, expected in ((messages, (2, 0)), ([*messages, _old(3, user=a.user_id)], (1, 2))):
        counts = await app.call("POST", f"{group.path}/import", {"messages": batch})
        equal("the added and the repeated messages", (counts["messages"], counts["repeated"]), expected)
    events = [it for it in (await whole_log(b, group.id)).events.values() if it.kind == "Message"]
    wanted = [(f"old {n}".encode(), LONG_AGO_MS + n, it.account) for n, it in ((1, a), (2, b), (3, a))]
    equal("the imported messages", [(it.body, it.time_ms, it.author) for it in events], wanted)
    equal("the target of the reply", events[1].refers_to, events[0].seq)
    equal("the unread messages", unread(await entry(w, b, group.id)), (0, []))
    equal("the messages among the backend's events", await app.events(group.id, "message"), [])


@check("7.20-6", succeed(on_app("POST", "/import", 409), 200, {}), **ONE)
async def an_import_with_one_wrong_message_adds_nothing(w: World) -> None:
    app, a, group = await _begin(w)
    path, outsider = f"{group.path}/import", await app.user()
    await app.call("POST", path, {"messages": [_old(5)]})
    head = await a.sync(group.id)
    for wrong, status, code in (
        (_old(7, text=" "), 400, "InvalidArgument"),
        (_old(7, user=outsider.user_id), 403, "Forbidden"),
        (_old(4), 409, "InvalidArgument"),
    ):
        failed(await app.http("POST", path, {"messages": [_old(6), wrong]}), status, code)
    equal("the head", await a.sync(group.id), head)


@check("7.20-7", on_app("GET", "/export", 200).change(body=lambda it: it.body.split(b"\n")[0]), **ONE)
async def a_backend_exports_its_user(w: World) -> None:
    app, a, group = await _begin(w)
    await (await a.open(group.id)).say("my words")
    answer = await app.http("GET", f"users/{a.user_id}/export")
    succeeded(answer)
    lines = [json.loads(line) for line in answer.body.splitlines()]
    equal("the first line", (lines[0]["type"], lines[0].get("user")), ("account", a.user_id))
    found = [(it["conversation"], it["settings"].get("key")) for it in lines if it["type"] == "conversation"]
    equal("the conversations with their keys", found, [(group.id.hex(), group.key)])
    found = [(it["text"], it.get("user")) for it in lines if it.get("kind") == "Message"]
    equal("the messages with their authors", found, [("my words", a.user_id)])
