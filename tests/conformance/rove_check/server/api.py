"""What the checks of the HTTP API share: tokens, slow requests, and planted responses."""

from typing import Any

from .. import http
from ..errors import CheckError, UnsupportedError
from ..faults import Selection
from ..message import Message
from ..relay import Rule
from .person import Person, Wire, failed

# data.md, 15.5
_POLICY_BITS = {"edit_profile": 2, "delete_account": 4, "encryption": 6}


def bearer(token: str) -> dict[str, str]:
    return {"authorization": f"Bearer {token}"}


def is_allowed(person: Person, switch: str) -> bool:
    """Reads a switch of the policy in the person's session."""
    policy = person.session.welcome.ext.get("Policy")
    return not (isinstance(policy, int) and policy >> _POLICY_BITS[switch] & 1)


def need_policy(person: Person, switch: str) -> None:
    if not is_allowed(person, switch):
        raise UnsupportedError(f"the policy of the server has `{switch}` off")


async def is_rejected(person: Person, token: str) -> None:
    """Fails unless an access token is invalid."""
    failed(await person.http("GET", "/v1/devices", headers=bearer(token)), 401, "Unauthenticated")


async def refresh(person: Person, token: str) -> Message:
    asked = http.request("POST", "/v1/refresh", {"refresh_token": token})
    return await person.wire.send(asked, person.node, person.name)


async def log_in(wire: Wire, handle: str, password: str, headers: dict[str, str] | None = None) -> Message:
    return await wire.http("POST", "/v1/log-in", {"handle": handle, "password": password}, headers)


class OpenRequest:
    """A request whose body or response takes several steps."""

    def __init__(self, person: Person, connection: http.Connection, asked: Message) -> None:
        self.person, self.connection, self.asked = person, connection, asked

    @classmethod
    async def begin(cls, person: Person, asked: Message) -> "OpenRequest":
        """Sends the request with the access token, and as much of the body as it has."""
        connection = await person.wire.within(http.connect(person.node), f"the handshake at {person.node.authority}")
        person.wire.closers.append(connection.close)
        asked = asked.but(headers=bearer(person.token) | asked.headers)
        person.wire.trace.add(person.name, True, "http", asked)
        connection.send(asked, person.node.authority)
        return cls(person, connection, asked)

    async def outcome(self) -> Message | None:
        """Waits for the response without a deadline. `None` if the connection ends first."""
        try:
            answer = await self.connection.complete(await self.connection.head(self.asked))
        except CheckError:
            return None
        self.person.wire.trace.add(self.person.name, False, "http", answer)
        return answer


def succeed(responses: Selection, status: int, json: Any = None) -> Rule:
    """Returns a fault that reports a success in place of these responses."""
    return responses.change(status=status, json=json, body=b"")


def set_headers(responses: Selection, **headers: str | None) -> Rule:
    """Returns a fault that sets header fields, with `_` for `-` in names. `None` removes one."""
    new = {name.replace("_", "-"): value for name, value in headers.items()}
    return responses.change(headers=lambda it: {k: v for k, v in (it.headers | new).items() if v is not None})
