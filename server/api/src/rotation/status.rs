//! The keys of the cluster and the progress of a rotation, for operators.

use std::fmt;
use std::sync::Arc;

use rove_core::directory::rotation::{KeyKind, RotationPhase};
use rove_server_node::tls::pin_text;
use rove_server_services::cluster::pins::PinAudience;
use serde::{Deserialize, Serialize};

use super::{KeyCall, Rotator};

/// The answer to `GET /v1/cluster/keys`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysStatus {
    pub pin: String,
    pub spare_pin: Option<String>,
    pub rotation: Option<RotationStatus>,
    /// The devices that have had a session since their node started, and store announced pins.
    pub(crate) pinned_devices: u64,
    /// Those of them that were sent the present announcement.
    pub(crate) informed_devices: u64,
    /// The devices that have not asked for pins.
    pub(crate) other_devices: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotationStatus {
    pub(crate) kind: KeyKind,
    pub(crate) phase: RotationPhase,
    /// The new pin, or the digest of the new CA.
    pub(crate) new: String,
    pub awaits_operator: bool,
    /// A sentence for each node that has not finished the phase.
    pub waiting_for: Vec<String>,
}

impl Rotator {
    pub async fn status(self: &Arc<Self>) -> KeysStatus {
        let rotation = self.keys().rotation;
        let mut all = PinAudience::default();
        let mut spare = None;
        let mut waiting_for = Vec::new();
        for (node, report) in self.reports(KeyCall::Audience).await {
            let Some(report) = report else {
                waiting_for.push(format!("node {node} does not answer; start it, or remove it from the cluster"));
                continue;
            };
            all.pinned.merge(&report.audience.pinned);
            all.others.merge(&report.audience.others);
            spare = spare.or(report.spare);
            // A node that lags still counts the devices of the last announcement.
            if report.finished.map(|it| it.new) == rotation.map(|it| it.new) {
                all.informed.merge(&report.audience.informed);
            }
            if report.finished != rotation {
                waiting_for.push(format!("node {node}: {}", report.problem.as_deref().unwrap_or("at work")));
            }
        }
        KeysStatus {
            pin: self.served.current().pin(),
            spare_pin: spare.map(pin_text),
            rotation: rotation.map(|it| RotationStatus {
                kind: it.kind,
                phase: it.phase,
                new: pin_text(it.new),
                awaits_operator: it.awaits_operator,
                waiting_for,
            }),
            pinned_devices: all.pinned.count(),
            informed_devices: all.informed.count().min(all.pinned.count()),
            other_devices: all.others.count(),
        }
    }
}

impl RotationStatus {
    pub fn describe(kind: KeyKind, phase: RotationPhase) -> &'static str {
        match (kind, phase) {
            (KeyKind::Ca, RotationPhase::Install) => "phase 1 of 3: the nodes trust the new CA beside the old one",
            (KeyKind::Ca, RotationPhase::Use) => "phase 2 of 3: the nodes sign their certificates with the new CA",
            (KeyKind::Ca, RotationPhase::Remove) => {
                "last phase: the nodes drop the old CA, or the new one after a cancel"
            }
            (KeyKind::Tls, RotationPhase::Install) => "phase 1 of 2: the nodes announce the new TLS key to devices",
            (KeyKind::Tls, _) => "phase 2 of 2: the nodes serve the new TLS key",
        }
    }
}

impl fmt::Display for RotationStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::describe(self.kind, self.phase))?;
        self.waiting_for.iter().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl fmt::Display for KeysStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let none = "none; create one with `rove-server cluster rotate spare --out spare.key`";
        write!(f, "pin        {}\nspare pin  {}", self.pin, self.spare_pin.as_deref().unwrap_or(none))?;
        let Some(rotation) = &self.rotation else { return Ok(()) };
        if !rotation.awaits_operator {
            return write!(f, "\n{rotation}");
        }
        let Self { pinned_devices: pinned, informed_devices: informed, other_devices: other, .. } = self;
        let share = (100 * informed).checked_div(*pinned).map(|share| format!(" ({share} %)")).unwrap_or_default();
        write!(
            f,
            "\nnext pin   {}\n{rotation}\n\
             Of {pinned} devices with a pin that have connected since the nodes started, {informed}{share} know the next one.\n\
             {other} other devices have connected: browsers, apps without a pin, and apps before 0.2.0.\n\
             The new key locks out a device with a pin that does not connect before the change, or has such an old app.\n\
             When enough devices know it, run `rove-server cluster rotate tls --continue`.",
            rotation.new
        )
    }
}
