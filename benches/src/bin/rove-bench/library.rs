//! The steps of the loads that use `rove-client`.

use std::time::Duration;

use rove_benches::load::{LoadError, Server};
use rove_benches::sample;
use rove_client::{Conversation, Outcome, ServerAddress};
use rove_protocol::ids::Seq;

use crate::run;

pub(crate) const PASSWORD: &str = "correct horse battery";
/// Time limit for one step. The longest one takes seconds.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn address(node: &Server) -> ServerAddress {
    let host = node.quic().ip().to_string();
    let port = node.quic().port();
    ServerAddress { host, port, others: Vec::new(), trust: node.trust().clone() }
}

pub(crate) fn app(error: impl std::fmt::Display) -> LoadError {
    LoadError::App(error.to_string())
}

pub(crate) async fn in_time<T>(work: impl Future<Output = Result<T, rove_client::Error>>) -> Result<T, LoadError> {
    tokio::time::timeout(TIMEOUT, work).await.map_err(|_| app("a step has not ended in time"))?.map_err(app)
}

pub(crate) async fn say(conversation: &Conversation, number: u64) -> Result<Seq, LoadError> {
    match in_time(async { conversation.post(&sample::numbered(number)).await?.outcome().await }).await? {
        Outcome::Posted { seq, .. } => Ok(seq),
        Outcome::Refused(code) => Err(LoadError::Refused { what: "a post", code }),
    }
}

/// Waits until a message is in the store of a reader, and fails unless it has its text.
pub(crate) async fn read(conversation: &Conversation, seq: Seq, number: u64) -> Result<(), LoadError> {
    let mut updates = conversation.updates();
    let stored = in_time(async {
        _ = updates.wait_for(|_| conversation.cursor() >= seq).await.map(drop);
        conversation.events_after(Seq(seq.0 - 1), 1).await
    });
    run::check_number(stored.await?.first().and_then(|stored| stored.text()).unwrap_or_default().as_bytes(), number)
}
