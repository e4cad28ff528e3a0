//! The receivers of what the node has applied.

use std::sync::Arc;

use rove_core::command::Effect;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId, PartitionId};

/// Receives the effects of applied entries. The edge sends them to clients.
///
/// The methods are called on the thread of a state writer, after the rows are written and in the
/// order of each partition's log. They must not block. Each effect is published once.
pub trait EffectSink: Send + Sync + 'static {
    /// Publishes the effects of one write of a partition, in order.
    fn publish(&self, partition: PartitionId, effects: &[Effect]);

    /// Reports that a snapshot has replaced the state of a partition. The entries in between were
    /// applied on other nodes and are not published here. `last_hi` is the time part of the
    /// partition's last message id (decision "Message ids").
    fn reset(&self, partition: PartitionId, last_hi: u64);
}

/// Receives the changes of the directory. The methods are called on the thread of the directory
/// writer, and must not block.
pub trait DirectorySink: Send + Sync + 'static {
    /// Ends the sessions of a device. The device was revoked, or its account suspended.
    fn device_revoked(&self, device: DeviceId);

    /// Reports that another account has taken the push address of a device.
    fn push_displaced(&self, _device: DeviceId) {}

    /// Reports a login of an account that is near its limit of devices.
    fn many_devices(&self, _account: AccountId) {}

    /// Reports that an account has set its name, its status or its avatar.
    fn profile_changed(&self, _account: AccountId) {}

    /// Reports that an account has another avatar, or none. The file `old` is no longer needed.
    fn avatar_changed(&self, _account: AccountId, _old: Option<FileRef>, _new: Option<FileRef>) {}

    /// Returns the devices that are connected. After a snapshot has replaced the directory,
    /// [`DirectorySink::device_revoked`] is called for those that were revoked in the meantime.
    fn devices(&self) -> Vec<DeviceId>;

    /// Reports that a snapshot has replaced the directory.
    fn replaced(&self) {}
}

#[derive(Clone)]
pub struct Sinks {
    pub effects: Arc<dyn EffectSink>,
    pub directory: Arc<dyn DirectorySink>,
}

/// Ignores everything. For tests and tools.
pub struct NoSink;

impl EffectSink for NoSink {
    fn publish(&self, _partition: PartitionId, _effects: &[Effect]) {}
    fn reset(&self, _partition: PartitionId, _last_hi: u64) {}
}

/// Calls one sink after the other.
impl<A: EffectSink, B: EffectSink> EffectSink for (Arc<A>, Arc<B>) {
    fn publish(&self, partition: PartitionId, effects: &[Effect]) {
        self.0.publish(partition, effects);
        self.1.publish(partition, effects);
    }
    fn reset(&self, partition: PartitionId, last_hi: u64) {
        self.0.reset(partition, last_hi);
        self.1.reset(partition, last_hi);
    }
}

/// Calls one sink after the other.
impl<A: DirectorySink, B: DirectorySink> DirectorySink for (Arc<A>, Arc<B>) {
    fn device_revoked(&self, device: DeviceId) {
        self.0.device_revoked(device);
        self.1.device_revoked(device);
    }
    fn push_displaced(&self, device: DeviceId) {
        self.0.push_displaced(device);
        self.1.push_displaced(device);
    }
    fn many_devices(&self, account: AccountId) {
        self.0.many_devices(account);
        self.1.many_devices(account);
    }
    fn profile_changed(&self, account: AccountId) {
        self.0.profile_changed(account);
        self.1.profile_changed(account);
    }
    fn avatar_changed(&self, account: AccountId, old: Option<FileRef>, new: Option<FileRef>) {
        self.0.avatar_changed(account, old, new);
        self.1.avatar_changed(account, old, new);
    }
    fn devices(&self) -> Vec<DeviceId> {
        [self.0.devices(), self.1.devices()].concat()
    }
    fn replaced(&self) {
        self.0.replaced();
        self.1.replaced();
    }
}

impl DirectorySink for NoSink {
    fn device_revoked(&self, _device: DeviceId) {}
    fn devices(&self) -> Vec<DeviceId> {
        Vec::new()
    }
}

impl Sinks {
    pub fn none() -> Self {
        Self { effects: Arc::new(NoSink), directory: Arc::new(NoSink) }
    }
}
