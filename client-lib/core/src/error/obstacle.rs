//! Conditions of the device that make a call fail, and that its user can change.

use std::fmt;

use super::Error;

/// A condition of the device that made a call fail. The store is unchanged, and the call can be
/// repeated when the condition is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// The app's store for secrets has failed, usually because the device is locked.
    SecretsLocked,
    DiskFull,
    /// The system denies the access to a file or to the network.
    NoPermission,
}

/// A failure of the disk, the app's secret store or a socket. `Display` adds the advice for the
/// obstacle to the text.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeviceFailure {
    /// A description of the failure, in English.
    pub text: String,
    pub obstacle: Option<Obstacle>,
    /// True if the app's secret store has failed, or has returned a damaged entry.
    pub is_of_secrets: bool,
}

impl DeviceFailure {
    pub fn new(text: impl fmt::Display, obstacle: Option<Obstacle>) -> Self {
        Self { text: text.to_string(), obstacle, is_of_secrets: false }
    }

    #[doc(hidden)]
    pub fn of_secrets(text: String, obstacle: Option<Obstacle>) -> Self {
        Self { text, obstacle, is_of_secrets: true }
    }
}

impl fmt::Display for DeviceFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        f.write_str(match self.obstacle {
            Some(Obstacle::SecretsLocked) => "; unlock the device, and try again",
            Some(Obstacle::DiskFull) => "; free some space, and try again",
            Some(Obstacle::NoPermission) => "; grant the permission, and try again",
            None => "",
        })
    }
}

impl Error {
    /// Returns the condition of the device that has caused this error, if there is one.
    pub fn obstacle(&self) -> Option<Obstacle> {
        match self {
            Self::Store(failure) | Self::Socket(failure) => failure.obstacle,
            _ => None,
        }
    }
}
