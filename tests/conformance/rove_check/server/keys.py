"""Leaves, commits and sealed posts (encryption.md). A server parses no MLS, so random bytes do."""

import os
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from ..codec import decode, encode
from ..errors import equal, require
from ..faults import on
from ..message import Message
from ..relay import Passage, Rule
from ..schema import LIMITS
from .api import need_policy
from .chat import text
from .person import Person, succeeded
from .world import World


def _public(key: Ed25519PrivateKey) -> bytes:
    return key.public_key().public_bytes_raw()


class Leaf:
    """The keys of a device. Without `identity`, it has a new identity key."""

    def __init__(self, person: Person, identity: Ed25519PrivateKey | None = None) -> None:
        self.person, self.secret = person, identity or Ed25519PrivateKey.generate()
        self.identity, self.key = _public(self.secret), _public(Ed25519PrivateKey.generate())

    def credential(self, signer: Ed25519PrivateKey | None = None) -> bytes:
        """Returns the credential of 14.1. Another signer makes it invalid."""
        owner = self.person.account.to_bytes(8, "big") + self.person.device.to_bytes(8, "big")
        return owner + self.identity + (signer or self.secret).sign(b"rove/1 leaf" + owner + self.key)

    def batch(self, number: int = 1, packages: int = 2, **fields: Any) -> dict[str, Any]:
        """Returns the fields of `PutKeys` for a proven leaf, with new packages."""
        return {
            "identity": self.identity,
            "leaf": self.key,
            "batch": number,
            "packages": [os.urandom(200) for _ in range(packages)],
            "last_resort": os.urandom(100) + self.credential() + os.urandom(100),
            **fields,
        }

    async def put(self, number: int = 1, packages: int = 2, **fields: Any) -> dict[str, Any]:
        """Registers a new batch, and returns its fields."""
        batch = self.batch(number, packages, **fields)
        await self.person.call("PutKeys", **batch)
        return batch

    async def link(self) -> "Leaf":
        """Logs in another device of the account, and registers its leaf."""
        return await register(await self.person.log_in(), self.secret)


async def register(person: Person, identity: Ed25519PrivateKey | None = None) -> Leaf:
    leaf = Leaf(person, identity)
    await leaf.put()
    return leaf


async def leaves(w: World, count: int) -> list[Leaf]:
    """Returns strangers with leaves. Skips a server whose policy has encryption off."""
    people = await w.people(count)
    need_policy(people[0], "encryption")
    return [await register(person) for person in people]


async def encrypted_group(w: World, count: int) -> tuple[bytes, list[Person]]:
    """Returns a group without a commit, and its members. The first is the owner."""
    people = [leaf.person for leaf in await leaves(w, count)]
    return await w.group(*people, is_encrypted=True), people


async def needs_permits(person: Person) -> bool:
    """Tells whether the server demands permits. The account must have an identity key."""
    if person.session.welcome.minor < 4:
        return False
    return bool((await person.http("POST", "/v1/permit-key-reset", {})).status != 204)


async def get_permit(person: Person) -> None:
    if await needs_permits(person):
        succeeded(await person.http("POST", "/v1/permit-key-reset", {"password": person.password}), 204)


async def roster(person: Person, conversation: bytes) -> Any:
    return await person.call("GetRoster", conversation=conversation)


async def devices(person: Person, conversation: bytes) -> set[int]:
    """Returns the devices with a leaf in a small roster."""
    return {leaf.device for leaf in (await roster(person, conversation)).leaves}


async def claim(person: Person, conversation: bytes, *others: Person) -> Any:
    return await person.call("ClaimKeys", conversation=conversation, devices=[it.device for it in others])


async def new_commit(person: Person, conversation: bytes, *welcomed: Person, size: int = 100) -> Message:
    """Returns a valid `Commit` for the present roster. The first one of a conversation restarts."""
    present = await roster(person, conversation)
    info = Message(
        "CommitInfo",
        previous=present.epoch,
        nonce=os.urandom(16),
        restarts=not present.epoch,
        welcomed=[Message("DeviceRef", device=it.device) for it in welcomed],
        commit=os.urandom(size) if present.epoch else b"",
    )
    return Message(
        "Commit",
        conversation=conversation,
        roster=present.roster,
        claimed_ms=(await claim(person, conversation, *welcomed)).claimed_ms if welcomed else 0,
        record=Message("CommitRecord", info=info, welcome=os.urandom(size) if welcomed else b""),
    )


def parts(commit: Message, length: int = LIMITS["COMMIT_PART"]) -> list[dict[str, Any]]:
    """Returns the fields of the requests for a commit."""
    data = encode("Commit", commit)
    return [{"offset": at, "size": len(data), "bytes": data[at : at + length]} for at in range(0, len(data), length)]


async def send_commit(person: Person, commit: Message, code: str = "None") -> None:
    *first, last = parts(commit)
    for part in first:
        await person.call("Commit", **part)
    await person.refused(code, "Commit", **last)


async def next_epoch(person: Person, conversation: bytes, *welcomed: Person) -> int:
    """Commits, and returns the new epoch."""
    await send_commit(person, await new_commit(person, conversation, *welcomed))
    return int((await roster(person, conversation)).epoch)


async def fetch_commit(person: Person, conversation: bytes, seq: int, method: str = "FetchCommit") -> tuple[Any, Any]:
    """Returns `FoundCommit` for one seq, and the whole `CommitRecord` or `None`."""
    found = await person.call(method, conversation=conversation, after=seq - 1, until=seq)
    data = found.bytes
    while len(data) < found.size:
        more = await person.call(method, conversation=conversation, after=seq - 1, until=seq, offset=len(data))
        require(more.bytes, f"{method} returns no bytes at the offset {len(data)} of {found.size}")
        data += more.bytes
    equal("the length of the record", len(data), found.size)
    return found, decode("CommitRecord", data) if found.seq else None


def sealed(epoch: int, body: bytes = b"", kind: str = "Message", **fields: Any) -> Message:
    return text(body or os.urandom(100), kind, content_type="Mls", crypto_epoch=epoch, **fields)


def stale(method: str) -> Rule:
    """Returns a fault that repeats the first result of a method, like a replica that lags."""

    def repeat(response: Message, via: Passage) -> list[Message]:
        return [response.but(body=via.memory.setdefault(method, response.body))]

    return on("Response", method=method, code="None").then(repeat)
