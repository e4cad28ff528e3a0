#!/usr/bin/env python3
"""Tests `layers.py` with small crates."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HOME = "client/conversations/"
FILES = {
    "lib.rs": "mod client;",
    "client/mod.rs": "mod conversations;",
    HOME + "mod.rs": "mod table; mod exchange; mod features; use features::a; struct Root;",
    HOME + "table.rs": "pub struct Table; impl Table { fn low(&self) {} }",
    HOME + "exchange.rs": "use super::table::Table; impl Table { fn high(&self) { self.low(); } }",
    HOME + "features/mod.rs": "mod a; mod b;",
    HOME + "features/a.rs": "use super::b::B; use crate::client::conversations::table::Table;",
    HOME + "features/b.rs": "pub struct B;",
}


def check(file: str, code: str) -> str:
    """Runs the script with this code at the end of a file, and returns what it prints."""
    with tempfile.TemporaryDirectory() as folder:
        for path, content in {**FILES, HOME + file: FILES[HOME + file] + code}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(content, encoding="utf-8")
        script = Path(__file__).with_name("layers.py")
        ran = subprocess.run([sys.executable, "-B", script, folder], capture_output=True, text=True, check=False)
    assert ran.returncode == (1 if ran.stderr else 0), ran
    return ran.stderr


def methods(count: int) -> str:
    return "impl Table {" + "".join(f"fn m{number}(&self) {{}}" for number in range(count)) + "}"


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

    def test_methods_count_across_files_for_each_type(self) -> None:
        self.assertEqual(check("features/a.rs", methods(98)), "")
        self.assertIn("Table has 101 methods", check("features/a.rs", methods(99)))
        self.assertEqual(check("features/b.rs", "struct Table;" + methods(99)), "")


if __name__ == "__main__":
    unittest.main()
