//! Stores what a node [remembers](Memory) of the backups of its cluster.

use std::path::Path;

use parking_lot::Mutex;
use rove_core::backup::{Memory, Standing, Writer};
use rove_protocol::ids::NodeId;
use rove_server_node::output::word;
use rove_server_node::storage::notes::{NoteFile, has_data};

use super::time;
use crate::config::BackupSection;

pub(super) const FILE: &str = "backups.json";

#[derive(Debug)]
pub struct Remembered {
    memory: Mutex<Memory>,
    /// Locked during a change, so that readers never wait for the disk. Tests have no file.
    file: Mutex<Option<NoteFile<Memory>>>,
}

impl Remembered {
    /// Reads the memory of a data directory. An empty directory gets a new identity.
    pub fn read(data_dir: &Path) -> Self {
        let file = NoteFile::new(data_dir, FILE);
        let new = || Memory { data: rand::random_range(1..=u64::MAX), ..Memory::default() };
        let memory = if has_data(data_dir) { file.read().unwrap_or_default() } else { new() };
        Self { memory: Mutex::new(memory), file: Mutex::new(Some(file)) }
    }

    #[cfg(test)]
    pub(super) fn without_file(memory: Memory) -> Self {
        Self { memory: Mutex::new(memory), file: Mutex::default() }
    }

    pub fn get(&self) -> Memory {
        self.memory.lock().clone()
    }

    pub fn save(&self) -> std::io::Result<()> {
        self.file.lock().iter().try_for_each(|file| file.write(&self.get()))
    }

    /// Makes a change, durably. Blocks on the disk.
    pub(super) fn change(&self, change: impl FnOnce(&mut Memory)) -> std::io::Result<()> {
        let file = self.file.lock();
        let mut memory = self.get();
        change(&mut memory);
        if memory != self.get() {
            file.iter().try_for_each(|file| file.write(&memory))?;
            *self.memory.lock() = memory;
        }
        Ok(())
    }

    /// Notes that a node has a repository since a time, and the time of the newest backup there.
    pub(super) fn set_up(&self, section: &BackupSection, since_ms: u64, newest_ms: u64) -> std::io::Result<()> {
        self.change_own(section, |own| (own.since_ms, own.newest_ms) = (since_ms, newest_ms))
    }

    /// Notes the end of a backup.
    pub(super) fn written(&self, section: &BackupSection, now_ms: u64) -> std::io::Result<()> {
        // `backup init` may have had a clock that was ahead.
        self.change_own(section, |own| (own.since_ms, own.newest_ms) = (own.since_ms.min(now_ms), now_ms))
    }

    fn change_own(&self, section: &BackupSection, change: impl FnOnce(&mut Writer)) -> std::io::Result<()> {
        self.change(|memory| {
            memory.change(NodeId(section.node), |own| {
                (own.standing, own.url, own.every_s) = (Standing::Writes, section.url.clone(), section.every_s);
                change(own);
            });
        })
    }

    /// Returns what has stopped, and what the operator can do.
    pub fn stopped(&self, now_ms: u64) -> Vec<(String, String)> {
        let describe = |(node, Writer { standing, url, newest_ms, since_ms, .. }): (_, &Writer)| {
            let init = format!("run `rove-server backup init {}` with the old backup.key", word(url));
            let (why, action) = match standing {
                Standing::Restored => ("the restored cluster has not continued them".to_owned(), init),
                Standing::Ended => (format!("node {node} has no [backup] any more"), init),
                Standing::Writes | Standing::Off => (
                    format!("node {node} has written none since {}", time(*newest_ms.max(since_ms))),
                    format!("run `rove-server backup run` on that node; if the node is gone, {init}"),
                ),
            };
            (
                format!("the backups have stopped: {why}"),
                format!("{action}; to do without, run `rove-server backup off`"),
            )
        };
        self.get().stopped(now_ms).map(describe).collect()
    }
}
