//! The *reader*: a user who is in nearly all groups, and follows none of them.
//!
//! Its device begins each log near the head, and is often set up anew. So it has to fetch older
//! pages, the targets of jumps, and last messages.

use rove_client_core::api::Shell as _;
use rove_client_core::client::{FeedId, Shows};
use rove_client_core::conversation::preference::Flag;
use rove_core::command::Actor;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::registry::ConversationKind;

use super::app::App;
use super::{ClientContext, Device, READER, User};
use crate::journal::ClientId;

/// The owner of all side groups. It has no device, and the reader sometimes blocks it.
pub const SIDE_OWNER: Actor = Actor { account: AccountId(99), device: DeviceId(99) };
pub const SIDE_TITLE: &str = "side";

/// Limit of the calls in progress, so that they do not pile up during an outage.
const CALLS: usize = 4;

pub(crate) struct Reader {
    pub(crate) device: Device,
    /// The last call that has begun or ended a block.
    blocking: u64,
}

impl Reader {
    pub(crate) fn new(number: u64) -> Self {
        let actor = Actor { account: READER, device: DeviceId(number) };
        Self { device: Device::new(ClientId(number), actor, None), blocking: 0 }
    }

    /// Returns a random side group or a random other group, with its head.
    fn any_group(&self, is_side: bool, context: &mut ClientContext<'_>) -> Option<(ConversationId, Seq)> {
        let groups: Vec<_> = self.device.process().look(|core| {
            let rows = core.conversations().map(|conv| &conv.row).filter(|row| row.kind == ConversationKind::Group);
            rows.filter(|row| (row.title == SIDE_TITLE) == is_side).map(|row| (row.id, row.held.head)).collect()
        });
        context.rng.pick(&groups)
    }

    fn act(&mut self, context: &mut ClientContext<'_>) {
        let is_side = context.rng.chance(600);
        let Some((id, head)) = self.any_group(is_side, context) else { return };
        let seq = Seq(context.rng.between(1, head.0));
        let name = context.name();
        let is_set = context.rng.chance(500);
        let flag = context.rng.pick(&[Flag::Archived, Flag::Favourite, Flag::MarkedUnread]).unwrap_or(Flag::Archived);
        let device = &mut self.device;
        let feed = FeedId(name);
        match context.rng.below(14) {
            0 | 1 => device.begin_in(id, App::load_older, context),
            2 | 3 => device.begin_in(id, |app| app.jump(seq), context),
            4 => device.begin_in(id, |app| app.scroll(feed, Shows::Timeline(id)), context),
            5 => device.begin_in(id, |app| app.scroll(feed, Shows::TimelineAt(id, seq)), context),
            6 => device.begin_in(id, |app| app.watch_list(feed), context),
            7 => device.begin_in(id, |app| app.mark_read(seq), context),
            8 => device.begin_in(id, |app| app.set_flag(flag, is_set), context),
            // The invariants of posts know only the posts of a group's own clients.
            9 if is_side => device.begin_in(id, |app| app.react(seq), context),
            10 if is_side => device.begin_in(id, |app| app.post_and_edit(name), context),
            11..14 if is_side && !device.is_running(self.blocking) => {
                self.blocking = device.begin_in(id, |app| app.turn_block(SIDE_OWNER.account), context);
                self.blocking
            }
            _ => return,
        };
    }
}

impl User for Reader {
    fn device(&mut self) -> &mut Device {
        &mut self.device
    }

    fn wake(&mut self, context: &mut ClientContext<'_>) {
        self.device.wake(context);
        if !context.lively || !context.active {
            return;
        }
        match context.rng.below(100) {
            0 => self.device.restart(context),
            1 => self.device.set_up_anew(context),
            2 => self.device.cut(context),
            3..50 if self.device.calls() < CALLS => self.act(context),
            _ => {}
        }
    }
}
