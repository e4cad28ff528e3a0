//! Finds the [`Newcomers`] of each encrypted group in its stored events.

use rove_protocol::ids::Seq;
use rove_protocol::registry::ConversationKind;

use crate::api::{Api, Shell};
use crate::client::{Command, Conversation};
use crate::encryption::{KeysCommand, Newcomers};
use crate::error::Error;

/// The events of one read: usually 100 kB.
const PAGE: usize = 512;

fn is_encrypted_group(conv: &Conversation) -> bool {
    conv.is_encrypted() && conv.row.kind != ConversationKind::Direct
}

impl<S: Shell> Api<S> {
    /// `has_history` is true after an import, when the store has all events that it will get.
    pub(super) async fn recall_newcomers(&self, has_history: bool) -> Result<(), Error> {
        let me = self.0.look(|core| core.account().account);
        let groups: Vec<_> = self.0.look(|core| {
            core.conversations().filter(|conv| is_encrypted_group(conv)).map(|conv| conv.row.id).collect()
        });
        for id in groups {
            let mut newcomers = Newcomers::default();
            let mut after = Some(Seq(0));
            while let Some(seq) = after {
                let page = self.events_after(id, seq, PAGE).await?;
                for stored in &page {
                    newcomers.follow(me, &stored.event);
                }
                after = page.last().map(|stored| stored.seq);
            }
            newcomers.is_complete |= has_history;
            self.run(Command::Keys(KeysCommand::AddNewcomers(id, newcomers))).await?;
        }
        Ok(())
    }
}
