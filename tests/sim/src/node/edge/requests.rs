//! A model of the control stream. It uses the server's commands and reads, without its checks of
//! limits and accounts.

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{Actor, ConversationCommand as Command, ConversationOutcome, privacy_home};
use rove_core::conversation::{read, verifications};
use rove_core::directory::{
    DirectoryCommand, DirectoryOutcome, DirectoryRead as _, account_keys, claimed_keys, roster_page,
};
use rove_core::request::{CommandDraft, DraftFacts};
use rove_core::streams::{Lookup, Refusal};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, RequestId, Seq, SessionId};
use rove_protocol::message::{self as wire, Body, ControlUp, Message as _, MethodCall};
use rove_protocol::registry::{ErrorCode, MINOR, Method};
use rove_protocol::wire::List;

use super::{Context, Key, Running, Served, Then, send};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::node::engine::Outcome;
use crate::options::BACKEND;
use crate::wire::{Frames, account_of, alternatives};

/// A request that waits for its response.
#[derive(Clone, Copy)]
struct Call {
    key: Key,
    id: RequestId,
    actor: Actor,
    method: Method,
}

impl Call {
    #[allow(clippy::unnecessary_wraps, reason = "it ends continuations")]
    fn respond(self, reply: Result<Vec<u8>, ErrorCode>, context: &mut Context<'_>) -> Served {
        let Refusal { code, retry_after_ms } = reply.as_ref().err().copied().unwrap_or(ErrorCode::None).into();
        let response = wire::Response { id: self.id, code, retry_after_ms, body: reply.unwrap_or_default().into() };
        send(self.key, response.to_frame(), context);
        Ok(())
    }

    fn answer(self, reply: Result<impl Body, ErrorCode>, context: &mut Context<'_>) -> Served {
        self.respond(reply.map(|body| body.encode_body()), context)
    }
}

impl Running {
    pub(super) fn control(&mut self, key: Key, sent: Frames, context: &mut Context<'_>) -> Served {
        for frame in sent.frames {
            match ControlUp::decode(frame)? {
                Some(ControlUp::Hello(_)) => send(key, self.welcome(key, sent.actor, context)?, context),
                Some(ControlUp::Request(wire::Request { id, method, body })) => {
                    let call = Call { key, id, actor: sent.actor, method };
                    let invalid = |code| format!("a client has sent an invalid {method}: {code}");
                    let decoded = MethodCall::decode(method, body).map_err(|error| invalid(error.code()))?;
                    let decoded = decoded.ok_or_else(|| invalid(ErrorCode::Unsupported))?;
                    match CommandDraft::new(sent.actor, decoded.clone()) {
                        Ok(draft) => {
                            let facts = facts_for(&draft, sent.adds_strangers, context);
                            self.change(call, &draft.finish(facts), context)?;
                        }
                        Err(ErrorCode::Unsupported) => self.request(call, decoded, context)?,
                        Err(code) => return Err(invalid(code).into()),
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn welcome(&self, key: Key, actor: Actor, context: &mut Context<'_>) -> Served<Vec<u8>> {
        let welcome = wire::Welcome {
            session: SessionId(key.0),
            account: actor.account,
            node: self.id,
            minor: MINOR,
            server_time_ms: self.steady.now_ms(self.now.clock),
            heartbeat_ms: 20_000,
            limits: wire::Limits::default(),
            alternatives: alternatives(self.id, self.map.all_present().map(|(node, _)| node), context.rng),
        };
        let restore = self.directory.restore()?.map(|row| wire::Restore::new(row.restored_ms, row.backup_ms));
        Ok(welcome.to_frame_with(restore))
    }

    fn request(&mut self, call: Call, request: MethodCall, context: &mut Context<'_>) -> Served {
        match request {
            MethodCall::GetConversation(get) => self.describe(call, get.conversation, context),
            MethodCall::FindAccounts(wire::FindAccounts { handles }) => {
                let found =
                    wire::Accounts { accounts: handles.iter().filter_map(|one| account_of(&one.handle)).collect() };
                // Half of the answers come after the client has stopped waiting for them.
                self.later(context.rng.below(2_000_000), context, move |_, (), context| {
                    call.answer(Ok(found), context)
                });
            }
            MethodCall::GetProfiles(_) => call.answer(Ok(wire::Profiles { profiles: List::default() }), context)?,
            MethodCall::MarkDelivered(_) | MethodCall::Watch(_) => call.respond(Ok(Vec::new()), context)?,
            _ => self.request_about_keys(call, request, context)?,
        }
        Ok(())
    }

    fn request_about_keys(&mut self, call: Call, request: MethodCall, context: &mut Context<'_>) -> Served {
        let actor = call.actor;
        match request {
            MethodCall::GetKeys(get) => self.newest(call, DIRECTORY, move |node, _, context| {
                call.answer(account_keys(&node.directory, actor, get.account)?, context)
            }),
            MethodCall::PutKeys(put) => {
                let command = DirectoryCommand::put_keys(actor, &put);
                self.decide(call, DIRECTORY, command.encode(), context)?;
            }
            MethodCall::ClaimKeys(claim) => {
                self.roster(call, claim.conversation, move |node, (_, members), context| {
                    node.decide(call, DIRECTORY, DirectoryCommand::claim_keys(actor, members, &claim).encode(), context)
                });
            }
            MethodCall::GetRoster(get) => {
                self.roster(call, get.conversation, move |node, (numbers, members), _| {
                    node.newest(call, DIRECTORY, move |node, _, context| {
                        call.answer(Ok(roster_page(&node.directory, numbers, &members, get.after)?), context)
                    });
                    Ok(())
                });
            }
            MethodCall::Commit(part) => match self.edge.commits.entry(call.key.0).or_default().push(actor, &part) {
                Ok(Some(command)) => self.change(call, &command, context)?,
                other => call.respond(other.map(|_| Vec::new()), context)?,
            },
            MethodCall::FetchCommit(fetch) => {
                self.newest(call, self.shards.of_conversation(fetch.conversation), move |node, partition, context| {
                    call.answer(read::fetch_commit(&node.store, partition, actor, &fetch)?, context)
                });
            }
            MethodCall::FindWelcome(wire::FindWelcome { conversation: id, .. }) => {
                self.newest(call, self.shards.of_conversation(id), move |node, partition, context| {
                    call.answer(read::find_welcome(&node.store, (partition, id), actor)?, context)
                });
            }
            MethodCall::GetErasures(wire::GetErasures { cursors, .. }) => {
                let found = self.read_state(context, |state| {
                    read::erasures(state, |id| self.shards.of_conversation(id), actor.account, &cursors.into_vec())
                })?;
                call.answer(found, context)?;
            }
            MethodCall::GetVerifications(_) => {
                let home = self.shards.of_conversation(privacy_home(actor.account));
                self.newest(call, home, move |node, partition, context| {
                    call.answer(Ok(verifications(&node.store, partition, actor.account)?), context)
                });
            }
            _ => call.respond(Err(ErrorCode::Unsupported), context)?,
        }
        Ok(())
    }

    /// Continues when a partition has everything that is acknowledged by now.
    fn newest(&mut self, call: Call, partition: PartitionId, then: impl Then<PartitionId>) {
        self.catch_up(partition, move |node, result, context| {
            node.later(context.rng.below(15_000), context, move |node, (), context| match result {
                Ok(()) => then(node, partition, context),
                Err(code) => call.respond(Err(code), context),
            });
            Ok(())
        });
    }

    fn roster(&mut self, call: Call, id: ConversationId, then: impl Then<(wire::Roster, Vec<AccountId>)>) {
        self.newest(call, self.shards.of_conversation(id), move |node, partition, context| {
            match read::roster(&node.store, (partition, id), call.actor.account)? {
                Ok(found) => then(node, found, context),
                Err(code) => call.respond(Err(code), context),
            }
        });
    }

    fn describe(&mut self, call: Call, id: ConversationId, context: &mut Context<'_>) {
        let account = call.actor.account;
        self.look_up(
            (id, account, Lookup::new(Seq(0))),
            move |store, partition, view| view.clone().describe(store, (partition, id), account, AccountId(0)),
            context,
            move |_, found, context| call.answer(found.map(|(_, info)| info), context),
        );
    }

    fn change(&mut self, call: Call, command: &Command, context: &mut Context<'_>) -> Served {
        let partition = self.shards.of_conversation(command.conversation().ok_or("a command without a conversation")?);
        if context.bug == Some(Bug::ResponseWhenTaken) && call.method == Method::ChangeMembers {
            let taken = self.propose(partition, command.encode(), context, |_, _, _| Ok(()));
            return call.respond(taken.map(|()| Vec::new()), context);
        }
        self.decide(call, partition, command.encode(), context)
    }

    /// Proposes a command, and responds with its outcome.
    fn decide(&mut self, call: Call, partition: PartitionId, command: Vec<u8>, context: &mut Context<'_>) -> Served {
        let taken = self.propose(partition, command, context, move |node, outcome, context| match outcome {
            Outcome::Conversation(ConversationOutcome::Conversation(id)) => {
                node.describe(call, id, context);
                Ok(())
            }
            Outcome::Directory(outcome) if call.method == Method::ClaimKeys => {
                call.answer(claimed_keys(outcome), context)
            }
            Outcome::Conversation(ConversationOutcome::Failed(code))
            | Outcome::Directory(DirectoryOutcome::Failed(code)) => call.respond(Err(code), context),
            Outcome::Unknown => call.respond(Err(ErrorCode::Unavailable), context),
            _ => call.respond(Ok(Vec::new()), context),
        });
        taken.or_else(|code| call.respond(Err(code), context))
    }
}

/// Returns the facts that a server would look up. The plan and the client's world choose them.
fn facts_for(draft: &CommandDraft, adds_strangers: bool, context: &Context<'_>) -> DraftFacts {
    let mut facts = DraftFacts::default();
    match draft.command() {
        Command::CreateDirect { .. } | Command::ChangeMembers { .. } if adds_strangers => {
            facts.strangers = Some(draft.newcomers());
        }
        Command::CreateGroup { .. } if !draft.encrypts() && context.plan.faults.has(Fault::Check) => {
            facts.backend = Some(BACKEND);
        }
        _ => {}
    }
    facts
}
