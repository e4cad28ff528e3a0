//! Answers the requests of a session, with the commands and reads that the server's edge uses.

use bytes::Bytes;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::read;
use rove_core::directory::{DirectoryCommand, DirectoryOutcome, account_keys, claimed_keys, roster_page};
use rove_core::versioned::RowField;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AnswerRequest, Block, Body, ChangeMembers, ChangeSettings, ClaimKeys, Commit, CommitPart, ConversationInfo,
    CreateDirect, CreateGroupWith, FetchCommit, FindWelcome, GetConversation, GetKeys, GetRoster, MemberChange,
    MemberInfo, Message as _, Profiles, PutKeys, Request, Response, Roster,
};
use rove_protocol::registry::{ErrorCode, Method, RequestAnswer, Role};
use rove_protocol::wire::List;

use super::Call;
use crate::encrypted::cluster::partition_of;
use crate::encrypted::world::{Event, World};
use crate::encrypted::{Bug, Case, Checked, Fault};

/// The body of a response, or its code.
type Reply = Result<Vec<u8>, ErrorCode>;

pub(super) enum Proposal {
    Keys(DirectoryCommand),
    Commit(ConversationCommand),
}

/// A request for the roster whose numbers are read, and whose leaves are not.
pub(in crate::encrypted) struct RosterRead {
    numbers: Roster,
    members: Vec<AccountId>,
    after: AccountId,
}

fn encoded(answer: Result<impl Body, ErrorCode>) -> Reply {
    answer.map(|body| body.encode_body())
}

fn pairs(changes: &List<MemberChange>) -> Vec<(AccountId, Role)> {
    changes.iter().map(|change| (change.account, change.role)).collect()
}

impl World {
    fn respond(&mut self, call: Call, reply: Reply) {
        let code = reply.as_ref().err().copied().unwrap_or(ErrorCode::None);
        if code != ErrorCode::None {
            self.note(format_args!("d{} gets {code:?}", call.device));
        }
        let response = Response { id: call.id, code, retry_after_ms: 0, body: reply.unwrap_or_default().into() };
        self.send(call.session, call.stream, response.to_frame());
    }

    pub(super) fn request(&mut self, call: Call, Request { method, body, .. }: Request) -> Checked {
        let actor = call.actor;
        if ![Method::MarkDelivered, Method::Watch, Method::GetProfiles].contains(&method) {
            self.note(format_args!("d{} asks {method:?}", call.device));
        }
        let reply = match method {
            Method::GetKeys => {
                encoded(account_keys(&self.cluster.directory, actor, GetKeys::decode_body(body)?.account)?)
            }
            Method::PutKeys => {
                let put = PutKeys::decode_body(body)?;
                self.ledger.last_resorts.insert(put.last_resort.clone());
                return self.propose_or_hold(call, Proposal::Keys(DirectoryCommand::put_keys(actor, &put)));
            }
            Method::ClaimKeys => self.claim_keys(call, &ClaimKeys::decode_body(body)?)?,
            Method::GetRoster => return self.read_numbers(call, &GetRoster::decode_body(body)?),
            Method::Commit => {
                let Some(session) = self.edge.sessions.get_mut(&call.session) else { return Ok(()) };
                match session.parts.push(actor, &CommitPart::decode_body(body)?) {
                    Ok(Some(command)) => return self.propose_or_hold(call, Proposal::Commit(command)),
                    other => other.map(|_| Vec::new()),
                }
            }
            Method::FetchCommit => self.fetch_commit(call, FetchCommit::decode_body(body)?)?,
            Method::FindWelcome => {
                let id = FindWelcome::decode_body(body)?.conversation;
                self.count(Case::FoundWelcome);
                encoded(read::find_welcome(&self.cluster.store, (partition_of(id), id), actor)?)
            }
            Method::GetConversation => self.describe(call, GetConversation::decode_body(body)?.conversation)?,
            Method::GetProfiles => Ok(Profiles { profiles: List::default() }.encode_body()),
            Method::MarkDelivered | Method::Watch => Ok(Vec::new()),
            _ => match self.command_of(call, method, body)? {
                Some(command) => self.change(call, &command)?,
                None => Err(ErrorCode::Unsupported),
            },
        };
        self.respond(call, reply);
        Ok(())
    }

    fn command_of(&mut self, call: Call, method: Method, body: Bytes) -> Checked<Option<ConversationCommand>> {
        let actor = call.actor;
        Ok(Some(match method {
            Method::CreateDirect => {
                let peer = CreateDirect::decode_body(body)?.peer;
                self.asking(&[(peer, Role::Member)], ConversationCommand::CreateDirect { actor, peer }, 600)
            }
            Method::CreateGroupWith => {
                let CreateGroupWith { nonce, title, members, .. } = Body::decode_body(body)?;
                let create = ConversationCommand::CreateGroup { actor, nonce, title, members: pairs(&members) };
                ConversationCommand::Encrypted { command: Box::new(create) }
            }
            Method::ChangeMembers => {
                let ChangeMembers { conversation, changes } = Body::decode_body(body)?;
                let change = ConversationCommand::ChangeMembers { actor, conversation, changes: pairs(&changes) };
                self.asking(&pairs(&changes), change, 200)
            }
            Method::ChangeSettings => {
                let ChangeSettings { conversation, changes } = Body::decode_body(body)?;
                let changes = changes.iter().map(RowField::from).collect();
                ConversationCommand::ChangeSettings { actor, conversation, changes }
            }
            Method::AnswerRequest => {
                let AnswerRequest { conversation, answer } = Body::decode_body(body)?;
                ConversationCommand::Answer { actor, conversation, accept: answer == RequestAnswer::Accept }
            }
            Method::Block => {
                let Block { account, blocked } = Body::decode_body(body)?;
                ConversationCommand::Block { actor, peer: account, blocked }
            }
            _ => return Ok(None),
        }))
    }

    /// Takes the accounts that a command adds for strangers, in `permille` of 1,000 cases.
    fn asking(
        &mut self,
        changes: &[(AccountId, Role)],
        command: ConversationCommand,
        permille: u64,
    ) -> ConversationCommand {
        let strangers: Vec<_> = changes.iter().filter(|change| change.1 != Role::None).map(|change| change.0).collect();
        if strangers.is_empty() || !self.strikes(Fault::Request, permille) {
            return command;
        }
        ConversationCommand::Ask { strangers, command: Box::new(command) }
    }

    fn change(&mut self, call: Call, command: &ConversationCommand) -> Checked<Reply> {
        let id = command.conversation().unwrap_or_default();
        let outcome = self.apply(partition_of(id), command)?;
        self.publish()?;
        match outcome {
            ConversationOutcome::Conversation(id) => self.describe(call, id),
            ConversationOutcome::Failed(code) => Ok(Err(code)),
            _ => Ok(Ok(Vec::new())),
        }
    }

    fn describe(&self, call: Call, id: ConversationId) -> Checked<Reply> {
        let account = call.actor.account;
        let Some(view) = self.cluster.view(id, account)? else { return Ok(Err(ErrorCode::NotFound)) };
        let (kind, head, title) = (view.row.kind, view.end(), String::new());
        let (member_count, members) = if view.member.is_member() {
            (view.row.member_count, read::members(&self.cluster.store, partition_of(id), id, AccountId(0), usize::MAX)?)
        } else {
            (0, vec![(account, view.member)])
        };
        let members = members.into_iter().map(|(account, row)| MemberInfo { account, role: row.role }).collect();
        Ok(Ok(ConversationInfo { conversation: id, kind, title, head, member_count, members }.encode_body()))
    }

    fn read_numbers(&mut self, call: Call, get: &GetRoster) -> Checked {
        let id = get.conversation;
        match read::roster(&self.cluster.store, (partition_of(id), id), call.actor.account)? {
            Ok((numbers, members)) => {
                let (name, state) = (self.ledger.name(id), if numbers.is_current { "current" } else { "stale" });
                self.note(format_args!("the roster of {name} is {state}, its head is {}", numbers.head));
                let delay_ms = self.rng.below(30);
                self.after(delay_ms, Event::Leaves(call, Box::new(RosterRead { numbers, members, after: get.after })));
            }
            Err(code) => self.respond(call, Err(code)),
        }
        Ok(())
    }

    pub(in crate::encrypted) fn read_leaves(&mut self, call: Call, read: RosterRead) -> Checked {
        let page = roster_page(&self.cluster.directory, read.numbers, &read.members, read.after)?;
        self.respond(call, Ok(page.encode_body()));
        Ok(())
    }

    fn claim_keys(&mut self, call: Call, claim: &ClaimKeys) -> Checked<Reply> {
        let id = claim.conversation;
        let members = match read::roster(&self.cluster.store, (partition_of(id), id), call.actor.account)? {
            Ok((_, members)) => members,
            Err(code) => return Ok(Err(code)),
        };
        let claimed = claimed_keys(self.direct(&DirectoryCommand::claim_keys(call.actor, members, claim))?);
        if let Ok(claimed) = &claimed {
            self.ledger.claimed(id, claimed);
        }
        Ok(encoded(claimed))
    }

    fn fetch_commit(&mut self, call: Call, mut fetch: FetchCommit) -> Checked<Reply> {
        let id = fetch.conversation;
        let found = read::fetch_commit(&self.cluster.store, partition_of(id), call.actor, &fetch)?;
        let seq = found.as_ref().map_or(Seq(0), |found| found.seq);
        self.note(format_args!("d{} finds commit {seq} of {}", call.device, self.ledger.name(id)));
        if seq > Seq(0) && self.cluster.view(id, call.actor.account)?.is_some_and(|view| !view.member.may_see(seq)) {
            self.count(Case::HiddenCommit);
            if self.options.bug == Some(Bug::HiddenCommits) {
                fetch.after = seq;
                return self.fetch_commit(call, fetch);
            }
        }
        Ok(encoded(found))
    }

    fn propose_or_hold(&mut self, call: Call, proposal: Proposal) -> Checked {
        if !self.strikes(Fault::LateRequest, 100) {
            return self.propose(call, &proposal);
        }
        self.edge.held.push((call, proposal));
        // Otherwise the device repeats its request at once.
        if self.rng.chance(500) { self.kill(call.device) } else { self.cut(call.device, ErrorCode::Timeout) }
    }

    pub(in crate::encrypted) fn propose_held(&mut self) -> Checked {
        for (call, proposal) in std::mem::take(&mut self.edge.held) {
            self.note(format_args!("a late request of d{} is proposed", call.device));
            self.propose(call, &proposal)?;
        }
        Ok(())
    }

    fn propose(&mut self, call: Call, proposal: &Proposal) -> Checked {
        match proposal {
            Proposal::Keys(command) => match self.direct(command)? {
                DirectoryOutcome::Gated { number } => self.edge.gated.push((number, call)),
                DirectoryOutcome::Failed(code) => self.respond(call, Err(code)),
                _ => self.edge.gated.push((0, call)),
            },
            Proposal::Commit(command) => {
                let reply = self.change(call, command)?;
                if let (Err(ErrorCode::WrongEpoch), ConversationCommand::Commit { commit, .. }) = (&reply, command) {
                    let claimed_ms = Commit::decode_body(commit.clone())?.claimed_ms;
                    let is_old = claimed_ms > 0 && claimed_ms + limits::CLAIM_MS < self.now_ms();
                    self.count(if is_old { Case::StaleClaim } else { Case::StaleCommit });
                }
                self.respond(call, reply);
            }
        }
        self.answer_gated()
    }

    /// Answers the calls of `PutKeys` whose gates all partitions have applied.
    pub(in crate::encrypted) fn answer_gated(&mut self) -> Checked {
        let pending = self.cluster.pending_gate()?.unwrap_or(u64::MAX);
        for (_, call) in self.edge.gated.extract_if(.., |(number, _)| *number < pending).collect::<Vec<_>>() {
            self.registered(call.device)?;
            self.respond(call, Ok(Vec::new()));
        }
        Ok(())
    }
}
