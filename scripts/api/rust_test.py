#!/usr/bin/env python3
"""Shows that the check of the Rust API can fail: records a small API, and then changes it."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True

from rust import PUBLIC, broken, cannot_grow, promises  # noqa: E402
from rust_build import Compiler  # noqa: E402
from rust_items import Api  # noqa: E402
from rust_program import program  # noqa: E402

# `rove_client` exports the items of `inner` by name, as the real one does with those of its core.
RELEASE = {
    "rove_protocol": """
        pub const LIMIT: usize = 1;
        pub type Version = u64;
        pub struct Seq(pub u64);
        pub const fn is_grease(value: u64) -> bool { value == 62 }
        pub trait Wire: Send { fn put(&self, out: &mut Vec<u8>); fn len(&self) -> usize { 0 } /* more */ }
    """,
    "inner": """
        pub mod types {
            #[derive(Clone, Debug)] pub struct Summary { pub title: String, pub unread: u64 }
            #[non_exhaustive] pub struct Stats { pub posts: u64 }
            pub enum State { Connecting, Closed { code: u32 } }
            pub enum Level { Low, High }
            #[non_exhaustive] pub enum Trace { Start }
        }
    """,
    "rove_client": """
        pub use inner::types::{Level, State, Stats, Summary, Trace};
        pub use rove_protocol::Seq;
        pub fn describe(code: u32) -> String { code.to_string() }
        pub struct Client { handle: String, _private: () }
        impl Client {
            pub fn handle(&self, _other: &str) -> &str { &self.handle }
            pub fn close(&self) {}
            pub async fn post(&self, _seq: Seq) -> Option<u8> { std::future::ready(None).await }
        }
    """,
}

NOT_SEND = "let _rc = std::rc::Rc::new(0); std::future::ready(None).await"

# The old text, the new text, and a line that must report the change.
BREAKS = [
    ("pub fn describe", "fn describe", "rove_client::describe"),
    ("describe(code: u32)", "describe(code: u16)", "rove_client::describe"),
    ("Option<u8>", "Option<u16>", "rove_client::Client::post"),
    ("-> &str", "-> &String", "rove_client::Client::handle"),
    ("close(&self)", "close(&mut self)", "rove_client::Client::close"),
    ("close(&self)", "close(_: &Self)", "rove_client::Client::close"),
    ("std::future::ready(None).await", NOT_SEND, "rove_client::Client::post (Send)"),
    ("_private: ()", "_private: std::cell::Cell<u8>", "rove_client::Client (traits)"),
    ("derive(Clone, Debug)", "derive(Debug)", "rove_client::Summary (traits)"),
    ("pub unread: u64", "pub unread: u32", "rove_client::Summary"),
    ("pub unread: u64", "pub unread: u64, pub more: u8", "rove_client::Summary (no other field)"),
    ("pub unread: u64", "pub unread: u64, private: u8", "rove_client::Summary (no other field)"),
    ("pub struct Summary", "#[non_exhaustive] pub struct Summary", "rove_client::Summary (no other field)"),
    ("pub posts: u64", "posts: u64", "rove_client::Stats"),
    ("Connecting,", "Connecting, Paused,", "rove_client::State (no other variant)"),
    ("{ code: u32 }", "{ code: u32, more: u8 }", "rove_client::State::Closed"),
    ("{ Start }", "{ Begin }", "rove_client::Trace::Start"),
    ("Low, High", "High, Low", "rove_client::Level (numbers)"),
    ("pub use rove_protocol::Seq;", "pub struct Seq(pub u64);", "rove_client::Seq"),
    ("LIMIT: usize", "LIMIT: u64", "rove_protocol::LIMIT"),
    ("Version = u64", "Version = u32", "rove_protocol::Version"),
    ("pub const fn", "pub fn", "rove_protocol::is_grease"),
    ("/* more */", "fn take(&self);", "rove_protocol::Wire (implementation)"),
    ("Wire: Send", "Wire: Send + Sync", "rove_protocol::Wire (implementation)"),
    ("Wire: Send", "Wire", "rove_protocol::Wire (supertraits)"),
    ("/* more */", "fn generic<T>(&self) {}", "rove_protocol::Wire (dyn)"),
    ("fn len(&self) -> usize { 0 }", "", "rove_protocol::Wire::len"),
]

ADDITIONS = [
    ("pub fn close", "pub fn pause(&self) {} #[deprecated] pub fn close"),
    ("pub posts: u64", "pub posts: u64, pub more: u8"),
    ("{ Start }", "{ Start, End }"),
    ("derive(Clone, Debug)", "derive(Clone, Debug, Default)"),
    ("/* more */", "fn provided(&self) {}"),
    ("_private: ()", "_private: (), _more: u8"),
    # A module moves, and the public paths stay.
    ("types", "moved"),
]

NEW_TYPES = """
    pub struct Fields { pub a: u8 }
    pub enum Variants { A }
    #[non_exhaustive] pub struct MarkedFields { pub a: u8 }
    #[non_exhaustive] pub enum MarkedVariants { A }
    pub struct Private { pub a: u8, b: u8 }
    pub struct Id(pub u64);
"""


class RustApi(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.lines = program(self.api(), self.build())

    def build(self, *changes: tuple[str, str]) -> Compiler:
        for old, _ in changes:
            self.assertIn(old, "".join(RELEASE.values()))
        compiler = Compiler(self.directory)
        for name, text in RELEASE.items():
            for old, new in changes:
                text = text.replace(old, new)
            (self.directory / f"{name}.rs").write_text(text, encoding="utf-8")
            compiler = compiler.library(name, self.directory / f"{name}.rs")
        return compiler

    def api(self, *changes: tuple[str, str]) -> Api:
        compiler = self.build(*changes)
        compiler.libraries.pop("rove_client")
        return Api({name: compiler.document(name, self.directory / f"{name}.rs") for name in RELEASE}, PUBLIC)

    def test_each_break_is_reported(self) -> None:
        for old, new, key in BREAKS:
            with self.subTest(new=new):
                self.assertIn(key, broken(self.lines, self.build((old, new))))

    def test_additions_and_moves_pass(self) -> None:
        self.assertEqual(broken(self.lines, self.build(*ADDITIONS)), {})

    def test_new_types_must_be_able_to_grow(self) -> None:
        api = self.api(("pub fn describe", f"{NEW_TYPES} pub fn describe"))
        self.assertEqual(sorted(cannot_grow(api, self.lines)), ["rove_client::Fields", "rove_client::Variants"])

    def test_an_exception_excuses_only_its_own_line(self) -> None:
        (self.directory / "rust.rs").write_text("\n".join(self.lines), encoding="utf-8")
        exceptions = self.directory / "rust-exceptions.txt"
        exceptions.write_text("# A reason.\nrove_client::State (no other variant)\n", encoding="utf-8")
        changed = self.build(("Connecting,", "Paused,"))
        self.assertEqual(list(broken(promises(self.directory), changed)), ["rove_client::State::Connecting"])
        exceptions.write_text("rove_client::Misspelled\n", encoding="utf-8")
        self.assertRaises(SystemExit, promises, self.directory)


if __name__ == "__main__":
    unittest.main()
