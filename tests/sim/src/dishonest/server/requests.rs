//! The requests of the devices, with the lies in their answers.

use bytes::Bytes;
use rove_core::command::Actor;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, Seq};
use rove_protocol::message::{self as wire, Body, Event, LeafInfo, MemberChange};
use rove_protocol::registry::{ErrorCode, EventKind, Method, PostExtension, Role, Setting, VaultStage};

use super::log::{Entry, system};
use super::streams::label;
use super::{Registered, Server};
use crate::dishonest::{Checked, Fault, STRANGER};

type Reply = Result<Vec<u8>, ErrorCode>;

const DONE: Reply = Ok(Vec::new());

impl Server {
    pub(super) fn request(&mut self, actor: Actor, method: Method, body: Bytes) -> Checked<Reply> {
        Ok(match method {
            Method::CreateDirect | Method::CreateGroupWith
                if self.is_populated && self.tells(Fault::WrongConversation, 200) =>
            {
                self.has_misnamed = true;
                Ok(self.create(ConversationId::direct(actor.account, STRANGER), actor.account, [STRANGER]))
            }
            Method::CreateDirect => {
                let peer = wire::CreateDirect::decode_body(body)?.peer;
                Ok(self.create(ConversationId::direct(actor.account, peer), actor.account, [peer]))
            }
            Method::CreateGroupWith => {
                let wire::CreateGroupWith { nonce, members, .. } = Body::decode_body(body)?;
                let id = ConversationId::group(actor.account, nonce);
                self.log(id).is_group = true;
                self.log(id).settings.set(Setting::Encrypted.to(&true));
                Ok(self.create(id, actor.account, members.iter().map(|member| member.account)))
            }
            Method::GetConversation => {
                Ok(self.describe(wire::GetConversation::decode_body(body)?.conversation, actor.account))
            }
            Method::ChangeMembers => Ok(self.change_members(actor, Body::decode_body(body)?)),
            Method::ChangeSettings => {
                self.change_settings(actor, Body::decode_body(body)?);
                DONE
            }
            Method::GetKeys => Ok(self.keys(actor, wire::GetKeys::decode_body(body)?.account)?.encode_body()),
            Method::PutKeys => {
                self.register(actor, Body::decode_body(body)?);
                DONE
            }
            Method::GetRoster => self.roster(actor, wire::GetRoster::decode_body(body)?.conversation),
            Method::ClaimKeys => Ok(self.claim(&Body::decode_body(body)?)?.encode_body()),
            // The groups are so small that a commit has one part.
            Method::Commit => self.commit(actor, Body::decode_body(wire::CommitPart::decode_body(body)?.bytes)?),
            Method::FetchCommit => Ok(self.fetch_commit(actor.device, &Body::decode_body(body)?)?.encode_body()),
            Method::FindWelcome => {
                Ok(self.find_welcome(actor.device, wire::FindWelcome::decode_body(body)?.conversation).encode_body())
            }
            Method::GetProfiles | Method::GetAccounts | Method::FindAccounts | Method::FindPeople => {
                Ok(self.people(method, body)?)
            }
            Method::GetErasures => Ok(self.erasures(&Body::decode_body(body)?).encode_body()),
            Method::MarkDelivered | Method::Watch => DONE,
            _ => self.keep(actor.account, method, body)?,
        })
    }

    /// Answers the requests for what an account has sealed for its own devices.
    fn keep(&mut self, account: AccountId, method: Method, body: Bytes) -> Checked<Reply> {
        Ok(match method {
            Method::PutVault => {
                self.vaults.insert(account, Body::decode_body(body)?);
                DONE
            }
            Method::GetVault => self.vaults.get(&account).ok_or(ErrorCode::NotFound).map(|put| {
                wire::Vault::new(
                    true,
                    VaultStage::Open,
                    None,
                    self.time_ms(),
                    put.archive,
                    put.parts,
                    put.sealed.clone(),
                )
                .encode_body()
            }),
            Method::PutArchive => {
                let put = wire::PutArchive::decode_body(body)?;
                self.archives.insert((put.archive, put.index), put.bytes);
                DONE
            }
            Method::GetArchive => {
                let get = wire::GetArchive::decode_body(body)?;
                let part = self.archives.get(&(get.archive, get.index)).ok_or(ErrorCode::NotFound);
                part.map(|bytes| wire::ArchivePart::new(bytes.clone()).encode_body())
            }
            Method::GetVerifications => Ok(self.verifications(account).encode_body()),
            Method::PutVerifications => {
                let put = wire::PutVerifications::decode_body(body)?;
                let versions = self.verifications.entry(account).or_default();
                // A server that withholds the record accepts any version, or it would show its lie.
                if put.replaces != versions.len() as u64 && !self.faults.has(Fault::WithheldVerifications) {
                    return Ok(Err(ErrorCode::KeysChanged));
                }
                versions.push(put.sealed);
                DONE
            }
            _ => Err(ErrorCode::Unsupported),
        })
    }

    fn verifications(&mut self, account: AccountId) -> wire::Verifications {
        let versions = self.verifications.get(&account).cloned().unwrap_or_default();
        let newest = match versions.last() {
            Some(newest) if !self.tells(Fault::WithheldVerifications, 800) => newest,
            _ => return wire::Verifications::new(0, Bytes::new()),
        };
        let others: Vec<&Bytes> = self.verifications.values().flatten().filter(|other| *other != newest).collect();
        let replayed = match self.rng.pick(&others).cloned() {
            Some(other) if self.tells(Fault::ReplayedVerifications, 600) => Some(other),
            _ => None,
        };
        wire::Verifications::new(versions.len() as u64, replayed.unwrap_or_else(|| newest.clone()))
    }

    fn create(&mut self, id: ConversationId, me: AccountId, others: impl IntoIterator<Item = AccountId>) -> Vec<u8> {
        let log = self.log(id);
        if log.entries.is_empty() {
            log.members = [me].into_iter().chain(others).collect();
            log.change_roster();
            let members = log.members.iter().map(|&account| MemberChange { account, role: Role::Owner }).collect();
            let created = wire::Created { kind: label(log, me).0, title: String::new(), members };
            self.append(id, system(EventKind::Created, me, created.encode_body()), None);
        }
        self.describe(id, me)
    }

    fn describe(&mut self, conversation: ConversationId, me: AccountId) -> Vec<u8> {
        let log = self.log(conversation);
        let members = log.members.iter().map(|&account| wire::MemberInfo { account, role: Role::Owner }).collect();
        let kind = label(log, me).0;
        let member_count = u32::try_from(log.members.len()).unwrap_or(0);
        wire::ConversationInfo { conversation, kind, title: String::new(), head: log.head(), member_count, members }
            .encode_body()
    }

    /// Adds one account, or removes that of the server. Users make no other changes.
    fn change_members(&mut self, actor: Actor, change: wire::ChangeMembers) -> Vec<u8> {
        let id = change.conversation;
        let changed = wire::MembersChanged { changes: change.changes };
        self.append(id, system(EventKind::MembersChanged, actor.account, changed.encode_body()), None);
        match changed.changes.iter().find(|change| change.role != Role::None) {
            Some(added) => self.add_member(id, added.account),
            None => self.remove_stranger(id),
        }
        self.describe(id, actor.account)
    }

    fn add_member(&mut self, id: ConversationId, account: AccountId) {
        let devices: Vec<_> =
            self.leaves.iter().filter(|(_, leaf)| leaf.account == account).map(|(device, _)| *device).collect();
        let log = self.log(id);
        log.members.push(account);
        log.entries.iter_mut().rev().skip(1).for_each(|entry| entry.outsiders.extend(&devices));
        log.change_roster();
    }

    fn remove_stranger(&mut self, id: ConversationId) {
        let stranger = self.moles.iter().position(|mole| mole.signer.account == STRANGER);
        let kept =
            stranger.filter(|mole| self.log(id).listed.remove(mole).is_some() && self.dares(Fault::KeptMember, 800));
        self.log(id).listed.extend(kept.map(|mole| (mole, Fault::KeptMember)));
        if kept.is_none() || self.rng.chance(500) {
            self.log(id).change_roster();
        }
    }

    fn change_settings(&mut self, actor: Actor, change: wire::ChangeSettings) {
        let id = change.conversation;
        let changed = wire::Settings { fields: change.changes };
        if self.tells(if changed.is_encrypted() { Fault::IgnoredSwitch } else { Fault::IgnoredTimer }, 500) {
            return;
        }
        changed.fields.iter().for_each(|field| self.log(id).settings.set(field.clone()));
        let extensions = Extensions::default().with(PostExtension::Settings.0, changed.encode_body().into());
        let body = wire::SettingsChanged { title: String::new() }.encode_body();
        self.append(id, Event { extensions, ..system(EventKind::SettingsChanged, actor.account, body) }, None);
    }

    fn keys(&self, actor: Actor, account: AccountId) -> Checked<wire::AccountKeys> {
        let identity = self.leaves.values().find(|leaf| leaf.account == account).map(|leaf| leaf.keys.identity);
        Ok(match self.leaves.get(&actor.device).filter(|own| own.account == account) {
            Some(Registered { keys, claimed, .. }) => {
                let left = u32::try_from(keys.packages.len().saturating_sub(*claimed))?;
                wire::AccountKeys::new(identity, Some(keys.leaf), keys.batch, left)
            }
            None => wire::AccountKeys::new(identity, None, 0, 0),
        })
    }

    fn register(&mut self, Actor { account, device }: Actor, keys: wire::PutKeys) {
        let old = self.leaves.get(&device).map(|old| &old.keys);
        if old.is_none_or(|old| old.leaf != keys.leaf) {
            for log in self.logs.values_mut().filter(|log| log.members.contains(&account)) {
                log.change_roster();
            }
        }
        if old != Some(&keys) {
            self.leaves.insert(device, Registered { account, keys, claimed: 0 });
        }
    }

    fn roster(&mut self, actor: Actor, id: ConversationId) -> Reply {
        let log = &self.logs[&id];
        let mut leaves = Vec::new();
        if !log.settings.is_encrypted() {
            return Err(ErrorCode::InvalidArgument);
        }
        for device in self.devices(id) {
            let Registered { account, keys, .. } = &self.leaves[&device];
            if log.omitted == Some(*account) && *account != actor.account {
                self.fired.count(Fault::OmittedLeaves);
            } else {
                leaves.push(LeafInfo::new(*account, device, keys.leaf));
            }
        }
        for (mole, lie) in &log.listed {
            leaves.push(self.moles[*mole].leaf);
            self.fired.count(*lie);
        }
        leaves.extend(self.stolen.map(|mole| self.moles[mole].leaf).filter(|leaf| log.members.contains(&leaf.account)));
        leaves.sort_unstable();
        Ok(wire::Roster::new(log.epoch, log.roster, log.is_current, log.head(), leaves.into(), false).encode_body())
    }

    fn claim(&mut self, claim: &wire::ClaimKeys) -> Checked<wire::ClaimedKeys> {
        let devices: Vec<DeviceId> = claim.devices.iter().map(|one| one.device).collect();
        let victim = self.rng.pick(&devices).filter(|device| self.leaves.contains_key(device));
        let mut keys = Vec::new();
        for device in devices {
            let package = match self.log(claim.conversation).next_claim.take_if(|_| victim == Some(device)) {
                None => self.package(device),
                Some(lie) => self.false_package(lie, device)?,
            };
            keys.extend(package.map(|package| wire::ClaimedKey::new(device, package)));
        }
        Ok(wire::ClaimedKeys::new(self.time_ms(), keys.into()))
    }

    fn false_package(&mut self, lie: Fault, device: DeviceId) -> Checked<Option<Bytes>> {
        self.fired.count(lie);
        self.notes.push(format!("the package of d{device} is false"));
        if lie == Fault::ForgedPackage {
            let mole = self.mole_as(self.leaves[&device].account, device)?;
            return Ok(Some(self.moles[mole].package.clone()));
        }
        let Some(owner) = self.leaves.get_mut(&DeviceId(device.0 + self.rng.below(2))) else { return Ok(None) };
        // No other conversation gets this package later.
        owner.claimed = owner.claimed.max(1);
        Ok(owner.keys.packages.iter().next().map(|first| first.bytes.clone()))
    }

    fn commit(&mut self, actor: Actor, commit: wire::Commit) -> Reply {
        let id = commit.conversation;
        self.committers.push((actor.device, id));
        let log = self.log(id);
        if (commit.record.info.previous, commit.roster) != (log.epoch, log.roster)
            || self.obstructs(id, Fault::RefusedCommits)
        {
            return Err(ErrorCode::WrongEpoch);
        }
        if !self.obstructs(id, Fault::IgnoredCommits) {
            self.append_commit(id, actor, commit.record, None);
        }
        if self.obstructs(id, Fault::UndoneCommits) {
            self.end_group(id, actor.account);
        }
        DONE
    }

    fn fetch_commit(&mut self, device: DeviceId, fetch: &wire::FetchCommit) -> Checked<wire::FoundCommit> {
        let log = &self.logs[&fetch.conversation];
        for Entry { event, record, disguises, .. } in
            log.entries.iter().filter(|entry| !entry.outsiders.contains(&device))
        {
            let (seq, record) = match (disguises.get(&device), record) {
                (_, None) | (Some((Fault::ForgedHistory, _)), _) => continue,
                // The device has passed the event, and looks for the commit of the present epoch.
                (Some((Fault::MovedCommit, _)), Some(record))
                    if event.message_id.0 == log.epoch
                        && fetch.until > log.head()
                        && self.faults.has(Fault::MovedCommit) =>
                {
                    (Seq(fetch.after.0 + self.rng.between(1, 3)), record)
                }
                (Some((Fault::MovedCommit, _)), Some(record)) => (event.seq.next(), record),
                (_, Some(record)) => (event.seq, record),
            };
            if fetch.after < seq && seq <= fetch.until {
                self.notes.push(format!("d{device} gets the commit {} as {seq}", event.seq));
                let bytes = record.encode_body();
                let size = u32::try_from(bytes.len())?;
                return Ok(wire::FoundCommit::new(
                    seq,
                    event.message_id,
                    event.author,
                    event.device,
                    size,
                    bytes.into(),
                ));
            }
        }
        Ok(wire::FoundCommit::new(Seq(0), MessageId(0), AccountId(0), DeviceId(0), 0, Bytes::new()))
    }

    fn find_welcome(&self, device: DeviceId, id: ConversationId) -> wire::FoundWelcome {
        let log = &self.logs[&id];
        let first = |is_wanted: &dyn Fn(&wire::CommitRecord) -> bool| {
            let mut admitted = log.entries.iter().filter(|entry| {
                !entry.outsiders.contains(&device) && entry.lie_to(device) != Some(Fault::ForgedHistory)
            });
            admitted.find(|entry| entry.record.as_ref().is_some_and(is_wanted)).map_or(Seq(0), |entry| entry.event.seq)
        };
        let welcome = first(&|record| record.info.welcomed.iter().any(|one| one.device == device));
        wire::FoundWelcome::new(first(&|_| true), welcome, log.head())
    }
}
