//! Registers the push addresses of devices.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_core::command::Actor;
use rove_core::directory::{
    Digest, DirectoryCommand, DirectoryError, DirectoryOutcome, PushClaim, PushOptions, PushTargetRow, QuietHours,
};
use rove_protocol::ids::DeviceId;
use rove_protocol::message::RegisterPush;
use rove_protocol::registry::{ErrorCode, PushService};
use rove_push::{Environment, Target, TargetError};
use rove_server_node::engine::CallError;

use super::Push;

/// The pause after a failure to give a device its pushes back. 2 s: a few elections.
const RECLAIM_AGAIN: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RegisterError {
    pub code: ErrorCode,
    /// The explanation for the app's developer.
    pub message: String,
}

impl RegisterError {
    fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl From<CallError> for RegisterError {
    fn from(error: CallError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    pub target: Target,
    pub options: PushOptions,
}

impl Registration {
    /// Reads a request. `None` if it ends the notifications of the device. `topic` is the app's
    /// bundle id if the request has none.
    fn of(request: &RegisterPush, topic: &str) -> Result<Option<Self>, RegisterError> {
        let RegisterPush { service, address, key, auth, app, sandbox, preview, quiet } = request;
        let target = match *service {
            PushService::None => return Ok(None),
            PushService::WebPush => {
                Target::web_push(address, &URL_SAFE_NO_PAD.encode(key), &URL_SAFE_NO_PAD.encode(auth))
            }
            PushService::Apns => {
                let environment = if *sandbox { Environment::Sandbox } else { Environment::Production };
                Target::apns(address, if app.is_empty() { topic } else { app }, environment)
            }
            PushService::Fcm => Target::fcm(address),
            PushService::Webhook => {
                std::str::from_utf8(key).map_err(|_| TargetError::Secret).and_then(|key| Target::webhook(address, key))
            }
            other => {
                let message = format!("the push service {other} is unknown");
                return Err(RegisterError::new(ErrorCode::Unsupported, message));
            }
        };
        let target = target.map_err(|error| RegisterError::new(ErrorCode::InvalidArgument, error.to_string()))?;
        let quiet = quiet.as_ref().map(|quiet| QuietHours { from: quiet.from, to: quiet.to });
        Ok(Some(Self { target, options: PushOptions { preview: *preview, quiet } }))
    }
}

impl Push {
    /// Carries out a request of `rove/1`. Returns the device's reader token, or an empty string if
    /// the request ends the notifications.
    pub async fn handle_request(&self, actor: Actor, request: &RegisterPush) -> Result<String, RegisterError> {
        match Registration::of(request, &self.topic)? {
            Some(registration) => self.register(actor, &registration).await,
            None => self.unregister(actor).await.map(|()| String::new()),
        }
    }

    /// Registers a device. Returns the token with which it reads the contents of its notifications.
    /// Writes nothing if the registration is unchanged.
    pub async fn register(&self, actor: Actor, registration: &Registration) -> Result<String, RegisterError> {
        let Registration { target, options } = registration;
        self.sender.accepts(target).map_err(|why| RegisterError::new(ErrorCode::Unsupported, why))?;
        let device = actor.device;
        let digest = Digest::of(&target.to_bytes());
        let service = target.service() as u16;
        let known = self.node.read_directory(move |directory| -> Result<_, DirectoryError> {
            Ok((directory.push_target(device)?, directory.push_claim(device)?))
        });
        let (known, claim) = known.await?.unwrap_or_default();
        let known = known.filter(|row| row.digest == digest);
        if let Some(row) = &known
            && row.options == *options
            && (matches!(claim, Some(PushClaim::Sole | PushClaim::Shared)) || !row.has_claim(self.node.apply_version()))
        {
            return Ok(self.reader_token(device, &row.address));
        }
        let address = if let Some(row) = known {
            row.address
        } else {
            let sealed = self.seal.seal(&device.0.to_be_bytes(), target);
            sealed.map_err(|error| RegisterError::new(ErrorCode::Internal, error.to_string()))?
        };
        let token = self.reader_token(device, &address);
        let target = PushTargetRow { device, account: actor.account, service, address, digest, options: *options };
        self.change(&DirectoryCommand::RegisterPush { target }).await?;
        Ok(token)
    }

    /// Decrypts the address of a device. `None` if this node's key does not fit.
    pub fn opened(&self, row: &PushTargetRow) -> Option<Target> {
        self.seal.open(&row.device.0.to_be_bytes(), &row.address).ok()
    }

    /// Gives a displaced device its pushes back, because it has begun a session. Retries until that
    /// succeeds.
    pub async fn reclaim(&self, device: DeviceId) {
        loop {
            let is_done = match self.node.read_directory(move |directory| directory.is_displaced(device)).await {
                Ok(Ok(true)) => self.change(&DirectoryCommand::ReclaimPush { device }).await.is_ok(),
                Ok(Ok(false)) => true,
                Ok(Err(_)) | Err(_) => false,
            };
            if is_done {
                return;
            }
            tokio::time::sleep(RECLAIM_AGAIN).await;
        }
    }

    pub async fn unregister(&self, actor: Actor) -> Result<(), RegisterError> {
        self.change(&DirectoryCommand::DropPush { device: actor.device, digest: None }).await
    }

    async fn change(&self, command: &DirectoryCommand) -> Result<(), RegisterError> {
        match self.node.run(command).await? {
            DirectoryOutcome::Failed(code) => {
                Err(RegisterError::new(code, "the device was revoked, or its account suspended"))
            }
            _ => Ok(()),
        }
    }
}
