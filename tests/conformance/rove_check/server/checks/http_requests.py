"""Sections 7.1, 7.2 and 7.6: the routes, limits and errors of the HTTP API, and the discovery."""

import os
from typing import Any

from ...address import from_base64url
from ...carriers import webtransport
from ...errors import equal, require
from ...faults import http_error, on, on_http
from ...message import Message
from ...schema import NUMBERS
from ..api import bearer, is_allowed, log_in, refresh, set_headers, succeed
from ..files import JPEG, File, with_files
from ..person import Person, failed, succeeded
from ..world import World, check, new_handle

# ROVE-7.1-2, for a body and for the header fields.
LIMIT = 16 * 1024
JSON = {"content-type": "application/json"}
OPEN_ROUTES = ("/v1/discovery", "/v1/push", "/healthz", "/openapi.json", "/j")


def _routes_with_tokens(minor: int, has_files: bool) -> list[tuple[str, str, Any]]:
    """Returns well-formed requests that need a token. Those for optional services are left out."""
    proof, conversation, file = {"password": "some password"}, os.urandom(16), File()
    routes: list[tuple[str, str, Any]] = [
        ("POST", "/v1/log-out", None),
        ("PUT", "/v1/password", proof | {"new_password": "other password"}),
        ("POST", "/v1/recovery-codes", proof),
        ("GET", "/v1/export", None),
        ("POST", "/v1/delete-account", proof),
        ("GET", "/v1/devices", None),
        ("DELETE", f"/v1/devices/{1 << 40}", None),
        ("GET", "/v1/notifications", None),
        ("POST", f"/v1/conversations/{conversation.hex()}/messages", {"text": "hello"}),
    ]
    if has_files:
        routes += [
            ("POST", "/v1/transfer-token", None),
            ("PUT", file.upload_path(conversation), file.data),
            ("DELETE", file.upload_path(conversation), None),
            ("GET", file.path(conversation, 2), None),
            ("PUT", "/v1/account/avatar", JPEG),
            ("DELETE", "/v1/account/avatar", None),
            ("GET", f"/v1/avatars/1/{'0' * 16}", None),
        ]
    if minor >= 4:
        routes += [("GET", "/v1/log-in-methods", None), ("POST", "/v1/permit-key-reset", proof)]
    return routes


async def _use_routes(w: World) -> None:
    a, chat = await w.alone()
    minor, group = a.session.welcome.minor, chat.conversation
    has_files = "files" in succeeded(await w.http("GET", "/v1/discovery"))
    for path in OPEN_ROUTES + ("/v1/sign-on",) * (minor >= 4):
        succeeded(await w.http("GET", path))
    ready = await w.http("GET", "/readyz")
    require(ready.status in (200, 503), f"GET /readyz got {ready}")
    for method, path, body in _routes_with_tokens(minor, has_files):
        failed(await w.http(method, path, body), 401, "Unauthenticated")
    for path in ("/v1/devices", "/v1/export") + ("/v1/log-in-methods",) * (minor >= 4):
        succeeded(await a.http("GET", path))
    succeeded(await a.http("POST", f"/v1/conversations/{group.hex()}/messages", {"text": "hello"}), 201)
    if has_files:
        file = File()
        succeeded(await a.http("POST", "/v1/transfer-token"))
        succeeded(await file.put(a, group, 0, 100), 204)
        succeeded(await a.http("HEAD", file.upload_path(group)), 204)
        succeeded(await file.put(a, group, 100), 201)
        await file.is_served(a, group, (await chat.echo(with_files(file))).seq)
        succeeded(await a.http("DELETE", file.upload_path(group)), 204)
        if is_allowed(a, "edit_profile"):
            succeeded(await a.http("PUT", "/v1/account/avatar", JPEG))
            succeeded(await a.http("DELETE", "/v1/account/avatar"), 204)
    tokens = succeeded(await refresh(a, a.refresh_token))
    succeeded(await a.http("POST", "/v1/log-out", headers=bearer(tokens["access_token"])), 204)


@check("7.1-6", succeed(on_http("GET", "/v1/export", 401), 200), name="the routes work over HTTP/1.1", minor=2)
async def the_routes_work_over_http_1(w: World) -> None:
    await _use_routes(w)


@check(
    "7.1-6",
    on_http("POST", "/v1/log-out", 204).change(status=200),
    name="the routes work over HTTP/3",
    minor=2,
    carriers=("webtransport", "quic"),
)
async def the_routes_work_over_http_3(w: World) -> None:
    connection = await w.within(webtransport.connect_http(w.nodes[0]), "the handshake of HTTP/3")
    w.closers.append(connection.close)
    w.transport = connection.fetch
    await _use_routes(w)


@check("7.1-2", succeed(on("HttpResponse", status=431), 200))
async def bodies_and_header_fields_have_limits(w: World) -> None:
    longest = b'{"refresh_token":"unknown"}'.ljust(LIMIT)
    failed(await w.http("POST", "/v1/refresh", longest, JSON), 401, "Unauthenticated")
    failed(await w.http("POST", "/v1/refresh", longest + b" ", JSON), 413, "BodyTooLarge")
    # The declared body never comes.
    declared = JSON | {"content-length": str(LIMIT + 1)}
    failed(await w.http("POST", "/v1/refresh", headers=declared), 413, "BodyTooLarge")
    succeeded(await w.http("GET", "/v1/discovery", headers={"x-padding": "x" * (LIMIT - 1024)}))
    failed(await w.http("GET", "/v1/discovery", headers={"x-padding": "x" * LIMIT}), 431, "LimitExceeded")
    failed(await w.http("GET", "/v1/discovery?padding=" + "x" * LIMIT), 431, "LimitExceeded")


def _has_error_body(answer: Message) -> None:
    what, error = f"{answer.request.method} {answer.request.path}", (answer.json or {}).get("error")
    require(answer.status >= 400 and isinstance(error, dict), f"{what}: expected an error body, found {answer}")
    assert isinstance(error, dict)
    forms = {"code": str, "number": int, "message": str, "retry_after_ms": int}
    equal(f"{what}: the members of the error", {name: type(error.get(name)) for name in forms}, forms)
    equal(f"{what}: the number of {error['code']}", error["number"], NUMBERS["ErrorCode"].get(error["code"]))


@check("7.1-3", on("HttpResponse", status=405).change(json=None, body=b"Method Not Allowed"))
async def each_rejection_has_an_error_body(w: World) -> None:
    a = await w.person(connect=False)
    requests: list[tuple[str, str, Any, dict[str, str]]] = [
        ("GET", "/v1/no-such-path", None, {}),
        ("GET", "/v1/sign-up", None, {}),
        ("POST", "/v1/discovery", None, {}),
        ("POST", "/v1/refresh", None, {}),
        ("POST", "/v1/refresh", b"\xff", JSON),
        ("POST", "/v1/refresh", [], {}),
        ("GET", "/v1/devices", None, {"authorization": "Basic eA=="}),
        ("DELETE", "/v1/devices/no-number", None, {}),
        ("DELETE", "/v1/devices/%ff", None, {}),
        ("POST", "/v1/conversations/no-id/messages", {"text": "hello"}, {}),
        ("GET", "/v1/files/no-id/no-seq/no-hash", None, {}),
        ("GET", "/v1/session", None, {}),
    ]
    for method, path, body, headers in requests:
        _has_error_body(await a.http(method, path, body, headers))


@check("7.1-7", set_headers(on_http("GET", "/v1/devices"), cache_control=None), minor=4)
async def no_cache_may_store_a_response(w: World) -> None:
    a = await w.person(connect=False)
    answers = [
        await a.http("GET", f"/v1/{path}") for path in ("devices", "export", "discovery", "push", "no-such-path")
    ]
    answers += [await w.http("GET", "/v1/devices"), await w.http("GET", "/v1/sign-up")]
    answers += [await a.http("POST", "/v1/transfer-token"), await refresh(a, a.refresh_token)]
    for answer in answers:
        directives = [it.strip() for it in answer.headers.get("cache-control", "").lower().split(",")]
        require("no-store" in directives, f"the response to {answer.request} lacks Cache-Control: no-store")


@check(
    "7.2-1", on_http("POST", "/v1/log-in", 401).after("HttpResponse", status=401).become(http_error(404, "NotFound"))
)
async def an_unknown_handle_looks_like_a_wrong_password(w: World) -> None:
    a = await w.person(connect=False)
    wrong, unknown = [await log_in(w, handle, "a wrong password") for handle in (a.handle, new_handle())]
    failed(wrong, 401, "Unauthenticated")
    equal("the response to an unknown handle", (unknown.status, unknown.json), (wrong.status, wrong.json))
    equal("the header fields for an unknown handle", sorted(unknown.headers), sorted(wrong.headers))


async def _sign_up_fails(a: Person, status: int, code: str, **members: Any) -> None:
    body = {"handle": new_handle(), "password": a.password, **members}
    failed(await a.wire.http("POST", "/v1/sign-up", body), status, code)


@check("7.2-4", on("HttpResponse", status=415).change(status=400))
async def each_error_has_its_code_and_status(w: World) -> None:
    a = await w.person(connect=False)
    failed(await w.http("POST", "/v1/log-in", b"{no JSON", JSON), 400, "Malformed")
    failed(await w.http("POST", "/v1/log-in", {"handle": a.handle}), 400, "InvalidArgument")
    await _sign_up_fails(a, 400, "InvalidArgument", handle=7)
    await _sign_up_fails(a, 400, "InvalidArgument", password="short")
    await _sign_up_fails(a, 409, "NameTaken", handle=a.handle)
    failed(await w.http("GET", "/v1/devices", headers=bearer("unknown")), 401, "Unauthenticated")
    failed(await a.http("POST", "/v1/recovery-codes", {"password": "a wrong password"}), 403, "Forbidden")
    failed(await a.http("GET", "/v1/no-such-path"), 404, "NotFound")
    failed(await a.http("GET", "/v1/log-in"), 405, "Unsupported")
    plain = {"content-type": "text/plain"}
    failed(await w.http("POST", "/v1/refresh", {"refresh_token": "unknown"}, plain), 415, "Unsupported")
    if not succeeded(await w.http("GET", "/v1/push"))["services"]:
        failed(await a.http("DELETE", "/v1/push"), 404, "NotFound")


@check("7.6-1", on_http("GET", "/v1/discovery").edit(lambda it: it.json.update(pins=["A" * 43])))
async def the_discovery_lists_nodes_and_pins(w: World) -> None:
    forms = {"node": int, "address": str, "region": str, "load": int, "healthy": bool, "draining": bool}
    for path in ("/v1/discovery", "/v1/discovery?region=north"):
        found = succeeded(await w.http("GET", path))
        nodes, pins = found.get("nodes"), found.get("pins")
        require(nodes and isinstance(nodes, list) and isinstance(pins, list), "the discovery lacks nodes or pins")
        for node in nodes:
            equal("the members of a node", {name: type(node.get(name)) for name in forms}, forms)
            require(node["address"].rpartition(":")[2].isdecimal(), f"the address {node['address']!r} has no port")
        health = [node["healthy"] for node in nodes]
        equal("`healthy` in the order of the nodes", health, sorted(health, reverse=True))
        require(all(len(pin) == 43 and len(from_base64url(pin)) == 32 for pin in pins), "a pin is no SHA-256")
        # The connection has proven one of the pins in the address.
        require(not w.nodes[0].pins or set(pins) & set(w.nodes[0].pins), "no pin is that of the server's key")
