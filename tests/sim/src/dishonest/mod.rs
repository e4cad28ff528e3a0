//! A world with a dishonest server. Its devices run the real client core and the real MLS.
//!
//! The server is a small model, because a real node cannot lie. It has *moles*: leaves with their
//! own MLS state, which really open and sign messages. A step is an action of a user, or a lie.
//!
//! | module | contents |
//! |---|---|
//! | `world` | the event loop, and the course of a run |
//! | `server` | the logs, the keys, the moles and the lies |
//! | `device`, `mls` | a client core with its shell and its MLS |
//! | `users`, `choosing`, `writing` | the steps; whom users mean; what they write |
//! | `screen` | what the user of a device has seen and done |
//! | `judge`, `items`, `history` | the invariants that hold after every event |
//! | `progress` | the invariants that hold when the devices are idle |
//!
//! `docs/internals/simulator.md` lists what the checker allows, and why.
//!
//! The users never reset an identity, and the disks have no faults. The encrypted world has both.

mod choosing;
mod device;
mod history;
mod items;
mod judge;
mod kinds;
mod mls;
mod progress;
mod screen;
mod server;
mod users;
mod world;
mod writing;

use rove_protocol::ids::{AccountId, ConversationId};

pub use self::kinds::{Bug, Case, Fault};
use crate::actions::ActionLog;
use crate::kinds::Set;
use crate::options::{OptionsOf, Simulation};
use crate::report::{BatchOf, Broken, Checked, ReportOf, WithMls};
pub use crate::report::{actions, run};

const DAY_MS: u64 = 86_400_000;

/// The first two have a direct conversation. The third is only in groups, in some runs.
const HONEST: [AccountId; 3] = [AccountId(1), AccountId(2), AccountId(3)];
/// The server's own account.
const STRANGER: AccountId = AccountId(9);
/// The account that forged notices name. No true notice can name it.
const NOBODY: AccountId = AccountId(77);

fn direct() -> ConversationId {
    ConversationId::direct(HONEST[0], HONEST[1])
}

fn name(id: ConversationId) -> String {
    if id == direct() { "the direct conversation".to_owned() } else { format!("conversation {:02x}", id.0[15]) }
}

/// Returns the true handle of an account.
fn handle(account: AccountId) -> &'static str {
    HONEST.iter().position(|honest| *honest == account).map_or("mallory", |at| ["nila", "otto", "pia"][at])
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dishonest;

impl Simulation for Dishonest {
    type Fault = Fault;
    type Bug = Bug;
    const COMMAND: &'static str = "make sim-dishonest";
    const DEFAULT_STEPS: u64 = 32;
    const FEW_STEPS: u64 = 1;
}

impl WithMls for Dishonest {
    type Case = Case;

    fn run(options: Options, log: ActionLog) -> (Report, String) {
        world::World::run(options, log)
    }
}

pub type Options = OptionsOf<Dishonest>;
pub type Faults = Set<Fault>;
pub type Report = ReportOf<Dishonest>;
pub type Batch = BatchOf<Dishonest>;
