//! The rules that keep backups whole. The seeded test breaks each one, to show that it is needed.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// A repository takes only backups of its own data.
    SameData,
    /// Only the node that had the last turn gets the next one.
    KnownTurn,
    /// No other machine takes a repository whose owner answers.
    AskOwner,
    /// A writer stops when another one has taken the repository.
    Lease,
    /// The new writer waits until the old one has noticed that.
    WaitForLease,
    /// The objects are checked before the manifest is written.
    CheckObjects,
    /// A backup that the listing lacks still counts.
    Catalog,
    /// No object is deleted while nothing says which backups should exist.
    NoGuess,
    /// No backup expires while the clock is in doubt.
    SureTime,
    /// A missing setting does not shorten the policy.
    KeepPolicy,
}

#[cfg(test)]
thread_local! {
    pub(super) static BROKEN: std::cell::Cell<Option<Rule>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(super) fn holds(rule: Rule) -> bool {
    BROKEN.get() != Some(rule)
}

#[cfg(not(test))]
pub(super) const fn holds(_: Rule) -> bool {
    true
}
