"""Compares the results of two runs of a story. Only added keys may differ."""

import base64
import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

# Each run draws other values for these keys. Values that are equal in one run must be equal in the
# other, and different ones must differ.
ACCOUNTS = {"account", "author", "changed", "entered", "mentions"}
IDS = {
    *("conversation", "device", "id", "message_id", "report", "writer"),
    *("access_token", "code", "codes", "device_secret", "digits", "key", "link", "pin", "refresh_token", "sha256"),
    *ACCOUNTS,
}
# Sentences for people. Only their types must agree.
PROSE = (".notice.text", ".error.message")
# The number of an account in the body of an event: a varint of at least five bytes.
ENCODED_ACCOUNT = re.compile(rb"([\x80-\xff]{4,}[\x00-\x7f])")
# 10 min: longer than a story, and shorter than each duration that a story sets.
TOLERANCE_MS = 600_000
# A smaller number is a duration, or a time from an import. This is the year 2025.
RECENT_MS = 1_735_689_600_000
ABSENT = "(absent)"


@dataclass(frozen=True)
class Step:
    name: str
    code: int
    values: list[Any]
    time_ms: float = 0
    error: str = ""


@dataclass(frozen=True)
class Difference:
    step: str
    path: str
    old: Any
    new: Any
    error: str = ""

    def __str__(self) -> str:
        return f"{self.step} | {self.path}: {self.old!r}, now {self.new!r}"


def recent_time_ms(key: str, value: Any) -> float | None:
    if isinstance(value, str) and re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]+Z", value):
        time_ms = datetime.fromisoformat(f"{value[:19]}+00:00").timestamp() * 1000
    elif isinstance(value, int) and key.endswith("_ms"):
        time_ms = value
    else:
        return None
    return time_ms if time_ms > RECENT_MS else None


class Comparison:
    def __init__(self) -> None:
        self.new_ids: dict[Any, Any] = {}
        self.old_ids: dict[Any, Any] = {}
        self.later_ms = 0.0

    def correspond(self, kind: str, old: Any, new: Any) -> bool:
        expected = self.old_ids.setdefault((kind, new), old), self.new_ids.setdefault((kind, old), new)
        return expected == (old, new)

    def bodies_agree(self, key: str, old: str, new: str) -> bool:
        old_parts = split_body(key, old)
        new_parts = split_body(key, new)
        accounts = zip(old_parts[1::2], new_parts[1::2], strict=True)
        return old_parts[::2] == new_parts[::2] and all(self.correspond("body", *pair) for pair in accounts)

    def agree(self, path: str, key: str, old: Any, new: Any) -> bool:
        if type(old) is not type(new):
            return False
        if path.endswith(PROSE):
            return True
        if key in ("body", "body_hex") and isinstance(old, str):
            return self.bodies_agree(key, old, new)
        if key in IDS and is_drawn(old) and is_drawn(new):
            return self.correspond("account" if key in ACCOUNTS else key, old, new)
        if old != new and (old_ms := recent_time_ms(key, old)) and (new_ms := recent_time_ms(key, new)):
            return abs(new_ms - old_ms - self.later_ms) < TOLERANCE_MS
        return bool(old == new)

    def walk(self, path: str, key: str, old: Any, new: Any) -> Iterator[tuple[str, Any, Any]]:
        if isinstance(old, dict) and isinstance(new, dict):
            for name, value in old.items():
                if name in new:
                    yield from self.walk(f"{path}.{name}", name, value, new[name])
                else:
                    yield f"{path}.{name}", value, ABSENT
        elif isinstance(old, list) and isinstance(new, list):
            if len(old) != len(new):
                yield f"length of {path}", len(old), len(new)
                return
            for index, (old_item, new_item) in enumerate(zip(old, new, strict=True)):
                yield from self.walk(f"{path}[{index}]", key, old_item, new_item)
        elif not self.agree(path, key, old, new):
            yield path, old, new


def split_body(key: str, text: str) -> list[bytes]:
    """Returns the parts of the body of an event. Every second one is an account."""
    return ENCODED_ACCOUNT.split(bytes.fromhex(text) if key == "body_hex" else base64.urlsafe_b64decode(text + "=="))


def is_drawn(value: Any) -> bool:
    """Tells an id from a handle, an error code or a small number under the same key."""
    return len(str(value)) >= 8 and not re.fullmatch(r"([A-Z][a-z]{2,})+|[a-z]{1,15}", str(value))


def compare(reference: list[Step], steps: list[Step]) -> Iterator[Difference]:
    comparison = Comparison()
    for old, new in zip(reference, steps, strict=False):
        comparison.later_ms = new.time_ms - old.time_ms
        if old.name != new.name:
            yield Difference(old.name, "step", old.name, new.name)
            return
        if old.code != new.code:
            yield Difference(old.name, "code", old.code, new.code, new.error)
        else:
            yield from (Difference(old.name, *found) for found in comparison.walk("$", "", old.values, new.values))
    if len(reference) != len(steps):
        yield Difference("the story", "steps", len(reference), len(steps))
