"""The codec is written from the text, so it is a second opinion on the vectors and the schema."""

import json
import unittest

from rove_check.codec import decode, encode, encode_frame
from rove_check.framer import Framer
from rove_check.schema import NAMES, SPEC, STRUCTS


def vectors():
    for name in ("control", "inbox", "conversation", "fetch", "datagram", "bodies"):
        yield from json.loads((SPEC / "vectors" / f"{name}.json").read_text(encoding="utf-8"))


def messages(vector):
    data = bytes.fromhex(vector["hex"])
    if vector["stream"] == "body":
        return [decode(vector["body"], data)]
    return Framer().feed(False, None, data)


class Vectors(unittest.TestCase):
    def test_each_valid_vector_decodes_and_encodes_to_its_bytes(self):
        for vector in vectors():
            with self.subTest(vector["name"]):
                found = messages(vector)
                for message, stated in zip(found, vector["messages"], strict=True):
                    self.assertEqual(
                        message.struct, stated.get("message") or NAMES["FrameType"].get(stated["skipped"], "Unknown")
                    )
                again = (encode(it.struct, it) if vector["stream"] == "body" else encode_frame(it) for it in found)
                self.assertEqual(b"".join(again).hex(), vector["hex"])

    def test_the_fields_have_the_names_and_numbers_of_the_vectors(self):
        numbers = 0
        for vector in vectors():
            for message, stated in zip(messages(vector), vector["messages"], strict=True):
                for field in stated.get("fields", ()):
                    value = vars(message).get(field["name"], vars(message).get(field["name"] + "_"))
                    self.assertIn(field["name"], [it["name"] for it in STRUCTS[message.struct]["fields"]])
                    if isinstance(value, int):
                        numbers += 1
                        self.assertEqual(value, field["value"], f"{vector['name']}: {field['name']}")
        self.assertGreater(numbers, 200)
