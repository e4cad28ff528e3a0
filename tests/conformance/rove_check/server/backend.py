"""The backend of an app, with its users and groups (http.md, 7.18)."""

import itertools
import os
from dataclasses import dataclass
from typing import Any

from .. import http
from ..faults import Selection, on
from ..message import Message
from .api import bearer
from .person import Person, succeeded
from .world import World

# The options of a check that needs one backend, or two.
ONE: dict[str, Any] = {"minor": 5, "backends": 1}
TWO: dict[str, Any] = {"minor": 5, "backends": 2}


def new_id() -> str:
    """Returns an external id that no earlier run has used."""
    return "check-" + os.urandom(8).hex()


def on_app(method: str, part: str, status: int | None = None) -> Selection:
    """Selects the responses to the requests of a backend whose path contains `part`."""
    asked = on("HttpResponse", request=lambda it: it.method == method and "/v1/app/" in it.path and part in it.path)
    return asked.when(lambda it, _: status in (None, it.status))


class User(Person):
    user_id: str
    # The response to its login.
    login: dict[str, Any]


@dataclass
class Group:
    key: str
    id: bytes

    @property
    def path(self) -> str:
        return f"conversations/{self.key}"


class Backend:
    """Uses one of the API keys of `--backend-keys`. Its requests take turns at the nodes."""

    def __init__(self, world: World, index: int = 0) -> None:
        self.world, self.name = world, f"backend {index + 1}"
        self._headers, self._nodes = bearer(world.backend_keys[index]), itertools.cycle(world.nodes)

    async def http(self, method: str, path: str, body: Any = None) -> Message:
        """Sends a request to a path below `/v1/app/`."""
        asked = http.request(method, f"/v1/app/{path}", body, self._headers)
        return await self.world.send(asked, next(self._nodes), self.name)

    async def call(self, method: str, path: str, body: Any = None, status: int = 200) -> Any:
        """Returns the JSON of a request that must succeed."""
        return succeeded(await self.http(method, path, body), status)

    async def user(self, user_id: str = "") -> User:
        """Creates a user, and returns its first device with a session."""
        user_id, (node, name) = user_id or new_id(), self.world.next_seat()
        await self.call("PUT", f"users/{user_id}", {"name": name}, 201)
        body = {"id_token": (await self.call("POST", f"users/{user_id}/token"))["token"]}
        asked = http.request("POST", "/v1/log-in/oidc", body, {"idempotency-key": new_id()})
        login = succeeded(await self.world.send(asked, node, name))
        user = User(self.world, node, name, login["handle"], "", login)
        user.user_id, user.login = user_id, login
        await user.connect()
        return user

    async def group(self, *members: User, key: str = "", role: str = "member", **fields: Any) -> Group:
        key = key or new_id()
        body = {"title": "check", "members": {it.user_id: role for it in members}, **fields}
        return Group(key, bytes.fromhex((await self.call("PUT", f"conversations/{key}", body, 201))["id"]))

    async def say(self, group: Group, text: str = "hello", **fields: Any) -> int:
        """Posts a message, and returns its seq."""
        return int((await self.call("POST", f"{group.path}/messages", {"text": text, **fields}, 201))["seq"])

    async def pages(self, path: str, member: str) -> list[Any]:
        """Returns the items of all pages of a list. `path` has a query."""
        items: list[Any] = []
        after: str | None = ""
        while after is not None:
            page = await self.call("GET", f"{path}&after={after}")
            items, after = items + page[member], page["next"]
        return items

    async def events(self, conversation: bytes, types: str = "") -> list[Any]:
        """Returns the events of one conversation."""
        found: list[Any] = []
        after = ""
        while True:
            page = await self.call("GET", f"events?limit=1000&types={types}&after={after}")
            if not page["events"]:
                return [it for it in found if it["conversation_id"] == conversation.hex()]
            found, after = found + page["events"], page["next"]
