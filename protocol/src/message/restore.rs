//! What a client needs after the cluster was restored from a backup.

use bytes::Bytes;

use super::{Body, FileLimits, Hello, Message, Policy, Welcome, body};
use crate::extension::Extensions;
use crate::frame::put_frame;
use crate::registry::{HelloExtension, WelcomeExtension};
use crate::wire::{Reader, Wire as _, wire_struct};

wire_struct! {
    /// [`WelcomeExtension::Restore`]: the last restore of the cluster from a backup. Times are in
    /// milliseconds of the Unix epoch.
    #[derive(Copy)]
    #[non_exhaustive]
    pub struct Restore {
        /// When the cluster was restored. It identifies the restore.
        pub restored_ms: u64,
        /// When the backup began.
        pub backup_ms: u64,
    }
}
body!(Restore);

impl Restore {
    pub const fn new(restored_ms: u64, backup_ms: u64) -> Self {
        Self { restored_ms, backup_ms }
    }

    /// Returns the restore that the body of a [`Welcome`] names. A value that does not decode
    /// counts as none.
    pub fn of_welcome(body: Bytes) -> Option<Self> {
        let mut reader = Reader::new(body);
        Welcome::take(&mut reader).ok()?;
        Self::decode_body(Extensions::take_rest(reader).ok()?.get(WelcomeExtension::Restore.0)?.clone()).ok()
    }
}

wire_struct! {
    /// [`HelloExtension::Times`]: what a device knows about the time. Both are in milliseconds of
    /// the Unix epoch, or 0.
    #[derive(Copy, Default)]
    #[non_exhaustive]
    pub struct DeviceTimes {
        /// The wall clock of the device.
        pub clock_ms: u64,
        /// [`Restore::restored_ms`] of the last restore that the device knows.
        pub restored_ms: u64,
    }
}
body!(DeviceTimes);

impl DeviceTimes {
    pub const fn new(clock_ms: u64, restored_ms: u64) -> Self {
        Self { clock_ms, restored_ms }
    }

    /// Returns the times in the body of a [`Hello`]. A value that does not decode counts as none.
    pub fn of_hello(body: Bytes) -> Option<Self> {
        let mut reader = Reader::new(body);
        Hello::take(&mut reader).ok()?;
        Self::decode_body(Extensions::take_rest(reader).ok()?.get(HelloExtension::Times.0)?.clone()).ok()
    }

    /// Returns whether a server with this restore and this time is from before the restore that
    /// the device knows (ROVE-6.2-11).
    pub fn outdates(self, restore: Option<Restore>, server_time_ms: u64) -> bool {
        // A known restore in the server's future comes from a wrong clock, so it gives no order.
        let is_earlier =
            |restore: Restore| restore.restored_ms < self.restored_ms && self.restored_ms <= server_time_ms;
        self.restored_ms > 0 && restore.is_none_or(is_earlier)
    }
}

impl Hello {
    /// Appends the frame, with the times of the device.
    pub fn put_frame_with(&self, times: DeviceTimes, out: &mut Vec<u8>) {
        self.put_extended_frame(times, false, out);
    }

    /// Like [`Hello::put_frame_with`]. With `wants_pins`, it asks for [`Pins`](super::Pins).
    pub fn put_extended_frame(&self, times: DeviceTimes, wants_pins: bool, out: &mut Vec<u8>) {
        let mut body = self.encode_body();
        let mut extensions = Extensions::default().with(HelloExtension::Times.0, times.encode_body().into());
        if wants_pins {
            extensions = extensions.with(HelloExtension::WantsPins.0, Bytes::new());
        }
        extensions.put(&mut body);
        put_frame(Self::TYPE, &body, out);
    }
}

impl Welcome {
    /// Encodes the frame, with the last restore of the cluster if there was one.
    pub fn to_frame_with(&self, restore: Option<Restore>) -> Vec<u8> {
        self.to_frame_with_limits(restore, FileLimits::default())
    }

    /// Like [`Welcome::to_frame_with`], and announces the limits of files.
    pub fn to_frame_with_limits(&self, restore: Option<Restore>, files: FileLimits) -> Vec<u8> {
        self.to_frame_with_policy(restore, files, Policy::default())
    }

    /// Like [`Welcome::to_frame_with_limits`], and announces the policy.
    pub fn to_frame_with_policy(&self, restore: Option<Restore>, files: FileLimits, policy: Policy) -> Vec<u8> {
        let mut extensions = Extensions::default();
        let mut body = self.encode_body();
        let mut frame = Vec::new();
        if let Some(restore) = restore {
            extensions = extensions.with(WelcomeExtension::Restore.0, restore.encode_body().into());
        }
        extensions = policy.add_to(files.add_to(extensions));
        if extensions != Extensions::default() {
            extensions.put(&mut body);
        }
        put_frame(Self::TYPE, &body, &mut frame);
        frame
    }
}

wire_struct! {
    /// The body of [`Method::NewTokens`](crate::registry::Method::NewTokens). The response is
    /// [`Tokens`].
    #[derive(Default)]
    #[non_exhaustive]
    pub struct NewTokens {}
}
body!(NewTokens);

wire_struct! {
    /// The tokens of a device for the HTTP API.
    #[non_exhaustive]
    pub struct Tokens {
        pub access_token: String,
        /// The lifetime of the access token, in seconds.
        pub access_expires_in_s: u64,
        pub refresh_token: String,
    }
}
body!(Tokens);

impl Tokens {
    pub const fn new(access_token: String, access_expires_in_s: u64, refresh_token: String) -> Self {
        Self { access_token, access_expires_in_s, refresh_token }
    }
}
