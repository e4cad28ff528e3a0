//! Questions to the person at the terminal.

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
    confirm(warning, question, false)
}

/// Shows a warning, and fails unless the user agrees.
pub fn confirm(warning: &str, question: &str, yes: bool) -> Result<(), Failure> {
    if yes {
        return Ok(());
    }
    note!("{}", crate::wrap::wrap(warning, 80).join("\n"));
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Failure::usage("there is no terminal to ask for a confirmation: add --yes"));
    }
    draw!("{question} [y/N] ");
    let mut answer = String::new();
    stdin().read_line(&mut answer).map_err(|error| Failure::failed(format!("could not read the answer: {error}")))?;
    let agrees = ["y", "yes"].contains(&answer.trim().to_lowercase().as_str());
    if agrees { Ok(()) } else { Err(Failure::failed("nothing was changed")) }
}
