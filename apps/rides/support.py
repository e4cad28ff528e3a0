"""The support desk of the backend: tickets, an assistant, and old or departing customers."""

import json
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from backend import Backend, ok
from rove_api import models
from rove_api.api.app import (
    delete_member,
    import_messages,
    list_conversations,
    list_messages,
    patch_conversation_by_id,
    put_conversation,
    put_member,
    stream_message,
)


class Desk(Backend):
    def open_ticket(self, report_event: dict[str, Any]) -> list[str]:
        """Preserves a reported ride, and opens a ticket for the reporter. Returns the reported files."""
        event = models.Event.from_dict(report_event)
        assert event.user and event.report
        preserve = models.PatchConversation(preserve=True)
        ok(patch_conversation_by_id.sync(event.conversation_id, client=self.rove, body=preserve))
        members = models.PutConversationMembers.from_dict({event.user: "member"})
        ticket = models.PutConversation(title="Support", members=members, tags=["open"])
        ok(put_conversation.sync(f"ticket-{event.conversation}", client=self.rove, body=ticket))
        files = [file for message in event.report.messages for file in message.files]
        return [self.download(file).decode(errors="replace") for file in files]

    def question(self, ticket: str) -> str | None:
        """Returns the newest message. A real assistant takes more of them as its context."""
        return ok(list_messages.sync(ticket, client=self.rove, order="newest", limit=1)).messages[0].text

    def answer(self, ticket: str, stream: str, tokens: Iterable[str]) -> None:
        """Streams the tokens of a model until they end or a member stops them."""
        text = b""
        offset = 0
        request: Future[models.StreamState] | None = None
        with ThreadPoolExecutor(1) as sender:
            for token in tokens:
                text += token.encode()
                if request:
                    # A slow request must not slow the answer. The token waits for the next one.
                    if not request.done():
                        continue
                    if request.result().stopped:
                        break
                    offset = request.result().offset
                request = sender.submit(self.send_rest, ticket, stream, text, offset, done=False)
        self.send_rest(ticket, stream, text, offset, done=True)

    def send_rest(self, ticket: str, stream: str, text: bytes, offset: int, *, done: bool) -> models.StreamState:
        """Sends the text from an offset in bytes, or from an earlier one if Rove has lost pieces."""
        while True:
            piece = models.StreamPiece(offset=offset, text=text[offset:].decode(), done=done)
            result = stream_message.sync(ticket, stream, client=self.rove, body=piece)
            if not isinstance(result, models.StreamConflict):
                return ok(result)
            if result.offset is None:
                raise RuntimeError(result.error.message)
            offset = result.offset

    def queue(self) -> list[str | None]:
        """Returns the first page of the open tickets, the longest wait first."""
        page = ok(list_conversations.sync(client=self.rove, tag="open", order="oldest"))
        return [ticket.key for ticket in page.conversations]

    def hand_over(self, ticket: str, agent: str, previous: str | None = None) -> None:
        ok(put_member.sync(ticket, agent, client=self.rove, body=models.PutMember(handover=True)))
        if previous:
            ok(delete_member.sync(ticket, previous, client=self.rove, withdraw=True))

    def close_ticket(self, ticket: str) -> None:
        ok(put_conversation.sync(ticket, client=self.rove, body=models.PutConversation(tags=["closed"])))

    def import_ride(self, ride: int, messages: list[dict[str, Any]]) -> int:
        """Imports a ride from the previous chat system. Returns the number of new messages."""
        members = models.PutConversationMembers.from_dict({message["user"]: "member" for message in messages})
        body = models.PutConversation(title=f"Ride {ride}", members=members)
        ok(put_conversation.sync(f"ride-{ride}", client=self.rove, body=body))
        history = models.ImportMessages.from_dict({"messages": messages})
        return ok(import_messages.sync(f"ride-{ride}", client=self.rove, body=history)).messages

    def export(self, user: str) -> Iterator[dict[str, Any]]:
        after: str | None = ""
        while after is not None:
            lines = [json.loads(line) for line in self.get("users", user, "export", after=after).splitlines()]
            after = lines.pop()["after"] if lines and "after" in lines[-1] else None
            yield from lines
