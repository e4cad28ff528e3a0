//! The errors of backups. Their texts are for the operator.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use rove_protocol::ids::{NodeId, PartitionId};

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{url}: {advice}")]
    Url { url: String, advice: String },
    #[error("the key {path} cannot be read: {why}")]
    Key { path: PathBuf, why: String },
    #[error("wrong key: the backups in {0} were written with another one; use the backup.key of `backup init`")]
    WrongKey(String),
    #[error(
        "{0} has no backups: rove-backup.json is missing there. Check the address, and that its disk is \
         mounted. If only this file is lost, `rove-server backup init` on any node with the key writes it"
    )]
    NoRepository(String),
    #[error(
        "{0}/rove-backup.json is damaged; `rove-server backup init` writes it again, if the key is \
         beside the configuration"
    )]
    DamagedHeader(String),
    #[error("{0} is not empty, and has no backups of Rove; choose an empty directory or prefix")]
    NotEmpty(String),
    #[error(
        "{0} is not empty: it has backups. Choose an empty directory or prefix. To continue these \
         backups, first copy their backup.key beside the configuration"
    )]
    Taken(String),
    #[error(
        "another node (node {node} of its cluster) writes the backups in {url}. To take them over, \
         run `rove-server backup init` here. Otherwise remove [backup] here, and reload"
    )]
    OtherOwner { url: String, node: u64 },
    #[error(
        "the backups in {0} are of other data than this node has. Check that the disk of data_dir is mounted, \
         or restore them. To let them expire and back up this data there, run `rove-server backup init --take-over`"
    )]
    OtherData(String),
    #[error(
        "{0} had backups of this cluster, and has none now. Check that its disk is mounted. To begin again there, \
         add --take-over"
    )]
    Gone(String),
    #[error(
        "a copy of this node has written to {0} since this one did, or data_dir went back in time. Stop the \
         copy, then run `rove-server backup init` on the machine that serves your users"
    )]
    OtherCopy(String),
    #[error(
        "another node still writes the backups in {0}. Stop it, or give this one another URL. \
         `rove-server backup init --take-over` takes them anyway"
    )]
    OwnerWrites(String),
    #[error("another node, or a copy of this one, has taken over {0} during the backup")]
    TurnLost(String),
    #[error("the node cannot remember its backups: {0}")]
    Memory(io::Error),
    #[error(
        "{0} has objects of backups that are not listed. Check the store. If those backups are gone, run \
         `rove-server backup run --forget-missing`"
    )]
    Strays(String),
    #[error("{why}. Check the store. To give up {name}, delete it, and run `rove-server backup run --forget-missing`")]
    KeptUnreadable { why: String, name: String },
    #[error(
        "{url} wants checksums, as a bucket with Object Lock does: add checksum_algorithm = \"sha256\" to \
         backup.options. It answers: {why}"
    )]
    NeedsChecksum { url: String, why: String },
    #[error("the backup was written by a newer release ({0}); use that release or a later one")]
    Newer(String),
    #[error("{0} has no backup yet; `rove-server backup run` writes one")]
    NoBackup(String),
    #[error("{url} has no backup {number}; `rove-server backup list` shows the backups")]
    UnknownBackup { url: String, number: u64 },
    #[error("{url}/{name} is damaged: its bytes have changed since they were written")]
    Damaged { url: String, name: String },
    #[error("{url}/{name} is missing")]
    Missing { url: String, name: String },
    /// The text has the URL and the cause.
    #[error("no space left in {0}. Free some space. If it has several backups, you can also keep fewer")]
    Full(String),
    #[error(
        "no space left in {0}. The backups were last written from another host or data_dir, and this node cannot ask \
         whether that writer still runs. So it deletes nothing. Add room for one backup"
    )]
    FullElsewhere(String),
    #[error("{url}: {why}")]
    Store { url: String, why: String },
    #[error(
        "the node reaches no majority, so it may lack acknowledged messages. Start the other nodes. \
         If their disks are lost, run `rove-server backup run --alone`"
    )]
    NoMajority,
    #[error(
        "no node can give the history of partition {partition} ({why}). `rove-server cluster status` shows its voters"
    )]
    NoHistory { partition: PartitionId, why: String },
    #[error("node {node} has not finished its part of the backup: {why}")]
    Cutter { node: NodeId, why: String },
    #[error(
        "only other nodes have the history of partition {0}, and a stopped node cannot ask them. Start this node \
         and a voter of each partition, then try again"
    )]
    StoppedThin(PartitionId),
    #[error("the disk of data_dir is almost full, and a backup needs space there; free some space")]
    DiskLow,
    #[error("many files cannot be read now; check the other nodes and the bucket of the files")]
    FilesUnavailable,
    #[error("the backup was interrupted, because the node stops")]
    Stopped,
    #[error("the data of the node cannot be read: {0}")]
    Source(String),
    #[error("{0} is not empty; a restore needs a new or empty directory")]
    TargetNotEmpty(PathBuf),
    #[error("another restore is writing to {0}")]
    TargetInUse(PathBuf),
    #[error("no space left in {path}: the disk has {free} free, and the backup needs at least {needed}")]
    TargetTooSmall { path: PathBuf, free: String, needed: String },
    #[error("{0}. The work so far is kept: run the same command again to continue")]
    Interrupted(String),
    #[error(
        "the token is incomplete, or belongs to other backups. Copy a whole line from the output of \
         `rove-server restore --nodes`"
    )]
    Token,
    #[error(
        "--token takes a line of `rove-server restore --nodes`, which begins with rove-restore-, and no \
         file. A token of `cluster invite` is for `rove-server join`"
    )]
    NoToken,
    #[error(
        "both copies of the journal's entry {0} are lost, so the restore could give a revoked access back. Nothing \
         was restored. To accept that, add --journal readable"
    )]
    JournalLost(String),
    #[error(
        "the journal of revocations has changed, so the restored nodes would differ. Stop the old nodes, and \
         restore all new ones again, beginning with the first"
    )]
    JournalChanged,
    #[error("the backup cannot be restored: {0}")]
    Restore(String),
    #[error("{path}: {source}")]
    File { path: PathBuf, source: io::Error },
}

impl BackupError {
    pub(super) fn unreadable(why: impl Display) -> Self {
        Self::Source(why.to_string())
    }

    pub(super) fn silent(url: String) -> Self {
        let proxy = if crate::config::directory_of(&url).is_none() { rove_push::Proxy::installed() } else { None };
        let advice = proxy.map(|proxy| format!("; also check {proxy}")).unwrap_or_default();
        Self::Store { url, why: format!("the store does not answer in time{advice}") }
    }

    pub(super) fn restore(why: impl Display) -> Self {
        Self::Restore(why.to_string())
    }

    pub fn file(path: &Path) -> impl Fn(io::Error) -> Self + '_ {
        |source| Self::File { path: path.to_owned(), source }
    }

    /// Returns whether one object is the cause, and not the whole store.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::Missing { .. })
    }
}
