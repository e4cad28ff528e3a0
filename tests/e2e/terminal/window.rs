//! Runs the terminal chat on a pseudo-terminal, which `script` of util-linux provides.

use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use rove_tests::server::binary;
use rove_tests::until;

const COLUMNS: usize = 80;
const ROWS: usize = 24;

pub(crate) struct Window {
    script: Child,
    chunks: mpsc::Receiver<Vec<u8>>,
    output: Vec<u8>,
}

/// Removes the sequences that make a text a link.
fn without_links(output: &str) -> String {
    output.split("\x1b\\").map(|part| part.split_once("\x1b]8;").map_or(part, |(text, _)| text)).collect()
}

impl Window {
    pub(crate) async fn open(profile: &Path, target: &str) -> Self {
        Self::start(r#"--profile "$FOLDER" open --plain "$TEXT""#, profile, target).await
    }

    /// Runs the demo with a command for `--build-web`, which finds `folder` in `$FOLDER`.
    pub(super) async fn demo(folder: &Path, build: &str) -> Self {
        Self::start(r#"demo --build-web "$TEXT""#, folder, build).await
    }

    async fn start(arguments: &str, folder: &Path, text: &str) -> Self {
        let line = format!(r#"stty cols {COLUMNS} rows {ROWS}; exec "$PROGRAM" {arguments}"#);
        let mut command = Command::new("script");
        command.args(["-qec", &line, "/dev/null"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.env("SHELL", "/bin/sh").env("PROGRAM", binary("rove")).env("FOLDER", folder).env("TEXT", text);
        let mut script = command.spawn().expect("`script` is installed");
        let mut stdout = script.stdout.take().unwrap();
        let (sender, chunks) = mpsc::channel();
        std::thread::spawn(move || {
            let mut chunk = [0; 4096];
            while let Ok(length @ 1..) = stdout.read(&mut chunk) {
                _ = sender.send(chunk[..length].to_vec());
            }
        });
        let mut window = Self { script, chunks, output: Vec::new() };
        window.shows(" rove  ").await;
        window
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    /// Reports the focus as a terminal does: only to a program that has asked for it.
    pub(super) fn focus(&mut self, has_focus: bool) {
        if String::from_utf8_lossy(&self.output).contains("\x1b[?1004h") {
            self.press(if has_focus { "\x1b[I" } else { "\x1b[O" });
        }
    }

    /// Returns the screen. Among the escape sequences of the chat, only `H` places text.
    pub(super) fn screen(&mut self) -> String {
        self.output.extend(self.chunks.try_iter().flatten());
        let mut cells = vec![' '; COLUMNS * ROWS];
        let mut at = 0;
        for part in without_links(&String::from_utf8_lossy(&self.output)).split("\x1b[") {
            let Some((numbers, text)) = part.split_once(|letter: char| letter.is_ascii_alphabetic()) else { continue };
            if let Some((row, column)) = numbers.split_once(';')
                && part[numbers.len()..].starts_with('H')
            {
                at = (row.parse::<usize>().unwrap() - 1) * COLUMNS + column.parse::<usize>().unwrap() - 1;
            }
            for letter in text.chars() {
                cells[at % (COLUMNS * ROWS)] = letter;
                at += 1;
            }
        }
        cells.chunks(COLUMNS).flat_map(|row| row.iter().chain(&['\n'])).collect()
    }

    pub(crate) async fn shows(&mut self, text: &str) {
        until(text, async || self.screen().contains(text)).await;
    }

    pub(crate) async fn quit(mut self) {
        self.press("\x03");
        until("the end of the chat", async || self.script.try_wait().unwrap().is_some()).await;
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.screen());
        }
        // The chat ends with its terminal.
        _ = self.script.kill();
        _ = self.script.wait();
    }
}
