"""Encrypted files, their uploads, and the posts that name them (files.md)."""

import hashlib
import os
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ..codec import encode
from ..errors import UnsupportedError, equal
from ..message import Message
from .chat import text
from .person import Person, Wire, succeeded

SEGMENT = 65_536
JPEG = b"\xff\xd8\xff"


def encrypt(key: bytes, plaintext: bytes) -> bytes:
    """Returns the ciphertext of 10.2."""
    segments = [plaintext[at : at + SEGMENT] for at in range(0, len(plaintext), SEGMENT)] or [b""]
    return b"".join(
        AESGCM(key).encrypt(index.to_bytes(11, "big") + bytes([index == len(segments) - 1]), segment, None)
        for index, segment in enumerate(segments)
    )


class File:
    """A new file with random bytes. `data` is its ciphertext, and `size` the length of that."""

    def __init__(self, plain_size: int = 1000) -> None:
        self.key = os.urandom(32)
        self.data = encrypt(self.key, JPEG + os.urandom(plain_size - len(JPEG)))
        self.size, self.sha256 = len(self.data), hashlib.sha256(self.data).digest()
        self.ref = Message("FileRef", sha256=self.sha256, size=self.size)
        self.info = Message("FileInfo", key=self.key, name="check.jpg", media_type="image/jpeg", size=plain_size)

    def upload_path(self, conversation: bytes) -> str:
        return f"/v1/uploads/{conversation.hex()}/{self.sha256.hex()}"

    def path(self, conversation: bytes, seq: int) -> str:
        return f"/v1/files/{conversation.hex()}/{seq}/{self.sha256.hex()}"

    def piece_headers(self, start: int, end: int) -> dict[str, str]:
        """Returns the fields of a `PUT` from the offset 0, or of a `PATCH` from a later one."""
        headers = {"upload-length": str(self.size), "upload-complete": f"?{int(end == self.size)}"}
        if start:
            headers |= {"upload-offset": str(start), "content-type": "application/partial-upload"}
        return headers

    async def put(self, person: Person, conversation: bytes, start: int = 0, end: int | None = None) -> Message:
        """Sends a piece, by default the whole file."""
        end = self.size if end is None else end
        method, headers = "PATCH" if start else "PUT", self.piece_headers(start, end)
        return await person.http(method, self.upload_path(conversation), self.data[start:end], headers)

    async def forward(self, person: Person, to: bytes, source: bytes, seq: int) -> Message:
        return await person.http("PUT", self.upload_path(to), headers={"rove-copy-from": f"{source.hex()}/{seq}"})

    async def is_served(self, person: Person, conversation: bytes, seq: int) -> None:
        answer = await person.http("GET", self.path(conversation, seq))
        succeeded(answer)
        equal("the downloaded ciphertext", answer.body, self.data)


async def file_limits(wire: Wire) -> Any:
    """Returns `files` of the discovery. Skips a server without files."""
    limits = succeeded(await wire.http("GET", "/v1/discovery")).get("files")
    if limits is None:
        raise UnsupportedError("the server accepts no files")
    return limits


async def upload(person: Person, conversation: bytes, plain_size: int = 1000) -> File:
    file = File(plain_size)
    succeeded(await file.put(person, conversation), 201)
    return file


def with_files(*files: File, caption: str = "a caption", kind: str = "Message", **fields: Any) -> Message:
    """Returns a post that names these files."""
    body = encode("Attachments", {"caption": caption, "files": [file.info for file in files]})
    return text(body, kind, content_type="Files", ext={"Files": {"files": [file.ref for file in files]}}, **fields)
