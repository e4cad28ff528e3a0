//! Questions that only a person gets. A script gets the warning, and goes on.

use std::io::{IsTerminal as _, stderr, stdin, stdout};

use super::error::Failure;

/// Returns whether a person reads the output, and can answer.
pub fn has_person() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal()
}

/// Prints a warning. Fails if there is a person who does not agree, unless `is_decided`.
pub fn warn_or_ask(warning: &str, question: &str, is_decided: bool) -> Result<(), Failure> {
    if is_decided || !has_person() {
        note!("rove: warning: {warning}");
        return Ok(());
    }
    super::encryption::confirm(warning, question, false)
}
