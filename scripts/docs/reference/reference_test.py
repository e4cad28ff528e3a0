"""Tests the generators of the reference, without the programs."""

import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/kit"))
import admin_page
import command_page
import generate
import metrics_page
import sdk_additions
import sdk_page
import sdk_web
from pages import IncompleteError

KOTLIN = """
class Model(val title: String, private val phone: Phone) {
    private val job = Job()

    fun open() {
        val local = 1
    }
}

internal class Hidden {
    fun open() {}
}

suspend fun <T> Client.use(block: () -> T): T = block()
"""

SWIFT = """
extension Client {
    public enum Mode {
        case new
    }

    public private(set) var mode = Mode.new
    var seen = false

    public init(mode: Mode) {}
}
"""

GROUPED_HELP = """Chat

Usage: rove [OPTIONS] <COMMAND>

Your account:
  log-in  Log in on
          this device [aliases: login]

Messages:
  send    Send a message
  help    Print this message

Options:
      --profile <DIR>
          The directory

          [env: ROVE_PROFILE=]
  -h, --help  Print help

Examples:
  rove send bob Hi    greet Bob

Exit codes:
  0  success
"""


def documented(language: str) -> set[str]:
    column = sdk_page.LANGUAGES.index(language)
    found = set()
    for entry in sdk_page.entries():
        owner = sdk_page.names(entry, None)[column]
        found.add(owner)
        found.update(f"{owner}.{sdk_page.names(it, entry.item)[column]}" for it in sdk_page.members(entry))
    return found


class ReferenceTest(unittest.TestCase):
    def test_each_language_has_its_own_spelling(self):
        for language, names in {
            "TypeScript": {"Client.totalUnread", "Conversation.send", "RoveError.code"},
            "Python": {"Client.total_unread", "Right.EDIT", "RoveError.LoggedOut"},
            "Kotlin": {"Client.totalUnread", "Right.EDIT", "RoveException.LoggedOut"},
            "Swift": {"Client.totalUnread", "Right.edit", "RoveError.loggedOut"},
        }.items():
            self.assertEqual(names - documented(language), set(), language)

    def test_only_public_additions_are_listed(self):
        kotlin = sdk_additions.public_names(KOTLIN, is_swift=False)
        self.assertEqual(list(kotlin), ["Model", "Model.title", "Model.open", "Client.use"])
        swift = sdk_additions.public_names(SWIFT, is_swift=True)
        self.assertEqual(list(swift), ["Client.Mode", "Client.Mode.new", "Client.mode", "Client.init"])

    def test_an_unreadable_member_of_typescript_is_an_error(self):
        with self.assertRaises(IncompleteError):
            list(sdk_web.members("  accessor size: number;"))

    def test_commands_are_found_under_any_heading(self):
        parsed = command_page.parse(GROUPED_HELP)
        self.assertEqual([name for group in parsed.commands.values() for name, _ in group], ["log-in", "send"])
        self.assertEqual(parsed.options, [("--profile <DIR>", "The directory [env: ROVE_PROFILE=]")])
        self.assertEqual(len(parsed.notes), 2)

    def test_a_missing_or_surplus_admin_route_is_an_error(self):
        with self.assertRaisesRegex(IncompleteError, r"add \['GET /v1/new'\], and remove .*GET /v1/status"):
            list(admin_page.page({"GET /v1/new"}))

    def test_a_metric_shows_no_value_that_depends_on_the_run(self):
        (metric,) = metrics_page.parse('# HELP a Calls\n# TYPE a counter\na_total{commit="1f"} 3\n# EOF\n')
        self.assertEqual(metrics_page.row(metric), ["`a_total`", "counter", "`commit`", "Calls."])

    def test_the_check_finds_a_stale_page_and_leaves_it(self):
        with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
            page = Path(folder) / "page"
            generate.update(page, ["old"], only_check=False)
            self.assertFalse(generate.update(page, ["new"], only_check=True))
            self.assertTrue(generate.update(page, ["old"], only_check=True))


if __name__ == "__main__":
    unittest.main()
