//! Shows the messages that the app's backend is still writing, and stops them.

use rove_client::ids::Seq;
use rove_client::{Error, ItemId, StreamedMessage};

use super::App;
use crate::ui::state::{Body, Item, Streaming};

impl App {
    /// Returns the streamed messages of the timeline, or of the open thread.
    fn streamed_here(&self) -> Vec<StreamedMessage> {
        let all = self.open.iter().flat_map(|open| &open.streamed);
        all.filter(|message| message.thread == self.state.root()).cloned().collect()
    }

    pub(super) fn streamed_items(&mut self) -> Vec<Item> {
        let messages = self.streamed_here();
        let item = |message: StreamedMessage| Item {
            time_ms: message.time_ms,
            author: self.names.get(message.author),
            body: Body::Text(message.text),
            spans: message.spans,
            streaming: Some(if message.is_stopping { Streaming::Stopping } else { Streaming::Writing }),
            ..Item::blank(ItemId::Event(Seq(0)), None)
        };
        messages.into_iter().map(item).collect()
    }

    pub(super) async fn stop_streamed(&mut self) -> Result<(), Error> {
        let messages = self.streamed_here();
        match &self.open {
            Some(open) if !messages.is_empty() => {
                for message in messages {
                    open.conversation.stop_streamed(&message.id).await?;
                }
            }
            _ => self.state.notice = Some("no answer is being written here".to_owned()),
        }
        Ok(())
    }
}
