//! Puts the terminal into the mode of the chat, and restores it at the end.

use std::io::{self, Stdout, stdout};
use std::mem::ManuallyDrop;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use crossterm::event::{DisableBracketedPaste, DisableFocusChange, EnableBracketedPaste, EnableFocusChange};
use crossterm::execute;
use crossterm::style::Print;
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;

/// The terminal in raw mode, on its alternate screen. Drop restores it. After a panic, it is
/// restored before the message is printed.
#[derive(Debug)]
pub(super) struct Screen {
    /// Never dropped: ratatui would report a closed window with `eprintln!`, which then panics.
    terminal: ManuallyDrop<Terminal<CrosstermBackend<Stdout>>>,
}

impl Screen {
    /// Changes the mode of the terminal. Fails if standard output is not a terminal.
    pub(super) fn take() -> io::Result<Self> {
        // This also installs the panic hook, so it comes first.
        let terminal = ManuallyDrop::new(ratatui::try_init()?);
        let screen = Self { terminal };
        execute!(stdout(), EnableBracketedPaste, EnableFocusChange)?;
        Ok(screen)
    }

    pub(super) fn terminal(&mut self) -> &mut Terminal<CrosstermBackend<Stdout>> {
        &mut self.terminal
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // If this fails, the terminal no longer exists.
        let _ = execute!(stdout(), DisableFocusChange, DisableBracketedPaste);
        let _ = ratatui::try_restore();
        let _ = self.terminal.show_cursor();
    }
}

/// Asks the terminal to put a text into the clipboard (OSC 52). The terminal does not answer.
pub(super) fn copy(text: &str) -> io::Result<()> {
    execute!(stdout(), Print(format!("\x1b]52;c;{}\x1b\\", BASE64_STANDARD.encode(text))))
}
