//! Joins the parts in which a session sends a commit.

use bytes::Bytes;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Commit, CommitPart};
use rove_protocol::registry::ErrorCode;

use super::{Actor, ConversationCommand};

/// The unfinished commit of a session: at most [`limits::COMMIT`] bytes.
#[derive(Debug, Default)]
pub struct CommitParts {
    /// 0 if no commit has begun.
    size: usize,
    bytes: Vec<u8>,
}

impl CommitParts {
    /// Adds the next part. Returns the command after the last one.
    ///
    /// # Errors
    /// [`ErrorCode::Gap`] if the part does not continue the commit. Each error drops the commit.
    pub fn push(&mut self, actor: Actor, part: &CommitPart) -> Result<Option<ConversationCommand>, ErrorCode> {
        let before = std::mem::take(self);
        let size = part.size as usize;
        let mut bytes = match part.offset as usize {
            0 if size > limits::COMMIT => return Err(ErrorCode::BodyTooLarge),
            0 => Vec::new(),
            offset if (offset, size) == (before.bytes.len(), before.size) => before.bytes,
            _ => return Err(ErrorCode::Gap),
        };
        if part.bytes.is_empty() || bytes.len() + part.bytes.len() > size {
            return Err(ErrorCode::InvalidArgument);
        }
        bytes.extend_from_slice(&part.bytes);
        if bytes.len() < size {
            *self = Self { size, bytes };
            return Ok(None);
        }
        let commit = Bytes::from(bytes);
        let conversation = Commit::decode_body(commit.clone()).map_err(|error| error.code())?.conversation;
        Ok(Some(ConversationCommand::Commit { actor, conversation, commit }))
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
    use rove_protocol::message::{CommitInfo, CommitRecord};

    use super::*;

    const ACTOR: Actor = Actor { account: AccountId(1), device: DeviceId(2) };
    const CHAT: ConversationId = ConversationId([7; 16]);

    fn commit() -> Bytes {
        let info = CommitInfo::new(0, [1; 16], true, Vec::new().into(), Bytes::new());
        Commit::new(CHAT, 1, 0, CommitRecord::new(info, vec![9; 100].into())).encode_body().into()
    }

    fn part(from: u32, to: usize) -> CommitPart {
        let commit = commit();
        CommitPart::new(from, commit.len().try_into().unwrap(), commit.slice(from as usize..to.min(commit.len())))
    }

    #[test]
    fn the_last_part_gives_the_command_and_a_first_part_begins_again() {
        let mut parts = CommitParts::default();
        for (from, to) in [(0, 70), (0, 50), (50, 90)] {
            assert_eq!(parts.push(ACTOR, &part(from, to)), Ok(None));
        }
        let command = ConversationCommand::Commit { actor: ACTOR, conversation: CHAT, commit: commit() };
        assert_eq!(parts.push(ACTOR, &part(90, 999)), Ok(Some(command)));
        assert_eq!(parts.push(ACTOR, &part(90, 999)), Err(ErrorCode::Gap));
    }

    #[test]
    fn a_wrong_part_drops_the_commit() {
        let size = part(0, 1).size;
        for (wrong, code) in [
            (part(51, 60), ErrorCode::Gap),
            (CommitPart::new(50, size + 1, "a".into()), ErrorCode::Gap),
            (part(50, 50), ErrorCode::InvalidArgument),
            (CommitPart::new(50, size, commit()), ErrorCode::InvalidArgument),
            (CommitPart::new(0, 500_001, "a".into()), ErrorCode::BodyTooLarge),
            (CommitPart::new(0, 1, "a".into()), ErrorCode::Malformed),
        ] {
            let mut parts = CommitParts::default();
            assert_eq!(parts.push(ACTOR, &part(0, 50)), Ok(None));
            assert_eq!(parts.push(ACTOR, &wrong), Err(code));
            assert_eq!(parts.push(ACTOR, &part(50, 60)), Err(ErrorCode::Gap));
        }
    }
}
