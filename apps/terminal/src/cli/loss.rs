//! The question before a profile loses what only it has.

use std::io::{IsTerminal as _, stderr, stdin};

use rove_client::{Client, Error, Loss, LossReason};

use super::encryption::{confirm, with_meter};
use super::error::Failure;
use crate::wrap::{clean, wrap};

/// The loss from emptying a profile, and the advice that avoids it.
pub struct Warning {
    loss: Loss,
    advice: String,
}

impl Warning {
    /// Saves the history if that is possible, and describes the rest.
    pub async fn after_saving(client: &Client) -> Result<Self, Error> {
        let loss = with_meter(client, async { Ok(client.prepare_log_out().await) }).await?;
        let has_keys = client.device_keys().obstacle().is_none();
        let advice = match loss.reason {
            _ if client.was_logged_out() => {
                format!("To keep them: `rove log-in {} --server '{}'`", client.handle(), client.server()?)
            }
            Some(LossReason::NoCode) if has_keys => "To keep them: `rove encryption recovery new`".to_owned(),
            Some(LossReason::NeedsCode) if has_keys => {
                "To keep them: `rove encryption use-code`, or after a reset `rove encryption recovery new`".to_owned()
            }
            Some(LossReason::Failed) => "To keep them, try again when the server works.".to_owned(),
            Some(_) => "To save their texts: `rove export`".to_owned(),
            None if loss.unsent > loss.refused => {
                "To send them, try again when the server works. To see them: `rove open`".to_owned()
            }
            None => "To see them: `rove open`".to_owned(),
        };
        Ok(Self { loss, advice })
    }

    /// Saves the history and asks about the rest. Messages may arrive during the question, so it
    /// then saves again, and asks again if that loses something else.
    pub async fn save_and_confirm(client: &Client, question: &str, yes: bool) -> Result<(), Failure> {
        let shown = Self::after_saving(client).await?;
        shown.confirm(question, yes)?;
        if yes || !has_person() || shown.loss.is_empty() || shown.loss.reason == Some(LossReason::Failed) {
            return Ok(());
        }
        let now = Self::after_saving(client).await?;
        if now.loss.reason == shown.loss.reason { Ok(()) } else { now.confirm(question, yes) }
    }

    pub fn print(&self) {
        if !self.loss.is_empty() {
            note!("{}\n{}", wrap(&clean(&self.loss.to_string()), 80).join("\n"), self.advice);
        }
    }

    /// Prints the warning, and fails unless the user agrees. A script needs `yes` only if it loses
    /// encrypted messages, or posts that can still be sent.
    pub fn confirm(&self, question: &str, yes: bool) -> Result<(), Failure> {
        if self.loss.is_empty() {
            Ok(())
        } else if yes || (!has_person() && self.loss.conversations == 0 && self.loss.unsent == self.loss.refused) {
            // Advice would come too late.
            note!("rove: {}", clean(&self.loss.to_string()));
            Ok(())
        } else {
            self.print();
            confirm("This cannot be undone.", question, false)
        }
    }
}

fn has_person() -> bool {
    stdin().is_terminal() && stderr().is_terminal()
}
