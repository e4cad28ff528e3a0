"""Sections 14.2 and 7.17: leaves and key packages in the directory, and the permit for a reset."""

import os

from ...errors import UnsupportedError, equal, require
from ...faults import accept_request, on, on_http
from ...schema import LIMITS
from ..api import succeed
from ..keys import Leaf, claim, devices, get_permit, leaves, needs_permits, register, roster, stale
from ..person import Person, failed, succeeded
from ..world import World, check


async def _keys(person: Person) -> tuple[bytes | None, bytes | None, int, int]:
    found = await person.call("GetKeys", account=person.account)
    return found.identity, found.leaf, found.batch, found.packages


async def _package(person: Person, group: bytes, owner: Person) -> bytes:
    keys = (await claim(person, group, owner)).keys
    equal("the devices in ClaimedKeys", [it.device for it in keys], [owner.device])
    return bytes(keys[0].package)


@check("14.2-1", accept_request("PutKeys", "KeysChanged"), minor=3)
async def only_a_reset_replaces_the_identity_key(w: World) -> None:
    (old,) = await leaves(w, 1)
    a, new = old.person, Leaf(await old.person.log_in())
    group = await w.group(a, is_encrypted=True)
    await get_permit(new.person)
    for replaces in (None, os.urandom(32)):
        await new.person.refused("KeysChanged", "PutKeys", **new.batch(replaces=replaces))
    equal("the keys before the reset", await _keys(a), (old.identity, old.key, 1, 2))
    await new.person.call("PutKeys", **await new.put(replaces=old.identity))
    equal("the keys of another device after the reset", await _keys(a), (new.identity, None, 0, 0))
    equal("the devices in the roster", await devices(a, group), {new.person.device})
    await a.refused("KeysChanged", "PutKeys", **old.batch(2))


@check("14.2-2", accept_request("PutKeys", "KeysChanged"), minor=3)
async def a_higher_batch_replaces_all_packages(w: World) -> None:
    (leaf,) = await leaves(w, 1)
    a = leaf.person
    group, batch = await w.group(a, is_encrypted=True), await leaf.put(5, packages=3)
    handed = [await _package(a, group, a)]
    await a.call("PutKeys", **batch)
    await leaf.put(5, packages=7)
    await a.refused("KeysChanged", "PutKeys", **leaf.batch(4))
    await a.refused("KeysChanged", "PutKeys", **Leaf(a, leaf.secret).batch(5))
    equal("the keys after repeats and other batches", await _keys(a), (leaf.identity, leaf.key, 5, 2))
    handed += [await _package(a, group, a) for _ in range(3)]
    equal("the packages", (set(handed[:3]), handed[3]), (set(batch["packages"]), batch["last_resort"]))


@check("14.2-3", stale("ClaimKeys"), minor=3)
async def each_package_is_handed_out_once(w: World) -> None:
    own, leaf, stranger = await leaves(w, 3)
    a, b, c = own.person, leaf.person, stranger.person
    group, batch = await w.group(a, b, is_encrypted=True), await leaf.put(2, packages=4)
    handed = [await _package(person, group, b) for person in (a, b) * 3]
    equal("the first packages", sorted(handed[:4]), sorted(batch["packages"]))
    equal("the later packages", handed[4:], [batch["last_resort"]] * 2)
    equal("the packages of an account outside the roster", (await claim(a, group, c)).keys, [])
    equal("the packages that this account has left", (await _keys(c))[3], 2)
    await c.refused("NotFound", "ClaimKeys", conversation=group, devices=[a.device])
    await a.change(group, (b, "None"))
    await b.entry(group, role="None")
    equal("the packages of a former member", (await claim(a, group, b)).keys, [])


@check("14.2-4", on("Response", method="GetRoster").result(roster=7), minor=3)
async def all_rosters_know_a_leaf_before_its_response(w: World) -> None:
    own, leaf = await leaves(w, 2)
    a = own.person
    # Several groups, so that they are in different partitions.
    groups = [await w.group(a, leaf.person, is_encrypted=True) for _ in range(4)]
    before = {group: (await roster(a, group)).roster for group in groups}
    new = await leaf.link()
    for group in groups:
        after = await roster(a, group)
        require(after.roster != before[group], "a roster number does not reflect the new leaf")
        require(new.key in [it.key for it in after.leaves], "a roster lacks the new leaf")


@check("14.2-5", stale("GetRoster"), minor=3)
async def a_revoked_device_loses_its_leaf(w: World) -> None:
    (leaf,) = await leaves(w, 1)
    a, lost = leaf.person, (await leaf.link()).person
    group = await w.group(a, is_encrypted=True)
    equal("the devices in the roster", await devices(a, group), {a.device, lost.device})
    succeeded(await a.http("DELETE", f"/v1/devices/{lost.device}"), 204)
    equal("the devices after the revocation", await devices(a, group), {a.device})
    equal("the packages of the revoked device", (await claim(a, group, lost)).keys, [])


@check("14.2-6", accept_request("PutKeys", "LimitExceeded"), minor=3)
async def an_account_has_at_most_eight_leaves(w: World) -> None:
    first = await register(await w.person())
    others = [await first.link() for _ in range(LIMITS["LEAVES"] - 1)]
    last = Leaf(await first.person.log_in(), first.secret)
    await last.person.refused("LimitExceeded", "PutKeys", **last.batch())
    # A new leaf of a device takes the place of its old one.
    await Leaf(first.person, first.secret).put(2)
    succeeded(await others[0].person.http("POST", "/v1/log-out"), 204)
    await last.put()


@check("14.2-9", accept_request("PutKeys", "NoKeys"), minor=4)
async def a_session_alone_cannot_change_the_keys(w: World) -> None:
    old = await register(await w.person())
    if not await needs_permits(old.person):
        raise UnsupportedError("the server demands no permits")
    other = await old.person.log_in()
    forged, new = Leaf(other, old.secret), Leaf(other)
    for package in (
        os.urandom(200),
        forged.credential(new.secret),
        old.credential(),
        Leaf(other, old.secret).credential(),
    ):
        await other.refused("NoKeys", "PutKeys", **forged.batch(last_resort=package))
    # The permit of another device does not count.
    await get_permit(old.person)
    await other.refused("NoKeys", "PutKeys", **new.batch(replaces=old.identity))
    equal("the keys without a permit", (await _keys(old.person))[:2], (old.identity, old.key))
    await get_permit(other)
    await new.put(replaces=old.identity)


@check("7.17-1", succeed(on_http("POST", "/v1/permit-key-reset", 403), 204), minor=4)
async def a_permit_needs_the_password(w: World) -> None:
    old = await register(await w.person())
    a, path = old.person, "/v1/permit-key-reset"
    failed(await a.http("POST", path, {"password": "a wrong password"}), 403, "Forbidden")
    empty = await a.http("POST", path, {})
    reset = await a.session.ask("PutKeys", **Leaf(a).batch(2, replaces=old.identity))
    if reset.code == "NoKeys":
        failed(empty, 403, "Forbidden")
    else:
        equal("the code of a reset without a permit", reset.code, "None")
        succeeded(empty, 204)
    succeeded(await a.http("POST", path, {"password": a.password}), 204)
