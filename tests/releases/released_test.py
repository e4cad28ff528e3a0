#!/usr/bin/env python3
"""Tests that the stories report changed answers, and lost, doubled or reordered posts."""

import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "kit"))
from stories.compare import Step, compare
from stories.rolling import check_events

NOW_MS = 1_800_000_000_000
HOUR_MS = 3_600_000


def paths(old: Any, new: Any) -> list[str]:
    return [it.path for it in compare([Step("list", 0, [old])], [Step("list", 0, [new])])]


class Comparison(unittest.TestCase):
    def test_added_keys_pass(self) -> None:
        self.assertEqual(paths({"last": {"seq": 1}}, {"last": {"seq": 1, "bot": False}, "data": None}), [])

    def test_other_values_and_types_are_reported(self) -> None:
        for new in ({"seq": 2}, {"seq": "1"}, {"seq": True}, {"seq": None}, {}):
            self.assertEqual(paths({"seq": 1}, new), ["$[0].seq"])
        self.assertEqual(paths({"draft": None}, {}), ["$[0].draft"])
        self.assertEqual(paths([1], [1, 2]), ["length of $[0]"])

    def test_other_exit_codes_and_steps_are_reported(self) -> None:
        for steps, path in (([Step("list", 4, [])], "code"), ([Step("send", 0, [])], "step"), ([], "steps")):
            self.assertEqual([it.path for it in compare([Step("list", 0, [])], steps)], [path])

    def test_ids_may_differ_but_must_name_the_same_things(self) -> None:
        def ids(digits: str) -> Any:
            return [{"conversation": digit * 32} for digit in digits]

        self.assertEqual(paths(ids("121"), ids("343")), [])
        self.assertEqual(paths(ids("11"), ids("34")), ["$[0][1].conversation"])
        self.assertEqual(paths(ids("12"), ids("33")), ["$[0][1].conversation"])
        self.assertEqual(paths({"code": "Forbidden"}, {"code": "NotFound"}), ["$[0].code"])

    def test_bodies_may_differ_only_in_their_accounts(self) -> None:
        old = {"body_hex": "0106e990d7e10b02"}
        self.assertEqual(paths(old, {"body_hex": "0106f690d7e10b02"}), [])
        self.assertEqual(paths(old, {"body_hex": "0106f690d7e10b01"}), ["$[0].body_hex"])

    def test_times_may_differ_only_a_little(self) -> None:
        self.assertEqual(paths({"until_ms": NOW_MS}, {"until_ms": NOW_MS + 900}), [])
        for new in (NOW_MS + HOUR_MS, NOW_MS // 1000):
            self.assertEqual(paths({"until_ms": NOW_MS}, {"until_ms": new}), ["$[0].until_ms"])


class RollingUpgrade(unittest.TestCase):
    def test_each_post_must_be_read_once_and_in_order(self) -> None:
        sent = {"alice": [(1, "alice-0")], "bob": [(2, "bob-0")]}
        first = {"seq": 1, "text": "alice-0"}
        second = {"seq": 2, "text": "bob-0"}
        check_events("carla", [first, second], sent)
        for events in ([first], [second, first], [first, second, second], [first, second, {**first, "seq": 3}]):
            with self.assertRaises(RuntimeError):
                check_events("carla", events, sent)


if __name__ == "__main__":
    unittest.main()
