"""Sections 5.1 and 7: hosts on the path that are not the server, and responses over HTTP."""

import shutil
from typing import Any

from ... import http
from ...errors import require
from ...faults import http_error, on
from ...message import Message
from ...schema import NUMBERS
from ..scripts import unanswered_post
from ..stage import Stage, check
from ..tap import once

LOG_IN = on("HttpRequest", path="/v1/log-in")
# The planted fault cannot make a client trust a key, so it shows the client the right one.
credulous = on("Handshake", is_genuine=False).change(is_genuine=True)


async def outlasts_strangers(s: Stage, **front: Any) -> None:
    """Starts a client with a queued post at an address that these attributes make foreign."""
    await s.start()
    await unanswered_post(s, text="queued")
    await s.kill()
    usual = {name: getattr(s.front, name) for name in front}
    vars(s.front).update(front)
    s.front.forget_tickets()
    since = await s.start()
    await s.until(lambda: len(s.got("Handshake", since)) > 2 or s.sent("Hello", since), "that the client tries again")
    if not s.front.is_genuine:
        require(not s.sent("Hello|HttpRequest", since), "the client talks to a host whose key does not fit the pin")
    vars(s.front).update(usual)
    await s.until(lambda: s.got("Posted", since), "the queued post, once the server is back")
    await s.has_posted("queued")


@check("5.1-3", on("Post").after("Handshake", is_genuine=False).drop())
@check("7.6-2", credulous)
async def a_wrong_key_gets_no_session_and_costs_no_post(s: Stage) -> None:
    await outlasts_strangers(s, is_genuine=False)


@check("5.1-3", on("Post").after("Handshake", early_code=bool).drop(), carriers=("quic",))
async def a_close_during_the_handshake_costs_no_post(s: Stage) -> None:
    # As an error of QUIC, which is all that a handshake carries, the number has another meaning.
    await outlasts_strangers(s, early_code=NUMBERS["ErrorCode"]["Revoked"])


@check("7.6-2", credulous)
async def a_wrong_key_gets_no_password(s: Stage) -> None:
    s.front.is_genuine = False
    await s.spawn()
    await s.gets("Handshake")
    await s.never(lambda: s.sent("HttpRequest"), "the client sends a request to a host whose key does not fit the pin")


@check("7.1-1", on("HttpResponse", json=lambda it: it and "future" in it).change(json={}))
async def unknown_members_of_a_response_are_ignored(s: Stage) -> None:
    s.script(on("HttpResponse", json=bool).change(json=lambda it: {"future": {"list": [1.5, None]}} | it.json))
    await s.begin()


def portal(status: int, body: bytes, **headers: str) -> Message:
    kind = "application/json" if body.startswith(b"{") else "text/html"
    return http.response(status, {"content-type": kind, **headers}, body, http.request("GET", "/"))


@check("7.2-3", on("HttpResponse", status=401).become(http_error(401, "Unauthenticated")))
async def the_response_of_a_portal_counts_as_a_lost_connection(s: Stage) -> None:
    responses = {
        "a page with the status 401": portal(401, b"<h1>Log in to the network</h1>"),
        "an error without its four members": portal(403, b'{"error": {"code": "Forbidden"}}'),
        "a redirect": portal(307, b"", location="/portal"),
        "a page with the status 200": portal(200, b"<h1>Welcome to the hotel</h1>"),
    }
    for what, response in responses.items():
        with s.during(once(LOG_IN.bounce(response))):
            code = (await s.launch()).as_dict().get("code")
        require(not s.sent("HttpRequest", path="/portal"), "the client follows a redirect")
        # The client may also have tried again.
        is_logged_in = code is None and s.got("HttpResponse", status=200, json=bool)
        require(code == "Offline" or is_logged_in, f"after {what}, the outcome of the log-in is {code or 'success'}")
        if is_logged_in:
            await s.kill()
            shutil.rmtree(s.store)
