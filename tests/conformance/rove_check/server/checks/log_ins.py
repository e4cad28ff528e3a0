"""Sections 7.1, 7.3, 7.10 and 7.12: sign-ups, log-ins, passwords, and deleted accounts."""

import os
import unicodedata
from typing import Any

from ...address import base64url, from_base64url
from ...errors import equal, require
from ...faults import on_http
from ...message import Message
from ..api import is_rejected, log_in, need_policy, refresh, succeed
from ..person import Person, failed, succeeded
from ..world import World, check, new_handle

PASSWORD, NEW_PASSWORD = os.urandom(12).hex(), os.urandom(12).hex()


def _new_key() -> dict[str, str]:
    return {"idempotency-key": os.urandom(8).hex()}


async def _sign_up(w: World, handle: str, password: str = PASSWORD, key: dict[str, str] | None = None) -> Message:
    return await w.http("POST", "/v1/sign-up", {"handle": handle, "password": password}, key or _new_key())


def _person(w: World, handle: str, secrets: Any, password: str = PASSWORD) -> Person:
    return Person(w, w.nodes[0], "A", handle, password, secrets)


async def _secret_is_invalid(person: Person) -> None:
    session = await person.dial()
    session.stream("Control", person.hello())
    end = await session.until(lambda: session.end or next(iter(session.control.seen("Welcome")), None), "an answer")
    require(end.matches("Close", code=lambda it: it in ("Unauthenticated", "Revoked")), f"an old secret got {end}")


async def _is_revoked(w: World, person: Person) -> None:
    await person.session.closed("Revoked")
    await w.eventually(lambda: is_rejected(person, person.token))
    await _secret_is_invalid(person)


@check(
    "7.1-4",
    on_http("POST", "/v1/log-in").after("HttpResponse", status=200).edit(lambda it: it.json.update(device=1 << 40)),
)
async def a_repeat_with_its_key_gets_the_same_device(w: World) -> None:
    handle, seen = new_handle(), set()
    for path, status in (("/v1/sign-up", 201), ("/v1/log-in", 200)):
        body, key = {"handle": handle, "password": PASSWORD}, _new_key()
        lost, again = [_person(w, handle, succeeded(await w.http("POST", path, body, key), status)) for _ in range(2)]
        equal(f"account and device in the repeat of {path}", (again.account, again.device), (lost.account, lost.device))
        require(again.device not in seen, "a log-in with a new key got an old device")
        seen.add(again.device)
        require(again.secret != lost.secret and again.token != lost.token, "the repeat has the first secrets")
        await again.connect()
        succeeded(await again.http("GET", "/v1/devices"))
        await _secret_is_invalid(lost)
        await is_rejected(lost, lost.token)
        failed(await refresh(lost, lost.refresh_token), 401, "Unauthenticated")
    for wrong in ("two words", "x" * 129):
        failed(await log_in(w, handle, PASSWORD, {"idempotency-key": wrong}), 400, "InvalidArgument")


@check(
    "7.1-5",
    succeed(on_http("POST", "/v1/sign-up").when(lambda it, _: it.status >= 400), 201, {"account": 1, "device": 1}),
)
async def a_repeat_with_another_password_gets_nothing(w: World) -> None:
    handle, first_key, second_key = new_handle(), _new_key(), _new_key()
    a = _person(w, handle, succeeded(await _sign_up(w, handle, key=first_key), 201))
    devices = [succeeded(await log_in(w, handle, PASSWORD, second_key))["device"] for _ in range(2)]
    equal("the device of a repeat with the right password", devices[1], devices[0])
    for answer in (
        await _sign_up(w, handle, NEW_PASSWORD, first_key),
        await log_in(w, handle, NEW_PASSWORD, second_key),
    ):
        require(400 <= answer.status < 500, f"a repeat with another password got {answer}")
        require(not {"account", "device", "device_secret"} & set(answer.json or ()), f"{answer} names the device")
    await a.connect()


@check("7.3-3", on_http("POST", "/v1/sign-up", 400).edit(lambda it: it.json["error"].update(message="invalid")))
async def a_handle_has_only_allowed_characters(w: World) -> None:
    for character in " :@\a\u200b\u202e€😀":
        error = failed(await _sign_up(w, f"{new_handle()}{character}x"), 400, "InvalidArgument")
        message = error.get("message", "")
        is_named = character in message or f"{ord(character):x}" in message.lower()
        require(is_named, f"the message does not name U+{ord(character):04X}: {message!r}")
    for handle in ("\u0301" + new_handle(), "", new_handle().ljust(65, "x"), "everyone", "\u0435veryone"):
        failed(await _sign_up(w, handle), 400, "InvalidArgument")
    succeeded(await _sign_up(w, new_handle() + "!~éж中"), 201)


@check("7.3-4", succeed(on_http("POST", "/v1/sign-up", 409), 201))
async def a_handle_that_looks_like_another_is_taken(w: World) -> None:
    stem = new_handle()
    a = _person(w, stem + "al", succeeded(await _sign_up(w, stem + "al"), 201))
    await a.connect()
    similar = [stem + "\u0430l", stem + "a1"]
    for handle in (*similar, a.handle.upper()):
        failed(await _sign_up(w, handle), 409, "NameTaken")
    found = await a.call("FindAccounts", handles=similar)
    require(all(it.account != a.account for it in found.accounts), "a similar handle finds the account")
    failed(await log_in(w, similar[0], PASSWORD), 401, "Unauthenticated")
    equal(
        "the account of an equal handle",
        succeeded(await log_in(w, stem.upper() + "ａl", PASSWORD))["account"],
        a.account,
    )


@check("7.3-5", on_http("POST", "/v1/recovery-codes").change(status=403), minor=3)
async def a_password_counts_in_its_normal_form(w: World) -> None:
    handle, normal = new_handle(), f"Café {PASSWORD}"
    typed = "\ufeff" + unicodedata.normalize("NFD", normal).replace(" ", "\u00a0") + "\r\n"
    a = _person(w, handle, succeeded(await _sign_up(w, handle, typed), 201))
    succeeded(await log_in(w, handle, normal))
    succeeded(await a.http("POST", "/v1/recovery-codes", {"password": normal.replace(" ", "\u2003") + "\n"}))
    for other in (normal + " ", normal.replace("C", "Ｃ")):
        failed(await log_in(w, handle, other), 401, "Unauthenticated")


@check("7.3-6", on_http("POST", "/v1/log-in").edit(lambda it: it.json.pop("access_expires_in_s")))
async def a_sign_up_and_a_log_in_return_all_secrets(w: World) -> None:
    handle = new_handle()
    first, second = succeeded(await _sign_up(w, handle), 201), succeeded(await log_in(w, handle, PASSWORD))
    for secrets in (first, second):
        person, lifetime = _person(w, handle, secrets), secrets.get("access_expires_in_s")
        require(isinstance(lifetime, int) and lifetime > 0, f"access_expires_in_s is {lifetime!r}")
        is_exact = base64url(from_base64url(secrets["device_secret"])) == secrets["device_secret"]
        require(is_exact and len(person.secret) == 32, "device_secret is not 32 bytes in base64url without padding")
        equal("the account in Welcome", (await person.connect()).welcome.account, first["account"])
        succeeded(await person.http("GET", "/v1/devices"))
        succeeded(await refresh(person, person.refresh_token))
    require(first["device"] != second["device"], "the log-in has not created a device")


async def _codes(person: Person) -> list[str]:
    codes: list[str] = succeeded(await person.http("POST", "/v1/recovery-codes", {"password": person.password}))[
        "codes"
    ]
    equal("the number of different codes", len(set(codes)), 10)
    return codes


async def _reset(w: World, code: str) -> Message:
    return await w.http("POST", "/v1/reset-password", {"code": code, "new_password": NEW_PASSWORD})


async def _code_is_invalid(w: World, code: str, why: str) -> None:
    answer = await _reset(w, code)
    require(400 <= answer.status < 500, f"a code that {why} got {answer}")


_ACCEPT_CODES = succeed(on_http("POST", "/v1/reset-password").when(lambda it, _: it.status >= 400), 200)
_ACCEPT_TOKENS = succeed(on_http("POST", "/v1/refresh", 401), 200)


@check("7.10-1", _ACCEPT_CODES, minor=2)
async def a_reset_code_works_once(w: World) -> None:
    a = await w.person(connect=False)
    old, new = await _codes(a), await _codes(a)
    typed = new[0].lower().replace("-", " ").replace("0", "o").replace("1", "l")
    equal("the handle after a reset", succeeded(await _reset(w, typed)).get("handle"), a.handle)
    await _code_is_invalid(w, new[0], "is used")
    await _code_is_invalid(w, old[0], "was replaced")
    succeeded(await log_in(w, a.handle, NEW_PASSWORD))


@check("7.10-2", _ACCEPT_TOKENS, minor=2)
async def a_reset_revokes_all_devices(w: World) -> None:
    a = await w.person()
    other = await a.log_in()
    succeeded(await _reset(w, (await _codes(a))[0]))
    for person in (a, other):
        await _is_revoked(w, person)
        failed(await refresh(person, person.refresh_token), 401, "Unauthenticated")


@check("7.10-3", _ACCEPT_CODES, minor=2)
async def a_new_password_ends_all_codes(w: World) -> None:
    a = await w.person(connect=False)
    codes = await _codes(a)
    succeeded(await a.http("PUT", "/v1/password", {"password": a.password, "new_password": PASSWORD}), 204)
    for code in (codes[0], codes[-1]):
        await _code_is_invalid(w, code, "is older than the password")
    succeeded(await log_in(w, a.handle, PASSWORD))


@check("7.10-4", _ACCEPT_TOKENS, minor=2)
async def a_new_password_revokes_the_other_devices(w: World) -> None:
    a = await w.person()
    other = await a.log_in()
    succeeded(await a.http("PUT", "/v1/password", {"password": a.password, "new_password": NEW_PASSWORD}), 204)
    await _is_revoked(w, other)
    failed(await refresh(other, other.refresh_token), 401, "Unauthenticated")
    succeeded(await a.http("GET", "/v1/devices"))


@check("7.12-1", _ACCEPT_TOKENS, minor=2)
async def a_deletion_revokes_all_devices_and_allows_a_log_in(w: World) -> None:
    a = await w.person()
    need_policy(a, "delete_account")
    other, now = await a.log_in(), a.session.welcome.server_time_ms
    failed(await a.http("POST", "/v1/delete-account", {"password": NEW_PASSWORD}), 403, "Forbidden")
    erase_at = succeeded(await a.http("POST", "/v1/delete-account", {"password": a.password}))["erase_at_ms"]
    for person in (a, other):
        await _is_revoked(w, person)
        failed(await refresh(person, person.refresh_token), 401, "Unauthenticated")
    # A server may erase at once. No check lasts ten minutes.
    if erase_at > now + 600_000:
        back = _person(w, a.handle, succeeded(await log_in(w, a.handle, a.password)))
        equal("the account after the log-in", (await back.connect()).welcome.account, a.account)
