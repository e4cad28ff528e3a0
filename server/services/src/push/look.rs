//! Looks at one conversation: reads its new messages, and prepares push jobs for devices.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use rove_core::conversation::read::{self, StoredEvent};
use rove_core::conversation::{ReadError, Services};
use rove_core::directory::{Digest, DirectoryError, PushTargetRow};
use rove_core::push::Due;
use rove_core::push::look::{Members, News, People, Recipient, is_wanted};
use rove_core::push::rules::targets;
use rove_protocol::ids::{AccountId, DeviceId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};
use rove_push::{Job, Target, Wanted};

use super::Push;
use super::badge::badges;
use super::content::{self, About};

pub(super) struct Page {
    pub(super) members: u32,
    pub(super) wait: Vec<AccountId>,
    pub(super) prepared: Vec<Prepared>,
    /// The last member of the page, if there may be more.
    pub(super) next: Option<AccountId>,
}

/// The pushes of one member, one for each device.
pub(super) struct Prepared {
    pub(super) account: AccountId,
    pub(super) jobs: Vec<Ready>,
}

pub(super) struct Ready {
    pub(super) device: DeviceId,
    /// The digest of the push address.
    pub(super) digest: Digest,
    pub(super) job: Job,
    /// Set if the push was cancelled because this node did not lead.
    pub(super) left: Arc<AtomicBool>,
}

struct Found {
    news: News,
    push: Vec<Recipient>,
    wait: Vec<AccountId>,
    next: Option<AccountId>,
    events: BTreeMap<Seq, Event>,
}

/// Looks at a page of members after `from`, or at the waiting members in `due`. `None` if a read
/// fails.
pub(super) async fn look(push: &Push, partition: PartitionId, due: &Due, from: AccountId) -> Option<Page> {
    let found = read_state(push, partition, due, from).await?;
    let Some(Found { news, push: recipients, wait, next, events }) = found else {
        // The conversation does not exist any more.
        return Some(Page { members: 0, wait: Vec::new(), prepared: Vec::new(), next: None });
    };
    if recipients.is_empty() {
        return Some(Page { members: news.row.member_count, wait, prepared: Vec::new(), next });
    }
    let services: BTreeMap<AccountId, Services> = due.again.iter().flatten().copied().collect();
    let authors: Vec<AccountId> = events.values().map(|event| event.author).collect();
    let accounts: Vec<AccountId> = recipients.iter().map(|recipient| recipient.account).collect();
    let shares_tokens = push.shares_tokens;
    let read = push.node.read_directory(move |directory| -> Result<_, DirectoryError> {
        let targets = accounts.iter().map(|account| targets(directory, *account, shares_tokens));
        let targets = targets.collect::<Result<Vec<_>, _>>()?;
        let names = directory.accounts_shown_to(&accounts, &authors)?.into_iter().map(|row| (row.id, row));
        Ok((targets, names.collect::<BTreeMap<_, _>>()))
    });
    let (targets, names) = match read.await.ok()? {
        Ok(read) => read,
        Err(error) => {
            tracing::error!(%error, "push notifications are delayed: the directory cannot be read");
            return None;
        }
    };
    let allowed = |(recipient, mut targets): (Recipient, Vec<PushTargetRow>)| {
        let allowed = services.get(&recipient.account).copied().unwrap_or(due.services);
        targets.retain(|target| allowed.has(target.service));
        (recipient, targets)
    };
    let reached: Vec<_> =
        recipients.into_iter().zip(targets).filter(|(_, targets)| !targets.is_empty()).map(allowed).collect();
    let accounts = reached.iter().map(|(recipient, targets)| (recipient.account, !targets.is_empty())).collect();
    let badges = count_badges(push, news.row.member_count, accounts).await?;
    let about = About { conversation: due.conversation, row: &news.row, events: &events, names: &names };
    let prepared = reached.into_iter().zip(badges).map(|((recipient, targets), badge)| {
        let jobs = targets.iter().filter_map(|target| ready(push, partition, &about, target, recipient, badge));
        Prepared { account: recipient.account, jobs: jobs.collect() }
    });
    Some(Page { members: news.row.member_count, wait, prepared: prepared.collect(), next })
}

/// The knowledge of the edge. If no member may wait for a second look, nobody counts as attentive.
struct EdgeKnowledge<'a> {
    people: &'a dyn People,
    may_wait: bool,
}

impl People for EdgeKnowledge<'_> {
    fn is_attentive(&self, account: AccountId) -> bool {
        self.may_wait && self.people.is_attentive(account)
    }
    fn has_blocked(&self, account: AccountId, other: AccountId) -> bool {
        self.people.has_blocked(account, other)
    }
    fn blocked_by(&self, account: AccountId) -> Vec<AccountId> {
        self.people.blocked_by(account)
    }
}

async fn read_state(push: &Push, partition: PartitionId, due: &Due, from: AccountId) -> Option<Option<Found>> {
    let people = push.people.clone();
    let now = push.node.now_ms();
    let preview = push.preview;
    let id = due.conversation;
    let after = due.after;
    let may_wait = due.may_wait;
    let again: Option<Vec<AccountId>> =
        due.again.as_ref().map(|again| again.iter().map(|(account, _)| *account).collect());
    let read = push.node.read(move |state| -> Result<Option<Found>, ReadError> {
        let Some(news) = News::read(state, partition, id, after)? else { return Ok(None) };
        let members = again.as_deref().map_or(Members::After(from), Members::These);
        let people = EdgeKnowledge { people: &*people, may_wait };
        let looked = news.look(state, (partition, id), members, now, &people)?;
        let mut events = BTreeMap::new();
        if preview {
            for recipient in &looked.push {
                if !events.contains_key(&recipient.seq)
                    && let Some(StoredEvent { body, .. }) = read::event(state, partition, id, recipient.seq)?
                    && let Ok(event) = Event::decode_body(body)
                {
                    // Only a block hides an edit, and it hides the whole push too.
                    events.insert(recipient.seq, read::edited(state, (partition, id), event, |_| true)?);
                }
            }
        }
        Ok(Some(Found { news, push: looked.push, wait: looked.wait, next: looked.next, events }))
    });
    match read.await.ok()? {
        Ok(found) => Some(found),
        Err(error) => {
            tracing::error!(
                %partition, %error,
                "push notifications are delayed: a conversation cannot be read"
            );
            None
        }
    }
}

/// Returns a badge for each account that has a push target. `None` if a read fails.
async fn count_badges(push: &Push, members: u32, accounts: Vec<(AccountId, bool)>) -> Option<Vec<Option<u32>>> {
    if members > limits::NOTIFY_ALL_MEMBERS || !accounts.iter().any(|(_, has_target)| *has_target) {
        return Some(vec![None; accounts.len()]);
    }
    let people = push.people.clone();
    let now = push.node.now_ms();
    let published = push.published.clone();
    let counted = push.node.read(move |state| badges(state, &published, &accounts, now, &*people)).await.ok()?;
    counted.inspect_err(|error| tracing::error!(%error, "push notifications are delayed: a badge cannot be read")).ok()
}

/// Prepares the push to one device. `None` if its address cannot be decrypted, because the push key
/// was replaced.
fn ready(
    push: &Push,
    partition: PartitionId,
    about: &About<'_>,
    target: &PushTargetRow,
    recipient: Recipient,
    badge: Option<u32>,
) -> Option<Ready> {
    let address = address(push, target)?;
    let message = content::message(about, target, recipient, badge, push.node.now_ms())?;
    let node = push.node.clone();
    let id = about.conversation;
    let left = Arc::new(AtomicBool::new(false));
    let leaves = left.clone();
    let head = about.row.head;
    let device = target.device;
    let shares_tokens = push.shares_tokens;
    let wanted = move || {
        let node = node.clone();
        let left = leaves.clone();
        async move {
            if node.leader(partition) != Some(node.id()) {
                // The next leader sends this push. That may be this node again.
                left.store(true, Ordering::Relaxed);
                return Wanted::No;
            }
            // A push may wait for minutes, and the phone may have another user by then.
            let current = node.read_directory(move |directory| targets(directory, recipient.account, shares_tokens));
            let is_registered = match current.await {
                Ok(Ok(current)) if current.iter().all(|target| target.device != device) => return Wanted::No,
                current => matches!(current, Ok(Ok(_))),
            };
            let seqs = [recipient.seq, recipient.earlier];
            let read = node.read(move |state| {
                let edit = read::last_edit(state, (partition, id), recipient.seq);
                let has_same_text = edit.is_ok_and(|edit| edit.is_none_or(|edit| edit.seq <= head));
                (seqs.map(|seq| is_wanted(state, partition, id, recipient.account, seq)), has_same_text)
            });
            match read.await {
                Ok(([Ok(true), _], true)) if is_registered => Wanted::Yes,
                Ok(([Ok(false), Ok(false)], _)) => Wanted::No,
                // The text has changed since the look, or the earlier message has no push of its
                // own. And if a read fails, an unnecessary push is better than a missing one.
                _ => Wanted::WithoutExcerpt,
            }
        }
        .boxed()
    };
    let job = Job::new(address, message).wanted(wanted);
    Some(Ready { device: target.device, digest: target.digest, job, left })
}

/// Decrypts the address of a device. `None` if the push key was replaced.
pub(super) fn address(push: &Push, target: &PushTargetRow) -> Option<Target> {
    let address = push.seal.open(&target.device.0.to_be_bytes(), &target.address);
    if let Err(error) = &address {
        tracing::warn!(
            device = %target.device, %error,
            "a push address cannot be decrypted; the device must register again"
        );
    }
    address.ok()
}
