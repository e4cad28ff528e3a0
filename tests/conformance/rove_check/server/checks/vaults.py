"""Sections 13.3 and 4.13: vaults, archives, and the record of verifications."""

import os
import secrets
from typing import Any

from ...errors import equal
from ...faults import accept_request, on
from ...message import Message
from ...relay import Rule
from ...schema import LIMITS
from ..keys import Leaf, get_permit, needs_permits, register
from ..person import Person
from ..world import World, check


def _vault(is_lasting: bool = False, **fields: Any) -> dict[str, Any]:
    """Returns the fields of `PutVault`."""
    return {"id": os.urandom(16), "is_lasting": is_lasting, "sealed": os.urandom(64), **fields}


def _archive(is_lasting: bool, count: int = 2) -> list[dict[str, Any]]:
    """Returns the fields of `PutArchive` for each part."""
    number = 1 + secrets.randbits(62)
    return [{"is_lasting": is_lasting, "archive": number, "index": it, "bytes": os.urandom(64)} for it in range(count)]


async def _put(person: Person, is_lasting: bool) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """Writes a vault with an archive, and returns both."""
    archive = _archive(is_lasting)
    for part in archive:
        await person.call("PutArchive", **part)
    vault = _vault(is_lasting, archive=archive[0]["archive"], parts=len(archive))
    await person.call("PutVault", **vault)
    return vault, archive


async def _has_archive(person: Person, archive: list[dict[str, Any]]) -> None:
    for part in archive:
        found = await person.call("GetArchive", archive=part["archive"], index=part["index"])
        equal(f"the part {part['index']} of the archive", found.bytes, part["bytes"])


async def _is_gone(person: Person, vault: dict[str, Any]) -> None:
    await person.refused("NotFound", "GetVault", id=vault["id"])
    await person.refused("NotFound", "GetArchive", archive=vault["archive"])


async def _state(person: Person, vault: dict[str, Any]) -> tuple[str, int | None, bytes]:
    found = await person.call("GetVault", id=vault["id"])
    return found.stage, found.taker, found.sealed


async def _unproven(leaf: Leaf, other: Person) -> None:
    """Gives another device a leaf with a forged credential, unless the server refuses that."""
    forged = Leaf(other, leaf.secret)
    if not await needs_permits(other):
        await forged.put(last_resort=forged.credential(Leaf(other).secret))


def _find_archives() -> Rule:
    found = Message("ArchivePart", bytes=b"a part")
    return on("Response", method="GetArchive", code="NotFound").change(code="None", body=found)


@check("13.3-1", _find_archives(), minor=3)
async def vaults_belong_to_their_account(w: World) -> None:
    a, b = await w.people(2)
    for person in (a, b):
        await register(person)
    for is_lasting in (False, True):
        vault, archive = await _put(a, is_lasting)
        await _is_gone(b, vault)
        await b.refused("NotFound", "MarkVault", id=vault["id"], stage="Taken")
        await b.call("MarkVault", id=vault["id"], stage="Ended")
        await b.refused("NotFound", "PutVault", **_vault(is_lasting, id=vault["id"], renews=True))
        equal("the stage of the owner's vault", (await _state(a, vault))[0], "Open")
    await b.refused("NotFound", "GetVault")
    await _has_archive(a, archive)


@check("13.3-2", on("Response", method="GetVault").result(sealed=b"for everybody"), minor=3)
async def only_the_taker_gets_a_one_time_vault(w: World) -> None:
    a, vault = await w.person(), _vault()
    taker = await a.log_in()
    await a.call("PutVault", **vault)
    for person in (a, taker):
        equal("the vault before it is taken", await _state(person, vault), ("Open", None, b""))
    for _ in range(2):
        await taker.call("MarkVault", id=vault["id"], stage="Taken")
        await a.refused("NotFound", "MarkVault", id=vault["id"], stage="Taken")
        equal("the vault for its taker", await _state(taker, vault), ("Taken", taker.device, vault["sealed"]))
        equal("the vault for another device", await _state(a, vault), ("Taken", taker.device, b""))


@check("13.3-4", _find_archives(), minor=3)
async def a_vault_stays_until_the_next_is_whole(w: World) -> None:
    a = (await register(await w.person())).person
    for is_lasting in (True, False):
        old, old_archive = await _put(a, is_lasting)
        if not is_lasting:
            await a.call("MarkVault", id=old["id"], stage="Taken")
        archive = _archive(is_lasting)
        new = _vault(is_lasting, archive=archive[0]["archive"], parts=2)
        await a.call("PutArchive", **archive[0])
        await a.refused("Gap", "PutVault", **new)
        await a.call("PutArchive", **archive[1])
        equal("the old vault during the upload", (await _state(a, old))[2], old["sealed"])
        await _has_archive(a, old_archive)
        await a.call("PutVault", **new)
        await _is_gone(a, old)
        if not is_lasting:
            await a.call("MarkVault", id=new["id"], stage="Taken")
        await _has_archive(a, archive)
        await a.call("MarkVault", id=new["id"], stage="Ended")
        await a.refused("NotFound", "GetArchive", archive=new["archive"])


@check("13.3-5", accept_request("MarkVault", "NoKeys"), minor=4)
async def only_a_proven_leaf_changes_the_lasting_vault(w: World) -> None:
    leaf = await register(await w.person())
    vault, _ = await _put(leaf.person, is_lasting=True)
    other = await leaf.person.log_in()

    async def is_refused() -> None:
        await other.refused("NoKeys", "PutVault", **_vault(True))
        await other.refused("NoKeys", "PutArchive", **_archive(True)[0])
        await other.refused("NoKeys", "MarkVault", stage="Ended")

    await is_refused()
    await _unproven(leaf, other)
    await is_refused()
    state = await other.call("GetVault")
    equal("the lasting vault without its id", (state.is_lasting, state.sealed), (True, b""))
    equal("the lasting vault with its id", (await _state(other, vault))[2], vault["sealed"])
    await other.call("MarkVault", id=vault["id"], stage="Ended")
    await leaf.person.call("PutVault", **_vault(True))
    await leaf.person.call("MarkVault", stage="Ended")
    await other.refused("NotFound", "GetVault")


@check("13.3-6", accept_request("PutArchive", "Gap"), minor=3)
async def an_archive_is_uploaded_in_order(w: World) -> None:
    a = (await register(await w.person())).person
    dropped, archive = _archive(True), _archive(True, 3)
    archive[1]["bytes"] = os.urandom(LIMITS["ARCHIVE_PART"])
    vault = _vault(True, archive=archive[0]["archive"], parts=3, sealed=os.urandom(LIMITS["VAULT"]))
    await a.refused("Gap", "PutArchive", **dropped[1])
    await a.call("PutArchive", **dropped[0])
    await a.call("PutArchive", **archive[0])
    await a.refused("Gap", "PutArchive", **dropped[1])
    await a.refused("Gap", "PutArchive", **archive[2])
    # The other kind has its own upload.
    await a.call("PutArchive", **_archive(False)[0])
    for index in (1, 1, 2):
        await a.call("PutArchive", **archive[index])
    await a.refused("Gap", "PutVault", **_vault(True, archive=dropped[0]["archive"], parts=1))
    for _ in range(2):
        await a.call("PutVault", **vault)
    found = await a.call("GetVault", id=vault["id"])
    equal("the vault", {name: getattr(found, name) for name in vault if name != "id"} | {"id": vault["id"]}, vault)
    await _has_archive(a, archive)
    await a.refused("NotFound", "GetArchive", archive=vault["archive"], index=3)
    await a.call("MarkVault", id=vault["id"], stage="Ended")
    await _is_gone(a, vault)
    await a.refused("NotFound", "PutVault", **_vault(True, id=vault["id"], renews=True))


@check(
    "13.3-6",
    on("Response", method="GetVault")
    .after("Request", method="PutVault", body=lambda it: it.renews)
    .result(stage="Open"),
    minor=3,
)
async def a_one_time_vault_keeps_its_stage(w: World) -> None:
    a, vault, (part,) = await w.person(), _vault(), _archive(False, 1)
    renewed = vault | {"sealed": os.urandom(64), "renews": True, "archive": part["archive"], "parts": 1}
    await a.call("PutVault", **vault)
    await a.call("MarkVault", id=vault["id"], stage="Taken")
    await a.call("PutArchive", **part)
    await a.call("PutVault", **renewed | {"renews": False})
    await a.call("PutVault", **renewed | {"archive": 0, "parts": 0})
    equal("the vault after writes that count as repeats", await _state(a, vault), ("Taken", a.device, vault["sealed"]))
    await a.call("PutVault", **renewed)
    equal("the renewed vault", await _state(a, vault), ("Taken", a.device, renewed["sealed"]))
    await register(a)
    for stage, sealed in (("Registered", renewed["sealed"]), ("Ended", b"")):
        await a.call("MarkVault", id=vault["id"], stage=stage)
        found = await _state(a, vault)
        equal("the stage and the bytes", (found[0], found[2]), (stage, sealed))
    await a.refused("NotFound", "MarkVault", id=vault["id"], stage="Taken")
    await a.refused("NotFound", "PutVault", **renewed)
    await a.call("PutVault", **_vault())
    await a.refused("NotFound", "GetVault", id=vault["id"])


@check("4.13-1", accept_request("PutVerifications", "KeysChanged"), minor=4)
async def verifications_need_their_version_and_a_proven_leaf(w: World) -> None:
    a, record = await w.person(), os.urandom(64)

    async def is_stored(version: int, sealed: bytes) -> None:
        found = await a.call("GetVerifications")
        equal("the version and the record", (found.version, found.sealed), (version, sealed))

    await a.refused("NoKeys", "PutVerifications", sealed=record)
    leaf = await register(a)
    await is_stored(0, b"")
    await a.call("PutVerifications", replaces=0, sealed=record)
    for version in (0, 2):
        await a.refused("KeysChanged", "PutVerifications", replaces=version, sealed=record)
    other = await a.log_in()
    await _unproven(leaf, other)
    await other.refused("NoKeys", "PutVerifications", replaces=1, sealed=b"forged")
    await is_stored(1, record)
    await get_permit(a)
    await Leaf(a).put(2, replaces=leaf.identity)
    await is_stored(1, record)
    await a.call("PutVerifications", replaces=1, sealed=b"second")
    await is_stored(2, b"second")
