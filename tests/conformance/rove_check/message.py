"""One type for everything that passes between a client and a server.

Besides the structs of the specification, these names exist:

| name           | fields                        | meaning                                     |
| `Stream`       | type                          | the first bytes of a stream                 |
| `Unknown`      | type, body                    | a frame of an unassigned type               |
| `Raw`          | data, and if read: code, why  | bytes as they are, such as an invalid frame |
| `End`          |                               | the sender ends its direction of the stream |
| `Reset`,`Stop` | code                          | RESET_STREAM and STOP_SENDING               |
| `Close`        | code                          | the connection is closed with a code        |
| `Lost`         | why, is_violation             | the connection ends without one             |
| `Record`       | data                          | a message of a WebSocket                    |
| `HttpRequest`  | method, path, headers, body   |                                             |
| `HttpResponse` | status, headers, body, json   | `request` is its request                    |
| `HttpChunk`    | data                          | a part of a stream of server-sent events    |
| `Handshake`    | is_genuine, early_code        | in checks of clients: a new TLS connection  |
"""

import copy
from typing import Any

# Fields and members whose values would let a reader of the output take over an account.
_SECRETS = ("secret", "password", "token", "authorization", "codes", "reader")


class Message:
    """A struct with its fields as attributes.

    A registry number is its name if it has one. `ext` has the extensions by name, or by id if they
    are unknown. `from` and `raise` are `from_` and `raise_`. A missing field is encoded as zero or
    empty. Attributes that are no fields are notes, and are not encoded.
    """

    def __init__(self, struct: str, /, ext: dict[Any, Any] | None = None, **fields: Any) -> None:
        self.struct = struct
        self.ext: dict[Any, Any] = dict(ext or {})
        # The bytes from which the message was decoded.
        self.raw = b""
        self.__dict__.update(fields)

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"{self.__dict__.get('struct')} has no field {name}")

    def __setattr__(self, name: str, value: Any) -> None:
        self.__dict__[name] = value

    def as_dict(self) -> dict[str, Any]:
        return {name: value for name, value in self.__dict__.items() if name not in ("struct", "ext", "raw")}

    def but(self, **fields: Any) -> "Message":
        """Returns a deep copy with other values."""
        other = copy.deepcopy(self)
        other.__dict__.update(fields, raw=b"")
        return other

    def matches(self, structs: str, /, **fields: Any) -> bool:
        """Compares with one of `structs`, as in "Posted|Refused". A callable field is a test."""
        if self.struct not in structs.split("|"):
            return False
        own = self.__dict__
        return all(
            name in own and (wanted(own[name]) if callable(wanted) else own[name] == wanted)
            for name, wanted in fields.items()
        )

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Message) and (self.struct, self.as_dict(), self.ext) == (
            other.struct,
            other.as_dict(),
            other.ext,
        )

    def __repr__(self) -> str:
        if self.struct == "HttpRequest":
            return f"{self.method!r:.20} {self.path!r:.160} {len(self.body)} bytes".replace("'", "")
        if self.struct == "HttpResponse":
            return f"HTTP {self.status} " + (show(self.json) if self.json is not None else f"{len(self.body)} bytes")
        values = self.as_dict() | {f"+{name}": value for name, value in self.ext.items()}
        return f"{self.struct} {show(values)}" if values else self.struct


def show(value: Any) -> str:
    """Returns a short line without secrets and control characters."""
    if isinstance(value, dict):
        shown = {name: "…" if str(name).endswith(_SECRETS) else show(it) for name, it in list(value.items())[:30]}
        return "{" + ", ".join(f"{show(name).rstrip('_')}: {it}" for name, it in shown.items()) + "}"
    if isinstance(value, list | tuple | set):
        value = sorted(value, key=str) if isinstance(value, set) else value
        return "[" + ", ".join([show(it) for it in value[:12]] + [f"… {len(value)} items"] * (len(value) > 12)) + "]"
    if isinstance(value, bytes):
        text = value.decode(errors="replace")
        is_text = text.isprintable() and "\ufffd" not in text
        head, is_whole = (repr(text[:40]), len(text) <= 40) if is_text else (value[:16].hex(), len(value) <= 16)
        return head if is_whole else f"{head}… {len(value)} bytes"
    if isinstance(value, str):
        return (
            value if len(value) <= 160 and (value.lstrip("+").isalnum() or value.isidentifier()) else f"{value!r:.160}"
        )
    return repr(value)
