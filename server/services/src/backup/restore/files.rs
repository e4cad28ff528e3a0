//! Restores the files of a backup. A damaged object costs only the files that need it.

use std::collections::HashSet;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::media::Scope;

use super::Restorer;
use crate::backup::key::ObjectId;
use crate::backup::manifest::{Listed, pieces};
use crate::backup::retry_policy::may_pass;
use crate::backup::{BackupError, kill};
use crate::config::MediaSection;
use crate::media::StoredFiles;

/// Limit of the losses that are named. One lost disk can cause millions.
const NAMED: usize = 100;

/// The files that cannot be restored.
struct Losses<'a> {
    /// The objects that existed when the restore began.
    listed: &'a HashSet<ObjectId>,
    notes: Vec<String>,
    has_more: bool,
}

impl Losses<'_> {
    /// Returns whether reading an object again will not help. An object that has disappeared during
    /// the restore may return.
    fn is_final(&self, id: ObjectId, error: &BackupError) -> bool {
        match error {
            BackupError::Missing { .. } => !self.listed.contains(&id),
            error => error.is_damage(),
        }
    }

    fn add(&mut self, what: &str, why: &BackupError) {
        if self.notes.len() < NAMED {
            self.notes.push(format!("{what} is lost, because {why}"));
        } else {
            self.has_more = true;
        }
    }
}

fn describe(Listed { scope, file }: Listed) -> String {
    match scope {
        Scope::Conversation(id) => format!("the file {} of conversation {id}", file.sha256),
        Scope::Avatar(account) => format!("the avatar of account {account}"),
    }
}

impl Restorer<'_, '_> {
    /// Returns notes about the lost files. `listed` are the objects that the repository has.
    pub(super) fn files(
        &mut self,
        media: &MediaSection,
        listed: &HashSet<ObjectId>,
    ) -> Result<Vec<String>, BackupError> {
        "restoring files".clone_into(&mut self.progress.step);
        let files = StoredFiles::open(media, self.data_dir).map_err(BackupError::Restore)?;
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(BackupError::restore)?;
        let mut losses = Losses { listed, notes: Vec::new(), has_more: false };
        for id in &self.manifest.file_lists {
            let mut list = match self.repository.file_list(*id) {
                Err(error) if losses.is_final(*id, &error) => {
                    losses.add("a list of files", &error);
                    losses.has_more = true;
                    continue;
                }
                list => list?,
            };
            list.retain(|listed| self.holds(listed.scope));
            let mut wanted = Vec::new();
            for listed in list {
                let ask = |_| async { Some(files.is_in_bucket(listed.scope, listed.file).await) };
                let is_in_bucket = runtime.block_on(self.retry_policy.repeat(|error: &String| may_pass(error), ask));
                let failed = |why| BackupError::Store { url: "media.bucket".to_owned(), why };
                if is_in_bucket.transpose().map_err(failed)? == Some(true)
                    || files.is_on_disk(listed.scope, listed.file)
                {
                    self.passed(listed.file.size);
                } else {
                    wanted.push(listed);
                }
            }
            self.copy(&files, &wanted, &mut losses)?;
        }
        let more = "after the start, `rove-server media check` counts all files that are lost";
        losses.notes.extend(losses.has_more.then(|| more.to_owned()));
        Ok(losses.notes)
    }

    fn holds(&self, scope: Scope) -> bool {
        self.votes_in(match scope {
            Scope::Conversation(id) => self.map.shards.of_conversation(id),
            Scope::Avatar(_) => DIRECTORY,
        })
    }

    fn copy(&mut self, files: &StoredFiles, wanted: &[Listed], losses: &mut Losses<'_>) -> Result<(), BackupError> {
        let repository = self.repository;
        let failed = BackupError::file(self.data_dir);
        let mut contents = repository.pieces_of(wanted).zip(repository.read_all(repository.pieces_of(wanted)));
        for listed @ Listed { scope, file } in wanted.iter().copied() {
            let mut new = files.create(scope, file).map_err(&failed)?;
            let mut damage = None;
            for (range, (id, piece)) in pieces(file).zip(&mut contents) {
                match piece {
                    Err(error) if losses.is_final(id, &error) => damage = Some(error),
                    piece => new.write(&piece?).map_err(&failed)?,
                }
                self.passed(range.end - range.start);
            }
            kill::step();
            if let Some(why) = damage {
                files.delete(scope, file).map_err(&failed)?;
                losses.add(&describe(listed), &why);
            } else {
                new.finish().map_err(&failed)?;
            }
        }
        Ok(())
    }
}
