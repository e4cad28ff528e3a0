"""Section 7.14: messages that are posted over HTTP."""

import json
import os
from typing import Any
from urllib.parse import urlencode

from ... import http
from ...errors import equal, require
from ...faults import on, on_http
from ...message import Message
from ..api import bearer, succeed
from ..chat import Chat
from ..person import Person, failed, succeeded
from ..world import World, check

FORM = {"content-type": "application/x-www-form-urlencoded"}
MULTIPART = {"content-type": "multipart/form-data; boundary=edge"}


def _path(conversation: bytes) -> str:
    return f"/v1/conversations/{conversation.hex()}/messages"


def _form(**fields: Any) -> bytes:
    return urlencode(fields).encode()


def _multipart(*parts: tuple[str, str]) -> bytes:
    """Returns a form. Each part is the parameters of its `Content-Disposition`, and its value."""
    body = "".join(f"--edge\r\nContent-Disposition: form-data; {names}\r\n\r\n{value}\r\n" for names, value in parts)
    return f"{body}--edge--\r\n".encode()


async def _posts(person: Person, chat: Chat, body: Any, headers: dict[str, str], words: str) -> Message:
    """Returns the event of a request that must post this text."""
    result = succeeded(await person.http("POST", _path(chat.conversation), body, headers), 201)
    event = await chat.event(result["seq"])
    equal(f"the text for the body {body!r:.80}", event.body, words.encode())
    equal("the time in the response", result["time_ms"], event.time_ms)
    require(event.matches("Event", kind="Message", author=person.account), f"the post has become {event}")
    require("Automatic" in event.ext, "the event lacks the extension Automatic")
    return event


@check(
    "7.14-1",
    on("HttpRequest", path=lambda it: it.endswith("/messages")).edit(lambda it: it.headers.pop("idempotency-key")),
    minor=2,
)
async def a_key_posts_one_message(w: World) -> None:
    a, chat = await w.alone()
    path, key, message = _path(chat.conversation), {"idempotency-key": os.urandom(8).hex()}, {"text": "once"}
    first = succeeded(await a.http("POST", path, message, key), 201)
    for node in w.nodes:

        async def repeat(node: Any = node) -> Any:
            return succeeded(
                await w.send(http.request("POST", path, message, key | bearer(a.token)), node, a.name), 201
            )

        again = await w.eventually(repeat)
        equal("seq and time of the repeat", (again["seq"], again["time_ms"]), (first["seq"], first["time_ms"]))
    failed(await a.http("POST", path, {"text": "another"}, key), 409, "PostNoReused")
    equal("the head after the repeats", (await chat.confirm()).head, first["seq"])
    # A key counts only in its conversation, and a wrong seq uses it up.
    other = await w.group(a)
    await a.sync(other)
    failed(await a.http("POST", _path(other), message | {"reply_to": 99}, key), 400, "InvalidArgument")
    failed(await a.http("POST", _path(other), message, key), 409, "PostNoReused")


@check("7.14-4", succeed(on_http("POST", "/v1/conversations/", 400), 201, {"seq": 2, "time_ms": 1}), minor=4)
async def a_form_is_decoded_and_loses_nothing(w: World) -> None:
    a, chat = await w.alone()
    words = "1 + 1 & ü"
    await _posts(a, chat, _form(text=words), FORM, words)
    await _posts(a, chat, _form(text=words, channel="#general", username="ignored"), FORM, words)
    await _posts(a, chat, _form(payload=json.dumps({"text": words, "attachments": []})), FORM, words)
    last = await _posts(a, chat, _multipart(('name="text"', words)), MULTIPART, words)
    secret = os.urandom(8).hex()
    lossy = [
        (_form(text=words, unknown="lost", token=secret), FORM),
        (_form(payload=json.dumps({"text": words, "attachments": [{"text": "lost"}]})), FORM),
        (_form(payload=json.dumps({"text": words, "blocks": [{"type": "divider"}]})), FORM),
        (_multipart(('name="text"', words), ('name="file"; filename="lost.txt"', "lost")), MULTIPART),
        (_form(first="1", token=secret), FORM),
    ]
    for body, headers in lossy:
        failed(await a.http("POST", _path(chat.conversation), body, headers), 400, "InvalidArgument")
    equal("the head after the refused forms", (await chat.confirm()).head, last.seq)
    for text in ("first=1&second=2", "text=words&unknown=kept"):
        await _posts(a, chat, text.encode(), FORM, text)


@check("7.14-5", on("Event").having("Thread").extend(Thread=None), minor=2)
async def a_posted_request_becomes_an_automatic_message(w: World) -> None:
    a, b, chat, _ = await w.pair()
    root = await _posts(a, chat, {"text": "root"}, {}, "root")
    members = {"text": "**reply**", "reply_to": root.seq, "thread": root.seq, "mentions": [b.handle], "format": True}
    reply = await _posts(a, chat, members, {}, "**reply**")
    found = reply.refers_to, reply.ext.get("Thread"), [it.account for it in reply.mentions], reply.ext.get("Format")
    equal("reply_to, thread, mentions and format", found, (root.seq, root.seq, [b.account], 1))
    await _posts(a, chat, b'{"text":"as it is"}', {"content-type": "text/plain"}, '{"text":"as it is"}')
    for headers in ({}, FORM):
        await _posts(a, chat, b"a plain text", headers, "a plain text")
        await _posts(a, chat, b'{"text":"an object"}', headers, "an object")
    if a.session.welcome.minor >= 4:
        body = b'{"text":"data","data_type":"check","data":{"b": 1.50, "a": null}}'
        event = await _posts(a, chat, body, {"content-type": "application/json"}, "data")
        expected = Message("CustomData", data_type="check", json='{"a":null,"b":1.50}')
        equal("the custom data", event.ext.get("Data"), expected)


@check("7.14-5", on_http("POST", "/v1/conversations/", 404).change(status=403), minor=2)
async def each_refused_request_to_post_has_its_error(w: World) -> None:
    a, b, chat, _ = await w.pair()
    group, message = chat.conversation, {"text": "hello"}
    for wrong in ({"text": " \n"}, {"unknown": 1}, {"mentions": ["no-such-" + a.handle]}, {"reply_to": 99}):
        failed(await a.http("POST", _path(group), message | wrong), 400, "InvalidArgument")
    for foreign in (os.urandom(16), await w.group(a)):
        failed(await b.http("POST", _path(foreign), message), 404, "NotFound")
    for role in ("ReadOnly", "None"):
        await a.change(group, (b, role))
        failed(await b.http("POST", _path(group), message), 403, "Forbidden")
