"""Sections 10.5 and 10.6: downloads, transfer tokens and avatars."""

import hashlib
import os

from ...errors import equal, require
from ...faults import http_error, on, on_http
from ...message import Message
from ...schema import LIMITS
from ..api import bearer, need_policy, refresh, set_headers, succeed
from ..files import JPEG, File, file_limits, upload, with_files
from ..person import Person, failed, succeeded
from ..world import World, check

FILES = "/v1/files/"


async def _posted(w: World) -> tuple[Person, File, bytes, str]:
    """Returns a person, a file that it has posted, the conversation, and the file's path."""
    await file_limits(w)
    a, chat = await w.alone()
    file = await upload(a, chat.conversation)
    return a, file, chat.conversation, file.path(chat.conversation, (await chat.echo(with_files(file))).seq)


def _directives(answer: Message, name: str, separator: str) -> list[str]:
    return [" ".join(it.split()) for it in answer.headers.get(name, "").lower().split(separator)]


def _is_harmless(answer: Message, media_type: str) -> None:
    """Fails if a browser could run a download, or a shared cache keep it."""
    succeeded(answer)
    equal("Content-Type", answer.headers.get("content-type"), media_type)
    equal("Content-Disposition", _directives(answer, "content-disposition", ";")[0], "attachment")
    equal("X-Content-Type-Options", answer.headers.get("x-content-type-options"), "nosniff")
    policy = _directives(answer, "content-security-policy", ";")
    sources = {it.partition(" ")[2] for it in policy if "-src" in it.partition(" ")[0]}
    require("default-src 'none'" in policy and sources == {"'none'"}, f"the content security policy is {policy}")
    caching = set(_directives(answer, "cache-control", ","))
    require(caching & {"private", "no-store"} and "public" not in caching, f"Cache-Control is {caching}")


@check(
    "10.5-1", on_http("GET", FILES, 404).after("HttpResponse", status=404).become(http_error(404, "NotFound")), minor=2
)
async def a_file_needs_a_visible_message_that_names_it(w: World) -> None:
    await file_limits(w)
    a, b = await w.people(2)
    chat, own = await a.open(await w.group(a)), await w.group(b)
    group = chat.conversation
    early, shared, late, unposted = [await upload(a, group) for _ in range(4)]
    await b.sync(own)
    expected = failed(await b.http("GET", early.path(os.urandom(16), 2)), 404, "NotFound")

    async def is_hidden(what: str, file: File, seq: int) -> None:
        equal(f"the error for {what}", failed(await b.http("GET", file.path(group, seq)), 404, "NotFound"), expected)
        failed(await file.forward(b, own, group, seq), 404, "NotFound")

    before = await chat.say(with_files(early))
    await is_hidden("a stranger", early, before)
    await w.add(a, group, b)
    visible = await chat.say(with_files(shared))
    await b.sync(group)
    await shared.is_served(b, group, visible)
    await is_hidden("a message before the join", early, before)
    await is_hidden("a file of another message", early, visible)
    await is_hidden("a file that is not posted", unposted, visible)
    await is_hidden("a seq without an event", shared, visible + 99)
    await a.change(group, (b, "None"))
    after = await chat.say(with_files(late))
    await is_hidden("a message after the removal", late, after)


@check("10.5-2", set_headers(on_http("GET", FILES), cache_control="public, max-age=3600"), minor=2)
async def a_browser_can_only_save_a_file(w: World) -> None:
    a, file, _, path = await _posted(w)
    for method in ("GET", "HEAD"):
        answer = await a.http(method, path)
        _is_harmless(answer, "application/octet-stream")
        equal(f"the body for {method}", answer.body, file.data if method == "GET" else b"")


@check("10.5-3", succeed(on_http("POST", "/v1/transfer-token", 401), 200), minor=2)
async def a_transfer_token_is_only_for_files(w: World) -> None:
    a, _, group, path = await _posted(w)
    issued, file = succeeded(await a.http("POST", "/v1/transfer-token")), File()
    require(isinstance(issued.get("expires_in"), int) and issued["expires_in"] > 0, "the token has no lifetime")
    token = bearer(issued["token"])
    succeeded(await a.http("GET", path, headers=token))
    succeeded(await a.http("PUT", file.upload_path(group), file.data, token), 201)
    answers = [await a.http("GET", f"/v1/{route}", headers=token) for route in ("devices", "export")]
    answers += [await a.http("POST", f"/v1/{route}", headers=token) for route in ("transfer-token", "log-out")]
    answers.append(await a.http("POST", f"/v1/conversations/{group.hex()}/messages", {"text": "hello"}, token))
    for answer in (*answers, await refresh(a, issued["token"])):
        require(answer.status in (401, 403), f"{answer.request} with a transfer token got {answer}")
    succeeded(await a.http("POST", "/v1/log-out"), 204)
    failed(await a.http("GET", path, headers=token), 401, "Unauthenticated")


@check(
    "10.5-5",
    on("HttpRequest", headers=lambda it: "if-range" in it).edit(lambda it: it.headers.pop("if-range")),
    minor=2,
)
async def a_download_obeys_ranges_and_conditions(w: World) -> None:
    a, file, _, path = await _posted(w)
    tag, size = f'"{file.sha256.hex()}"', file.size
    cases = [
        ({}, 200, 0, size),
        ({"range": "bytes=10-19"}, 206, 10, 20),
        ({"range": "bytes=900-"}, 206, 900, size),
        ({"range": "bytes=-16"}, 206, size - 16, size),
        ({"range": f"bytes=900-{size + 99}"}, 206, 900, size),
        ({"range": "bytes=0-9,20-29"}, 200, 0, size),
        ({"range": "bytes=10-19", "if-range": tag}, 206, 10, 20),
        ({"range": "bytes=10-19", "if-range": '"another"'}, 200, 0, size),
        ({"if-none-match": tag}, 304, 0, 0),
        ({"if-none-match": '"another"'}, 200, 0, size),
    ]
    for headers, status, start, end in cases:
        answer = await a.http("GET", path, headers=headers)
        equal(f"the status and the ETag for {headers}", (answer.status, answer.headers.get("etag")), (status, tag))
        equal(f"the body for {headers}", answer.body, file.data[start:end])
        if status == 206:
            equal("Content-Range", answer.headers.get("content-range"), f"bytes {start}-{end - 1}/{size}")
    succeeded(await a.http("GET", path, headers={"range": f"bytes={size}-"}), 416)


@check("10.6-1", succeed(on_http("PUT", "/v1/account/avatar", 400), 200), minor=2)
async def an_avatar_is_a_small_picture_until_it_is_replaced(w: World) -> None:
    limit = (await file_limits(w))["avatar_bytes"]
    require(limit <= LIMITS["AVATAR"], f"the discovery allows avatars of {limit} bytes")
    a = await w.person()
    need_policy(a, "edit_profile")
    for wrong in (b"\x89PNG\r\n\x1a\n", JPEG[:2], b""):
        answer = await a.http("PUT", "/v1/account/avatar", wrong)
        require(400 <= answer.status < 500, f"an avatar that is no JPEG got {answer}")
    answer = await a.http("PUT", "/v1/account/avatar", JPEG + bytes(limit + 1 - len(JPEG)))
    require(400 <= answer.status < 500, f"an avatar that is too large got {answer}")

    async def get(picture: bytes, status: int) -> Message:
        answer = await a.http("GET", f"/v1/avatars/{a.account}/{hashlib.sha256(picture).hexdigest()[:16]}")
        succeeded(answer, status)
        return answer

    old, new = JPEG + os.urandom(limit - len(JPEG)), JPEG + os.urandom(100)
    for picture in (old, new):
        found = succeeded(await a.http("PUT", "/v1/account/avatar", picture))
        equal("the id of the avatar", found.get("avatar"), hashlib.sha256(picture).hexdigest()[:16])
        answer = await w.eventually(lambda picture=picture: get(picture, 200))  # type: ignore[misc]
        _is_harmless(answer, "image/jpeg")
        equal("the downloaded avatar", answer.body, picture)
    failed(await w.eventually(lambda: get(old, 404)), 404, "NotFound")
    succeeded(await a.http("DELETE", "/v1/account/avatar"), 204)
    failed(await w.eventually(lambda: get(new, 404)), 404, "NotFound")
