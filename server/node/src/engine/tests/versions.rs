//! No command enters the log before its apply version is in force.

use rove_core::apply_version::{ApplyVersions, SECOND_RELEASE, TooEarly};
use rove_core::command::CommandError;

use super::*;

/// Returns one command of each variant. All its fields are zero or empty.
fn variants<C>(decode: fn(&[u8]) -> Result<C, CommandError>) -> Vec<C> {
    let sample = |variant| (0..512).find_map(|zeros| decode(&[vec![1, variant], vec![0; zeros]].concat()).ok());
    (0..128).map_while(sample).collect()
}

#[tokio::test]
async fn every_command_is_refused_one_version_too_early() {
    let dir = tempfile::tempdir().unwrap();
    let (node, _runner) = start(dir.path()).await;
    let of_conversations = variants(ConversationCommand::decode);
    let of_directory = variants(DirectoryCommand::decode);
    assert!(of_conversations.len() >= 37 && of_directory.len() >= 37, "a variant has no sample");
    let partition = PartitionId(1);
    for needed in SECOND_RELEASE..=ApplyVersions::THIS.highest {
        let in_force = node.apply_version();
        let early = ProposeError::TooEarly(TooEarly { needed, in_force });
        let queued = node.stats().commands_queued.get();
        for command in of_conversations.iter().filter(|command| command.needs_version() == needed) {
            assert_eq!(node.run_in(partition, command).await, Err(early.into()), "{command:?}");
            assert_eq!(node.propose_conversation(partition, command).err(), Some(early), "{command:?}");
        }
        for command in of_directory.iter().filter(|command| command.needs_version() == needed) {
            assert_eq!(node.run(command).await, Err(early.into()), "{command:?}");
        }
        assert_eq!(node.stats().commands_queued.get(), queued, "a command is on its way into the log");

        node.run(&DirectoryCommand::RaiseApplyVersion { version: needed, members: 0 }).await.unwrap();
        assert_eq!(node.stats().commands_queued.get(), queued + 1);
        node.apply_version_changes().wait_for(|version| *version == needed).await.unwrap();
    }
}
