//! Questions to the person at the terminal.

use std::io::{IsTerminal as _, stderr, stdin, stdout};

use super::error::Failure;

/// Returns whether a person reads the output, and can answer.
pub fn has_person() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal()
}

/// Prints a warning. Fails if there is a person who does not agree, unless `is_decided`.
pub fn warn_or_ask(warning: &str, question: &str, is_decided: bool) -> Result<(), Failure> {
    require(goes_on(warning, question, is_decided)?)
}

/// Like [`warn_or_ask`], but returns false if the person does not agree.
pub fn goes_on(warning: &str, question: &str, is_decided: bool) -> Result<bool, Failure> {
    if is_decided || !has_person() {
        note!("rove: warning: {warning}");
        return Ok(true);
    }
    agrees(warning, question)
}

/// Shows a warning, and fails unless the user agrees.
pub fn confirm(warning: &str, question: &str, yes: bool) -> Result<(), Failure> {
    require(yes || agrees(warning, question)?)
}

/// Ends a command that the user has not agreed to.
pub fn require(has_agreed: bool) -> Result<(), Failure> {
    if has_agreed { Ok(()) } else { Err(Failure::failed("nothing was changed")) }
}

/// Shows a warning, and returns the answer.
pub fn agrees(warning: &str, question: &str) -> Result<bool, Failure> {
    note!("{}", crate::wrap::wrap(warning, 80).join("\n"));
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Failure::usage("there is no terminal to ask for a confirmation: add --yes"));
    }
    Ok(["y", "yes"].contains(&ask(&format!("{question} [y/N]"))?.as_str()))
}

/// Returns the answer in lower case. It is empty at the end of the input.
pub fn ask(question: &str) -> Result<String, Failure> {
    draw!("{question} ");
    let mut answer = String::new();
    stdin().read_line(&mut answer).map_err(|error| Failure::failed(format!("could not read the answer: {error}")))?;
    Ok(answer.trim().to_lowercase())
}
