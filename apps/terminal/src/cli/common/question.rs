//! Questions to the person at the terminal.

use std::io::{IsTerminal as _, stderr, stdin, stdout};

use rove_client::{Error, Risk};

use super::error::Failure;

const NO_TERMINAL: &str = "there is no terminal to ask for a confirmation: add --yes";

/// Returns whether a person reads the output, and can answer.
pub fn has_person() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal()
}

/// The source of consent for a command that discloses or destroys something.
#[derive(Debug, Clone, Copy)]
pub enum Consent {
    /// The command has `--yes`.
    Given,
    Person,
    /// A script, whose answer is no.
    Nobody,
}

impl Consent {
    pub fn new(yes: bool, json: bool) -> Self {
        if yes {
            Self::Given
        } else if !json && has_person() {
            Self::Person
        } else {
            Self::Nobody
        }
    }

    /// Tells what would happen, and returns the answer. Fails with exit code 2 in a script.
    pub fn allows(self, harm: &str, question: &str) -> Result<bool, Failure> {
        match self {
            Self::Given => {
                note!("rove: warning: {harm}");
                Ok(true)
            }
            Self::Person => agrees(harm, question),
            Self::Nobody => Err(Failure::usage(format!("{harm}\n{NO_TERMINAL}"))),
        }
    }

    /// Makes a call. If the library asks for consent and gets it, repeats the call with that risk.
    /// Returns `None` if the person does not agree.
    pub async fn call<T, F: Future<Output = Result<T, Error>>>(
        self,
        question: &str,
        call: impl Fn(Option<Risk>) -> F,
    ) -> Result<Option<T>, Failure> {
        match call(None).await {
            Err(Error::NeedsConsent { risk, harm }) => {
                Ok(if self.allows(&harm, question)? { Some(call(Some(risk)).await?) } else { None })
            }
            result => Ok(Some(result?)),
        }
    }
}

/// Shows a warning, and fails unless the user agrees.
pub fn confirm(warning: &str, question: &str, yes: bool) -> Result<(), Failure> {
    require(yes || agrees(warning, question)?)
}

/// Ends a command that the user has not agreed to.
pub fn require(has_agreed: bool) -> Result<(), Failure> {
    if has_agreed { Ok(()) } else { Err(declined()) }
}

pub fn declined() -> Failure {
    Failure::failed("nothing was changed")
}

/// Shows a warning, and returns the answer.
pub fn agrees(warning: &str, question: &str) -> Result<bool, Failure> {
    note!("{}", crate::wrap::wrap(warning, 80).join("\n"));
    if !stdin().is_terminal() || !stderr().is_terminal() {
        return Err(Failure::usage(NO_TERMINAL));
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
