#!/usr/bin/env python3
"""Tests `layers.py` with small crates."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HOME = "client-lib/core/src/client/conversations/"
SERVER = "server/core/src/conversation/"
FILES = {
    "server/core/src/lib.rs": "mod conversation;",
    SERVER + "mod.rs": "mod state; mod posts; pub use posts::check;",
    SERVER + "state.rs": "struct Log; impl Log { fn low(&self) { keys::event(); } }",
    SERVER + "posts/mod.rs": "use super::state::Log; impl Log { fn high(&self) { self.low(); } }",
    "client-lib/core/src/lib.rs": "mod client;",
    "client-lib/core/src/client/mod.rs": "mod conversations;",
    HOME + "mod.rs": "mod table; mod exchange; mod features; use features::a; struct Root;",
    HOME + "table.rs": "pub struct Table; impl Table { fn low(&self) {} }",
    HOME + "exchange.rs": "use super::table::Table; impl Table { fn high(&self) { self.low(); } }",
    HOME + "features/mod.rs": "mod a; mod b;",
    HOME + "features/a.rs": "use super::b::B; use crate::client::conversations::table::Table;",
    HOME + "features/b.rs": "pub struct B;",
}


def check(file: str, code: str, home: str = HOME) -> str:
    """Runs the script with this code at the end of a file, and returns what it prints."""
    with tempfile.TemporaryDirectory() as folder:
        for path, content in {**FILES, home + file: FILES[home + file] + code}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(content, encoding="utf-8")
        script = Path(__file__).with_name("layers.py")
        ran = subprocess.run([sys.executable, "-B", script, folder], capture_output=True, text=True, check=False)
    assert ran.returncode == (1 if ran.stderr else 0), ran
    return ran.stderr


class Layers(unittest.TestCase):
    def test_a_layer_imports_nothing_above_it(self) -> None:
        self.assertIn("table imports exchange", check("table.rs", "use super::exchange::X;"))
        self.assertIn("exchange imports features", check("exchange.rs", "fn f() { super::features::a::g(); }"))
        self.assertIn("features imports Root", check("features/b.rs", "use super::super::Root;"))

    def test_features_import_no_circle(self) -> None:
        self.assertIn("features import in a circle", check("features/b.rs", "use super::a::A;"))

    def test_methods_call_in_no_circle_across_files(self) -> None:
        for head in ("impl Table", "impl<'a> Trait<'a> for Table"):
            self.assertIn("Table calls in a circle", check("table.rs", head + "{ fn up(&self) { self.high(); } }"))
        self.assertEqual(check("table.rs", "impl Table { fn up(&self) { self.low(); self.other.high(); } }"), "")

    def test_types_with_the_same_name_are_told_apart(self) -> None:
        other = "struct Table; impl Table { fn up(&self) { self.high(); } fn low(&self) {} }"
        self.assertEqual(check("features/b.rs", other), "")

    def test_the_parts_of_the_server_call_in_one_direction(self) -> None:
        for use in ("use crate::conversation::posts::Posts;", "use super::check;"):
            self.assertIn("state imports posts", check("state.rs", use, SERVER))
        self.assertIn("Log calls in a circle", check("state.rs", "impl Log { fn up(&self) { self.high(); } }", SERVER))

    def test_only_one_part_names_a_key(self) -> None:
        self.assertIn("belongs to state", check("posts/mod.rs", "fn f() { keys::event(); }", SERVER))
        self.assertEqual(check("posts/mod.rs", "fn f() { keys::writer(); }", SERVER), "")


if __name__ == "__main__":
    unittest.main()
