//! Sends a test push for the operator.

use std::time::Duration;

use rove_core::directory::{Digest, DirectoryError};
use rove_protocol::ids::DeviceId;
use rove_push::{Message, Outcome, Service};
use serde_json::json;

use super::Push;

/// Timeout of the test: an operator is waiting.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tested {
    pub service: Service,
    /// Whether the service accepted the push.
    pub delivered: bool,
    pub answer: String,
}

impl Push {
    /// Sends a push to a device and waits for the service's response. Returns an error if nothing
    /// was sent.
    pub async fn test(&self, device: DeviceId) -> Result<Tested, String> {
        let row = self.node.read_directory(move |directory| -> Result<_, DirectoryError> {
            Ok((directory.push_target(device)?, directory.is_displaced(device)?))
        });
        let (row, is_displaced) = row.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        if is_displaced && !self.shares_tokens {
            return Err(format!(
                "another account has registered the push token of device {device}, \
                 which gets pushes again after its next connection"
            ));
        }
        let row = row.ok_or_else(|| format!("device {device} has not registered for push notifications"))?;
        let target = self.seal.open(&device.0.to_be_bytes(), &row.address).map_err(|error| error.to_string())?;
        let service = target.service();
        let id = Digest::of_parts(&[b"test", &device.0.to_be_bytes(), &self.node.now_ms().to_be_bytes()]);
        let id = id.0.first_chunk::<16>().copied().unwrap_or_default();
        let message = Message::new(id, json!({ "test": true })).map_err(|error| error.to_string())?;
        let attempt = tokio::time::timeout(TIMEOUT, self.sender.attempt(&target, &message)).await;
        let outcome = attempt.unwrap_or_else(|_| {
            Ok(Outcome::TryLater { after: None, reason: format!("no answer within {} s", TIMEOUT.as_secs()) })
        });
        let (delivered, answer) = match outcome.map_err(|error| error.to_string())? {
            Outcome::Delivered => (true, "accepted".to_owned()),
            Outcome::Gone => (false, "the registration is gone; the app has to register again".to_owned()),
            Outcome::Unknown(reason)
            | Outcome::Rejected(reason)
            | Outcome::TryLater { reason, .. }
            | Outcome::Pause { reason, .. } => (false, reason),
        };
        Ok(Tested { service, delivered, answer })
    }
}
