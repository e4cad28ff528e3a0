//! Pairs each supergroup with the group from which it was made. The export links them by no id.

use std::collections::BTreeMap;

use super::members::Members;
use crate::model::{ChannelNo, Collector, Recognition, Upgrade};

const AMBIGUOUS: &str = "Several groups with these titles became supergroups at one time, so all parts stay apart";

/// A chat with the notice of an upgrade.
pub(super) struct Part {
    pub(super) number: ChannelNo,
    pub(super) upgrade: Upgrade,
    pub(super) is_supergroup: bool,
    pub(super) members: Members,
    /// The ids of the messages before the upgrade, by their second. A supergroup may repeat them.
    pub(super) early: BTreeMap<u32, Vec<String>>,
}

pub(super) fn pair(mut parts: Vec<Part>, into: &mut Collector) {
    parts.sort_by_cached_key(|part| (part.upgrade.title.clone(), part.upgrade.second));
    let is_near = |one: &Part, next: &Part| {
        one.upgrade.title == next.upgrade.title && one.upgrade.seconds().contains(&next.upgrade.second)
    };
    for near in parts.chunk_by_mut(is_near) {
        near.sort_by_key(|part| part.is_supergroup);
        match &mut *near {
            [_] => {}
            [old, new] if old.is_supergroup != new.is_supergroup => {
                new.members.follow(&old.members);
                into.channel_mut(new.number).predecessor = Some(old.number);
                for (second, ids) in &new.early {
                    for id in ids.iter().take(old.early.get(second).map_or(0, Vec::len)) {
                        into.delete(new.number, id);
                    }
                }
            }
            several => {
                into.doubts.add(AMBIGUOUS, &several[0].upgrade.title);
                continue;
            }
        }
        for part in near {
            let channel = into.channel_mut(part.number);
            let upgrade = part.upgrade.clone();
            if channel.recognition == Recognition::Id {
                channel.recognition =
                    if part.is_supergroup { Recognition::After(upgrade) } else { Recognition::Before(upgrade) };
            }
        }
    }
    for part in parts {
        part.members.finish(into.channel_mut(part.number));
    }
}
