//! The kinds of faults, and how often each took effect.

use std::collections::BTreeMap;

macro_rules! kinds {
    ($($(#[$meta:meta])* $variant:ident = $name:literal),* $(,)?) => {
        /// A kind of fault. Each can be switched off.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Fault { $($(#[$meta])* $variant),* }

        impl Fault {
            pub const ALL: &'static [Fault] = &[$(Fault::$variant),*];

            /// Returns the name on the command line.
            pub const fn name(self) -> &'static str {
                match self { $(Fault::$variant => $name),* }
            }
        }
    };
}

kinds! {
    /// Raft messages are lost.
    Loss = "loss",
    /// Messages take up to half a second longer.
    Delay = "delay",
    /// Raft messages overtake each other.
    Reorder = "reorder",
    /// Raft messages arrive twice, the second time late.
    Duplicate = "duplicate",
    /// Forwarded commands arrive again, much later.
    StaleForward = "stale-forward",
    /// A node is cut off from all others.
    Partition = "partition",
    /// A node does not receive the messages of another node.
    OneWay = "one-way",
    /// Two nodes cannot reach each other. The others can reach both.
    Bridge = "bridge",
    /// A connection between two nodes closes and loses its messages. The nodes connect again.
    LinkCut = "link-cut",
    /// A process is killed. All data that it wrote remains, synced or not.
    Kill = "kill",
    /// A machine loses power. Data that was not synced may be lost.
    PowerLoss = "power-loss",
    /// All machines lose power at the same moment.
    PowerLossAll = "power-loss-all",
    /// A power failure leaves a part of the last write on the disk.
    TornTail = "torn-tail",
    /// A sync fails, and the node stops at once.
    SyncFailure = "sync-failure",
    /// Data that was synced long ago is damaged. The node detects this at its next start.
    BitRot = "bit-rot",
    /// A process is suspended for a while.
    Pause = "pause",
    /// Writes to a disk take very long.
    SlowDisk = "slow-disk",
    /// A writer of a node's state takes very long for each round.
    SlowStore = "slow-store",
    /// The wall clock of a node jumps by up to a day, forward or back, for a moment or for good.
    /// All other clocks are right, but another one may make the same jump directly afterwards.
    Clock = "clock",
    /// An operator hands over leadership to another node.
    Transfer = "transfer",
    /// A client loses its connection, and the answers in flight.
    ClientCut = "client-cut",
    /// A node is away so long that it needs a snapshot: the logs of the others no longer have its
    /// next entry.
    Absence = "absence",
    /// The transfer of a snapshot is interrupted.
    SnapshotCut = "snapshot-cut",
    /// A snapshot takes so long that the entries after it are only on disk. Counted when they are
    /// read.
    SlowSnapshot = "slow-snapshot",
    /// A node crashes when the state of a snapshot is staged, but not current yet.
    CrashBeforeInstall = "crash-before-install",
    /// A node crashes when the state of a snapshot is current, but the log is not reset yet.
    CrashBeforeReset = "crash-before-reset",
    /// A node crashes just after the log was reset for a snapshot.
    CrashAfterReset = "crash-after-reset",
    /// A node loses its disk and returns empty, with new replica numbers. Counted when its replicas
    /// vote again.
    Replace = "replace",
    /// A node with an empty disk joins the cluster. Counted when all Raft groups have their new
    /// members.
    Add = "add",
    /// A node leaves a cluster of four, preferably one that does not trust its disk. Counted when
    /// no Raft group contains it.
    Remove = "remove",
    /// An account is suspended or restored, in all partitions. With this fault, membership changes
    /// go through the directory's log too.
    Gate = "gate",
    /// A node is drained for a while. Counted when it hands over a leadership.
    Drain = "drain",
    /// The state of a node is damaged, and its log is intact. Counted when the node needs a copy.
    LostState = "lost-state",
    /// A node cannot apply an entry, until it returns with a newer release.
    NewerEntry = "newer-entry",
    /// The store of a device goes back to an older copy, such as a backup of a phone. Posts of the
    /// old process may still be in flight.
    RestoredStore = "restored-store",
    /// The disk of a node goes back to an older copy, such as a snapshot of the machine. Counted
    /// when the node or its peers notice this.
    OldDisk = "old-disk",
    /// A crash leaves some of the changes of the state since its last flush: the stores also write
    /// by themselves.
    PartialFlush = "partial-flush",
    /// The Raft ticks of a node come up to twice as fast, or up to four times as slowly.
    Drift = "drift",
    /// The read pool of a node is full for a while. Counted when it refuses a read of an inbox.
    FullReads = "full-reads",
    /// Other programs create and change further groups of the accounts, of which the devices learn
    /// only from their inboxes.
    SideGroups = "side-groups",
}

impl Fault {
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|fault| fault.name() == name)
    }
}

/// A set of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Faults(u64);

impl Faults {
    pub const NONE: Self = Self(0);

    pub const fn all() -> Self {
        Self((1 << Fault::ALL.len()) - 1)
    }

    pub const fn has(self, fault: Fault) -> bool {
        self.0 & (1 << fault as u32) != 0
    }

    #[must_use]
    pub const fn without(self, fault: Fault) -> Self {
        Self(self.0 & !(1 << fault as u32))
    }

    #[must_use]
    pub const fn with(self, fault: Fault) -> Self {
        Self(self.0 | (1 << fault as u32))
    }

    /// Returns the faults that are in both sets.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub fn iter(self) -> impl Iterator<Item = Fault> {
        Fault::ALL.iter().copied().filter(move |fault| self.has(*fault))
    }

    /// Parses `all`, `none`, or a list of names such as `loss,kill`. `-loss,-kill` means all faults
    /// except these two.
    ///
    /// # Errors
    /// If a name is unknown. The message lists all names.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut faults = if text.starts_with('-') { Self::all() } else { Self::NONE };
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let (minus, name) = part.strip_prefix('-').map_or((false, part), |name| (true, name));
            faults = match name {
                "all" => Self::all(),
                "none" => Self::NONE,
                name => {
                    let fault = Fault::named(name).ok_or_else(|| {
                        let names: Vec<&str> = Fault::ALL.iter().map(|fault| fault.name()).collect();
                        format!("unknown fault {name}; use all, none or names of {}", names.join(", "))
                    })?;
                    if minus { faults.without(fault) } else { faults.with(fault) }
                }
            };
        }
        Ok(faults)
    }
}

impl std::fmt::Display for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if *self == Self::all() {
            return f.write_str("all");
        }
        if *self == Self::NONE {
            return f.write_str("none");
        }
        let names: Vec<&str> = self.iter().map(Fault::name).collect();
        f.write_str(&names.join(","))
    }
}

/// How often each fault took effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fired(BTreeMap<Fault, u64>);

impl Fired {
    pub fn count(&mut self, fault: Fault) {
        *self.0.entry(fault).or_default() += 1;
    }

    pub fn of(&self, fault: Fault) -> u64 {
        self.0.get(&fault).copied().unwrap_or_default()
    }

    pub fn add(&mut self, other: &Self) {
        for (fault, times) in &other.0 {
            *self.0.entry(*fault).or_default() += times;
        }
    }

    /// Returns those of `faults` that never took effect.
    pub fn missing(&self, faults: Faults) -> Vec<Fault> {
        faults.iter().filter(|fault| self.of(*fault) == 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_parse_back_and_a_minus_removes_from_all() {
        assert_eq!(Faults::parse("all"), Ok(Faults::all()));
        assert_eq!(Faults::parse("none"), Ok(Faults::NONE));
        assert_eq!(Faults::parse("loss,kill").unwrap().to_string(), "loss,kill");
        assert_eq!(Faults::parse("-loss"), Ok(Faults::all().without(Fault::Loss)));
        assert!(Faults::parse("flood").unwrap_err().contains("flood"));
    }

    #[test]
    fn a_fault_that_never_took_effect_is_missing() {
        let mut fired = Fired::default();
        fired.count(Fault::Loss);
        assert_eq!(fired.missing(Faults::NONE.with(Fault::Loss).with(Fault::Kill)), [Fault::Kill]);
    }
}
