"""Section 10.3: uploads."""

import asyncio
import os

import h11

from ... import http
from ...errors import equal, require
from ...faults import on, on_http
from ...message import Message
from ..api import OpenRequest, set_headers, succeed
from ..files import File, file_limits, upload, with_files
from ..person import Person, failed, succeeded
from ..world import World, check

UPLOADS = "/v1/uploads/"


def _offset(answer: Message, status: int, file: File) -> int:
    """Returns the offset in a successful response, whose three fields must agree."""
    succeeded(answer, status)
    what, offset = f"the response to {answer.request.method}", answer.headers.get("upload-offset", "")
    require(offset.isdecimal(), f"{what} has no Upload-Offset")
    equal(f"Upload-Length in {what}", answer.headers.get("upload-length"), str(file.size))
    equal(f"Upload-Complete in {what}", answer.headers.get("upload-complete"), f"?{int(int(offset) == file.size)}")
    return int(offset)


async def _progress(person: Person, conversation: bytes, file: File) -> int | None:
    """Returns the offset of an upload, or `None` if the server does not have it."""
    answer = await person.http("HEAD", file.upload_path(conversation))
    return None if answer.status == 404 else _offset(answer, 204, file)


async def _stall(person: Person, conversation: bytes, file: File) -> OpenRequest:
    """Begins a request for the whole file, and sends only its first 100 bytes."""
    headers = file.piece_headers(0, file.size) | {"content-length": str(file.size)}
    return await OpenRequest.begin(
        person, http.request("PUT", file.upload_path(conversation), file.data[:100], headers)
    )


@check("10.3-1", set_headers(on_http("HEAD", UPLOADS), upload_offset="70001"), minor=2)
async def an_upload_continues_at_the_reported_offset(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file = chat.conversation, File(150_000)
    stored = _offset(await file.put(a, group, 0, 70_000), 204, file)
    require(stored <= 70_000, f"the server reports {stored} of 70000 bytes")
    offset = await _progress(a, group, file) or 0
    require(stored <= offset <= 70_000, f"HEAD reports the offset {offset} after {stored}")
    for what, start in (("the rest", offset), ("a repeat of the rest", offset), ("a repeat of the whole", 0)):
        equal(f"the offset after {what}", _offset(await file.put(a, group, start), 201, file), file.size)
    await file.is_served(a, group, (await chat.echo(with_files(file))).seq)


@check("10.3-2", succeed(on_http("PUT", UPLOADS, 422), 201), minor=2)
async def an_upload_takes_only_the_right_bytes(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file = chat.conversation, File()
    offset = _offset(await file.put(a, group, 0, 400), 204, file)
    for start in (offset + 100, 100 if offset > 100 else offset + 1):
        answer = await file.put(a, group, start, 600)
        failed(answer, 409, "InvalidArgument")
        equal("the offset in the response to a wrong one", answer.headers.get("upload-offset"), str(offset))
    equal("the offset after wrong ones", await _progress(a, group, file), offset)
    headers = {"upload-offset": str(offset), "content-type": "application/partial-upload"}
    answer = await a.http("PATCH", file.upload_path(group), file.data[offset:] + b"more", headers)
    # Two rows of the table apply: the file is longer than declared, and the fields contradict.
    failed(answer, *((400, "InvalidArgument") if answer.status == 400 else (413, "BodyTooLarge")))
    offset = await _progress(a, group, file) or 0
    succeeded(await file.put(a, group, offset if offset < file.size else 0), 201)
    forged = File()
    forged.data = os.urandom(forged.size)
    failed(await forged.put(a, group), 422, "InvalidArgument")
    equal("the progress of an upload with a wrong hash", await _progress(a, group, forged), None)
    await chat.refused("FileMissing", with_files(forged))


@check("10.3-3", succeed(on_http("PUT", UPLOADS).when(lambda it, _: it.status >= 400), 201), minor=2)
async def a_new_request_ends_the_older_one(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file = chat.conversation, File()
    older = asyncio.ensure_future((await _stall(a, group, file)).outcome())
    w.closers.append(older.cancel)

    # Nothing tells when the stalled request has arrived, so a new one may overtake it.
    async def supersede() -> None:
        await file.put(a, group, 0, 100)
        require(older.done(), "the older request for the upload is still open")

    await w.eventually(supersede)
    answer = older.result()
    require(answer is None or answer.status != 201, "the older request reports a complete file")
    succeeded(await file.put(a, group, await _progress(a, group, file) or 0), 201)


@check("10.3-4", on_http("GET", "/v1/discovery").edit(lambda it: it.json["files"].update(file_bytes=5000)), minor=2)
async def the_limits_apply_before_the_body(w: World) -> None:
    limits = await file_limits(w)
    names = ("file_bytes", "files_per_post", "stored_bytes", "unposted_bytes", "avatar_bytes", "uploads", "downloads")
    equal("the limits without a number", [name for name in names if not isinstance(limits.get(name), int)], [])
    a, chat = await w.alone()
    lowest = min(limits["file_bytes"], limits["stored_bytes"], limits["unposted_bytes"])
    if a.session.welcome.minor >= 4:
        announced = a.session.welcome.ext.get("FileBytes"), a.session.welcome.ext.get("MessageFileBytes")
        equal("the limits in Welcome", announced, (lowest, limits["unposted_bytes"]))
    for size in {lowest + 1, limits["file_bytes"] + 1}:
        # The declared body never comes.
        headers = {"upload-length": str(size), "content-length": str(size)}
        answer = await a.http("PUT", File().upload_path(chat.conversation), headers=headers)
        succeeded(answer, 413)
        codes = ["BodyTooLarge"] * (size > limits["file_bytes"])
        codes += ["LimitExceeded"] * (size > min(limits["stored_bytes"], limits["unposted_bytes"]))
        require((answer.json or {}).get("error", {}).get("code") in codes, f"expected {codes}, found {answer}")


@check("10.3-8", set_headers(on_http("PATCH", UPLOADS), upload_length=None), minor=2)
async def each_request_for_an_upload_has_its_response(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file, whole = chat.conversation, File(), File()
    path = file.upload_path(group)
    equal("the progress of an unknown upload", await _progress(a, group, file), None)
    for wrong in ({"upload-length": "many"}, {"upload-complete": "yes"}, {"upload-complete": "?1"}):
        failed(await a.http("PUT", path, file.data[:400], file.piece_headers(0, 400) | wrong), 400, "InvalidArgument")
    succeeded(await a.http("DELETE", path), 204)
    offset = _offset(await a.http("PUT", path, file.data[:400], {"upload-length": str(file.size)}), 204, file)
    headers = {"upload-offset": str(offset), "content-type": "application/partial-upload"}
    _offset(await a.http("PATCH", path, file.data[offset:800], headers), 204, file)
    succeeded(await a.http("DELETE", path), 204)
    equal("the progress of a cancelled upload", await _progress(a, group, file), None)
    equal(
        "the offset after a plain PUT",
        _offset(await a.http("PUT", whole.upload_path(group), whole.data), 201, whole),
        whole.size,
    )
    equal("the progress of a complete upload", await _progress(a, group, whole), whole.size)
    seq = (await chat.echo(with_files(whole))).seq
    succeeded(await a.http("DELETE", whole.upload_path(group)), 204)
    await whole.is_served(a, group, seq)


@check("10.3-8", on("HttpResponse", status=403).change(status=404), minor=2)
async def an_upload_needs_the_right_to_post(w: World) -> None:
    await file_limits(w)
    a, b, chat, _ = await w.pair()
    group = chat.conversation
    equal("the progress of another account's upload", await _progress(b, group, await upload(a, group)), None)
    for foreign in (os.urandom(16), await w.group(a)):
        failed(await File().put(b, foreign), 404, "NotFound")
    for role in ("ReadOnly", "None"):
        await a.change(group, (b, role))
        await b.entry(group, role=role)
        failed(await File().put(b, group), 403, "Forbidden")


@check("10.5-4", succeed(on_http("PUT", UPLOADS).when(lambda it, _: it.status >= 400), 201), minor=2, waits_s=1)
async def a_revocation_ends_a_running_upload(w: World) -> None:
    await file_limits(w)
    a, chat = await w.alone()
    group, file, lost = chat.conversation, File(), await a.log_in(connect=False)
    request = await _stall(lost, group, file)
    # If the revocation overtakes the request, the check proves less, but still passes.
    await w.quiet()
    succeeded(await a.http("DELETE", f"/v1/devices/{lost.device}"), 204)
    request.connection.write(h11.Data(data=file.data[100:]))
    answer = await w.within(request.outcome(), "the upload of a revoked device")
    require(answer is None or answer.status >= 400, f"the upload of a revoked device got {answer}")
    offset = await _progress(a, group, file) or 0
    require(offset <= 100, f"the server has stored {offset} bytes, of which 100 came before the revocation")
