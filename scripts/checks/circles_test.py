#!/usr/bin/env python3
"""Tests `circles.py` with small workspaces."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

# `a` imports `b`. Each case adds code to `b`.
FILES = {
    "Cargo.toml": '[workspace]\nmembers = [\n    "one", # a "crate"\n]\n',
    "one/src/lib.rs": "mod a;\npub mod b;\nmod c;\npub use a::{Thing as Renamed, inner::*};\npub struct Root;\n",
    "one/src/a.rs": "use crate::b::B;\npub mod inner;\npub struct Thing;\n",
    "one/src/a/inner.rs": "pub const fn globbed() {}\n",
    "one/src/b/deep.rs": "",
    "one/src/b/tests.rs": "use crate::a::Thing;\n",
    "one/src/c.rs": "",
}


def check(code: str, others: "dict[str, str] | None" = None) -> list[str]:
    """Runs the script with this code in `b`, and returns the printed lines."""
    with tempfile.TemporaryDirectory() as folder:
        for path, content in {**FILES, "one/src/b/mod.rs": code, **(others or {})}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(content, encoding="utf-8")
        script = Path(__file__).with_name("circles.py")
        ran = subprocess.run([sys.executable, script, folder], capture_output=True, text=True, check=False)
    assert ran.returncode == (1 if ran.stderr else 0), ran
    return ran.stderr.splitlines()


class Circles(unittest.TestCase):
    def test_each_kind_of_path_closes_a_circle(self) -> None:
        for code in (
            "use crate::a::Thing;",
            "use super::a;",
            "use crate::{c::{self, C}, a::{inner::{self}, Thing}};",
            "use crate::Renamed;",
            "fn f() { crate::globbed::<u8>(); }",
            "mod inline { use super::super::a::*; }",
            "macro_rules! m { () => { $crate::a::Thing }; }",
            "#[cfg(test)] use std::{fs, io}; use crate::a;",
            "struct S { #[cfg(test)] x: u8, y: crate::a::Thing }",
            "#[cfg(not(test))] use crate::a;",
            "fn f<'a>(x: &'a str) { g('\"', '\\'', \"//\", crate::a::Thing); }",
        ):
            with self.subTest(code):
                expected = [
                    "one/src/lib.rs: import circle a -> b -> a",
                    "  one/src/a.rs:1: a imports b",
                    "  one/src/b/mod.rs:3: b imports a",
                ]
                self.assertEqual(check("/* two\nlines */\n" + code), expected)

    def test_tests_comments_and_strings_do_not_count(self) -> None:
        for code in (
            "/// See [`crate::a`].\n/* /* nested */ crate::a */",
            'const S: [&str; 2] = ["\\" crate::a", r#"" crate::a"#];',
            "#[cfg(test)] mod tests;",
            "#[cfg(all(test, unix))] #[allow(unused)] mod tests { use crate::a; }",
            "#[cfg(test)] impl<A, B> S<A, B> { fn f() { crate::a::f(); } }",
            "mod inline { use super::a; }",
            "pub(crate) use crate::Root;",
        ):
            with self.subTest(code):
                self.assertEqual(check(code), [])

    def test_a_long_circle_names_the_file_of_each_import(self) -> None:
        files = {"one/src/b/deep.rs": "use super::super::c;", "one/src/c.rs": "use crate::{\n    a,\n};"}
        expected = [
            "one/src/lib.rs: import circle a -> b -> c -> a",
            "  one/src/a.rs:1: a imports b",
            "  one/src/b/deep.rs:1: b imports c",
            "  one/src/c.rs:2: c imports a",
        ]
        self.assertEqual(check("mod deep;", files), expected)

    def test_the_commands_of_the_terminal_are_checked_at_every_depth(self) -> None:
        files = {
            "Cargo.toml": 'members = ["apps/terminal"]',
            "apps/terminal/src/lib.rs": "mod cli { mod x { mod a { use super::b; } mod b { use crate::cli::x::a; } } }",
        }
        self.assertEqual(check("", files)[0], "apps/terminal/src/lib.rs: import circle a -> b -> a")


if __name__ == "__main__":
    unittest.main()
