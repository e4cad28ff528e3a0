//! The question before a profile loses what only it has.

use std::io::{IsTerminal as _, stderr, stdin};

use rove_client::{Client, Error, Loss, LossReason, Risk};

use super::error::Failure;
use super::meter::with_meter;
use super::question::confirm;
use super::unsent::Outbox;
use crate::wrap::{clean, wrap};

/// The loss from emptying a profile, and the advice that avoids it.
pub struct Warning {
    loss: Loss,
    advice: String,
}

impl Warning {
    /// Saves the history if that is possible, and describes the rest.
    pub async fn after_saving(client: &Client) -> Result<Self, Error> {
        // The waits of the library grow only after the link has shown that it is slow.
        super::waiting::is_online(client).await;
        let loss = with_meter(client, async { Ok(client.prepare_log_out().await) }).await?;
        let advice = if client.was_logged_out() {
            let handle = client.handle();
            let server = client.server()?;
            format!(
                "To keep them: `rove log-in {handle} --server '{server}'`\nOnly then does `rove export` print their texts."
            )
        } else {
            advice(&loss, client.device_keys().obstacle().is_none())
        };
        Ok(Self { loss, advice })
    }

    /// Saves the history and asks about the rest. Messages may arrive during the question, so it
    /// then saves again, and asks again if that loses something else.
    ///
    /// Returns the risk that the user has accepted.
    pub async fn save_and_confirm(
        client: &Client,
        before: &Outbox,
        question: &str,
        yes: bool,
    ) -> Result<Option<Risk>, Failure> {
        let mut shown = Self::after_saving(client).await?;
        shown.confirm(before, question, yes)?;
        if !yes && has_person() && !shown.loss.is_empty() && shown.loss.reason != Some(LossReason::Failed) {
            let now = Self::after_saving(client).await?;
            if now.loss.reason != shown.loss.reason {
                now.confirm(before, question, yes)?;
                shown = now;
            }
        }
        Ok((yes || shown.loss.conversations > 0).then_some(Risk::HistoryLoss))
    }

    pub fn print(&self) {
        if !self.loss.is_empty() {
            note!("{}\n{}", wrap(&clean(&self.loss.to_string()), 80).join("\n"), self.advice);
        }
    }

    /// Prints the warning, and fails unless the user agrees. A script needs `yes` only if it loses
    /// encrypted messages, or posts that were still queued `before` the command.
    pub fn confirm(&self, before: &Outbox, question: &str, yes: bool) -> Result<(), Failure> {
        if self.loss.is_empty() {
            Ok(())
        } else if yes
            || (!has_person()
                && self.loss.conversations == 0
                && self.loss.unsent <= self.loss.refused.min(before.refused()))
        {
            // Advice would come too late.
            note!("rove: {}", clean(&self.loss.to_string()));
            Ok(())
        } else {
            self.print();
            confirm("This cannot be undone.", question, false)
        }
    }
}

/// Returns one line of advice for each part of the loss.
fn advice(loss: &Loss, has_keys: bool) -> String {
    let encrypted = loss.reason.map(|reason| match reason {
        LossReason::NoCode if has_keys => "To keep the keys and the encrypted history: `rove encryption recovery new`",
        LossReason::NeedsCode if has_keys => {
            "To keep the encrypted history: `rove encryption use-code`, or after a reset `rove encryption recovery new`"
        }
        LossReason::Failed => "To keep the keys and the encrypted history, try again when the server works.",
        _ => "To save the texts of the encrypted history: `rove export`",
    });
    let unsent = (loss.unsent + loss.drafts > 0).then_some("To save the unsent texts, also offline: `rove export`");
    let queued =
        (loss.unsent > loss.refused).then_some("To send the queued messages, try again when the server works.");
    [unsent, queued, encrypted].into_iter().flatten().collect::<Vec<_>>().join("\n")
}

fn has_person() -> bool {
    stdin().is_terminal() && stderr().is_terminal()
}
