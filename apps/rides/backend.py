"""The chat of a ride-hailing backend. `rove_api` is generated from the server's /openapi.json."""

import json
import logging
import re
import sqlite3
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, TypeVar, cast
from urllib.parse import quote

import httpx
from rove_api import AuthenticatedClient, models
from rove_api.api.app import (
    count_unread,
    create_token,
    delete_conversation,
    delete_user,
    list_messages,
    put_conversation,
    put_user,
    send_message,
)

T = TypeVar("T")
PHONE_NUMBER = re.compile(r"\+?\d([ ()/-]{0,2}\d){8,}")


class Backend:
    def __init__(self, url: str, key: str) -> None:
        self.rove = AuthenticatedClient(
            url,
            token=key,
            timeout=httpx.Timeout(60),
            raise_on_unexpected_status=True,
            httpx_args={"transport": Retrying()},
        )

    def get(self, *path: str, **query: str) -> bytes:
        """Reads a route that does not answer with one JSON value."""
        url = "/v1/app/" + "/".join(quote(part, safe="") for part in path)
        return self.rove.get_httpx_client().get(url, params=query).raise_for_status().content

    def download(self, file: models.DescribedFile) -> bytes:
        return self.get("files", str(file.id))


class Rides(Backend):
    def log_in(self, user: str, name: str) -> str:
        """Returns a token for the app. Call this after your own login has verified the user."""
        ok(put_user.sync(user, client=self.rove, body=models.PutUser(name=name)))
        return ok(create_token.sync(user, client=self.rove, body=models.NewUserToken())).token

    def start_ride(self, ride: int, rider: str, driver: str, pickup: str) -> str:
        """Creates the conversation that the apps open as `ride-81`, for example. Returns its id."""
        members = models.PutConversationMembers.from_dict({rider: "member", driver: "member"})
        body = models.PutConversation(title=f"Ride {ride}", data={"ride": ride, "pickup": pickup}, members=members)
        return ok(put_conversation.sync(f"ride-{ride}", client=self.rove, body=body)).id

    def announce_car(self, ride: int, plate: str) -> None:
        """Posts a card. Pushes, and apps that do not know its type, show the text."""
        card = models.SendMessage(text=f"Your car is {plate}.", data_type="car", data={"plate": plate})
        # With an idempotency key, a repeat posts nothing. A key counts within its conversation.
        ok(send_message.sync(f"ride-{ride}", client=self.rove, body=card, idempotency_key="car"))

    def unread(self, user: str) -> int:
        return ok(count_unread.sync(client=self.rove, body=models.UnreadRequest(users=[user]))).users[0].messages

    def end_ride(self, ride: int, rider: str, driver: str) -> None:
        """Freezes the conversation. Its title and data stay, because the request omits them."""
        members = models.PutConversationMembers.from_dict({rider: "read_only", driver: "read_only"})
        ok(put_conversation.sync(f"ride-{ride}", client=self.rove, body=models.PutConversation(members=members)))

    def transcript(self, ride: int) -> list[str]:
        """Reads the conversation without joining it."""
        lines: list[str] = []
        after: int | None = 0
        while after is not None:
            page = ok(list_messages.sync(f"ride-{ride}", client=self.rove, after=after))
            lines += [f"{message.user or 'rides'}: {message.text}" for message in page.messages]
            after = page.next_
        return lines

    def delete_ride(self, ride: int) -> None:
        ok(delete_conversation.sync(f"ride-{ride}", client=self.rove))

    def delete_user(self, user: str) -> None:
        ok(delete_user.sync(user, client=self.rove, now=True))

    def check(self, request: dict[str, Any]) -> dict[str, Any]:
        """Decides about a post before any member gets it."""
        post = models.CheckRequest.from_dict(request)
        if reason := self.objection(post):
            return models.CheckAnswer(allow=False, reason=reason).to_dict()
        return models.CheckAnswer(allow=True, text=PHONE_NUMBER.sub("***", post.text or "")).to_dict()

    def objection(self, post: models.CheckRequest) -> str | None:
        if "without the app" in (post.text or ""):
            return "Please book rides in the app."
        # Only the text can be replaced, and other content could hide a number.
        if post.data_type or post.body or post.encrypted or any(map(PHONE_NUMBER.search, post.other_texts)):
            return "Please send only text and files, without phone numbers."
        if any(self.download(file).startswith(b"MZ") for file in post.files):
            return "Please send no programs."
        return None


class Archive:
    """Stores every event once."""

    def __init__(self, file: Path) -> None:
        self.file = file
        with closing(sqlite3.connect(file)) as db:
            db.execute("CREATE TABLE IF NOT EXISTS events (id TEXT PRIMARY KEY, conversation TEXT, json TEXT)")

    def store(self, request: dict[str, Any]) -> None:
        """Commits a batch. The webhook is answered afterwards, so a crash only causes a repeat."""
        batch = models.EventBatch.from_dict(request)
        if batch.gap:
            logging.error("the archive has a gap: %s", batch.gap)
        rows = [(event.id, event.conversation, json.dumps(event.to_dict())) for event in batch.events]
        with closing(sqlite3.connect(self.file)) as db, db:
            db.executemany("INSERT OR IGNORE INTO events VALUES (?, ?, ?)", rows)

    def events(self, ride: int) -> list[dict[str, Any]]:
        """Returns the events of a ride in the order of their arrival."""
        with closing(sqlite3.connect(self.file)) as db:
            rows = db.execute("SELECT json FROM events WHERE conversation = ? ORDER BY rowid", [f"ride-{ride}"])
            return [json.loads(text) for (text,) in rows]


class Retrying(httpx.HTTPTransport):
    """Repeats a request until its outcome is known. That is safe for all calls above."""

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        for pause in (0.1, 0.5, 2, 5):
            with suppress(httpx.TransportError):
                response = super().handle_request(request)
                response.read()
                if response.status_code not in (429, 502, 503, 504):
                    return response
                pause = float(response.headers.get("Retry-After", pause))
            time.sleep(pause)
        return super().handle_request(request)


def ok(result: T | models.ErrorBody | None) -> T:
    """Raises the error that the generated client returns. Only status 204 has no result."""
    if isinstance(result, models.ErrorBody):
        raise RuntimeError(f"{result.error.code}: {result.error.message}")
    return cast(T, result)
