"""Tests which changes make .ci/run repeat a job or the tests of a subject."""

import unittest

from inputs import Inputs

RULES = {
    "groups": {"prose": ["book", "!book/tested.txt"]},
    "ignored-by": {"web": ["@prose", "server/*_test.rs"]},
    "without-subject": ["@prose"],
    "subjects": {
        "backup": {"paths": ["server/backup"], "tests": "test(backup)"},
        "push": {"paths": ["server/push", "server/a_test.rs"], "tests": "test(push)"},
    },
}
PATHS = ["Cargo.lock", "book/a.txt", "book/tested.txt", "server/backup/a.rs", "server/push.rs", "server/a_test.rs"]
FILES = dict.fromkeys(PATHS, "old")
EVERYTHING = {"web", "backup", "push"}


def results(files, tools="rustc 1"):
    inputs = Inputs(RULES, files, tools)
    return {inputs.result(name) for name in EVERYTHING}


def repeated(files, **tools):
    return {result.split("-")[1] for result in results(files, **tools) - results(FILES)}


class InputsTest(unittest.TestCase):
    def test_a_changed_or_new_file_repeats_what_reads_it(self):
        expected = {
            "book/a.txt": set(),
            "book/new.txt": set(),
            "book/tested.txt": EVERYTHING,
            "server/backup/a.rs": {"web", "backup"},
            "server/backup/new/b.rs": {"web", "backup"},
            "server/push.rs": {"web", "push"},
            "server/a_test.rs": {"push"},
            "server/pushy.rs": EVERYTHING,
            "book2/a.txt": EVERYTHING,
            "Cargo.lock": EVERYTHING,
        }
        for path, names in expected.items():
            with self.subTest(path):
                self.assertEqual(repeated({**FILES, path: "new"}), names)

    def test_a_renamed_or_deleted_file_is_a_change(self):
        deleted = {path: content for path, content in FILES.items() if path != "Cargo.lock"}
        self.assertEqual(repeated(deleted), EVERYTHING)
        self.assertEqual(repeated({**deleted, "Cargo.old": "old"}), EVERYTHING)

    def test_another_tool_repeats_everything(self):
        self.assertEqual(repeated(FILES, tools="rustc 2"), EVERYTHING)

    def test_a_rule_without_a_file_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, '"server/push" matches no file'):
            results({path: content for path, content in FILES.items() if path != "server/push.rs"})


if __name__ == "__main__":
    unittest.main()
