//! The export of an account: everything that the server has about it, as lines of JSON.
//!
//! An export can have gigabytes, so it comes in pages. Each page ends with the place where the next
//! one begins. The server keeps nothing between two pages, and any node can answer.

mod line;
pub(crate) mod operator;

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::future::try_join_all;
use http::header;
use rove_core::command::{Actor, privacy_home};
use rove_core::conversation::{ReadError, View, content, read, vault};
use rove_core::directory::{DirectoryError, PushTargetRow};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AvatarId, Body as _, Event, Field};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, PushService};
use rove_server_node::limits::table::EXPORT_CALLS;
use rove_server_services::readable::{self, fields};
use serde::Deserialize;
use serde_json::json;

use self::line::names;
pub(super) use self::line::{ExportLine, ExportedMember};
use super::api::Api;
use super::auth::accounts::read as read_directory;
use super::error::{ApiError, ErrorBody};
use super::extract::{Bearer, Parameters, page_cursor};

/// The size of a page, in bytes. The last event may exceed it by 130 kB. Clients take 256 KiB.
const PAGE: usize = 96 * 1024;
/// How many conversations are looked up at once.
const CONVERSATIONS: usize = 256;
/// The most members that are listed for a conversation.
const MEMBERS: usize = 100;
/// The most members that are listed for an event: those of one request, and a group's creator.
const CHANGED_MEMBERS: usize = limits::MEMBERS_PER_REQUEST + 1;

#[derive(Deserialize)]
pub struct ExportQuery {
    #[serde(default, deserialize_with = "page_cursor")]
    after: Option<String>,
}

impl ExportQuery {
    fn position(&self) -> Result<Option<Position>, ApiError> {
        let wrong = || ApiError::invalid("after: must be from the last line of a page, or missing");
        self.after.as_deref().map(|after| Position::parse(after).ok_or_else(wrong)).transpose()
    }
}

/// The last event that was exported. Conversations come in the order of their partitions and ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Position {
    conversation: ConversationId,
    seq: Seq,
}

impl Position {
    fn parse(text: &str) -> Option<Self> {
        let (conversation, seq) = text.split_once('-')?;
        Some(Self { conversation: conversation.parse().ok()?, seq: Seq(seq.parse().ok()?) })
    }

    fn text(self) -> String {
        format!("{}-{}", self.conversation, self.seq)
    }
}

/// A part of an export.
#[derive(Debug, Default)]
struct Page {
    lines: Vec<ExportLine>,
    bytes: usize,
    /// The last conversation or event among the lines.
    end: Option<Position>,
    /// Present if the page has only the conversations of this backend.
    backend: Option<AccountId>,
}

impl Page {
    /// Returns the end of a full page. The caller asks only before a further line, because clients
    /// reject an empty page.
    fn full_at(&self) -> Option<Position> {
        if self.bytes >= PAGE { self.end } else { None }
    }

    fn add(&mut self, mut line: ExportLine) {
        self.bytes += serde_json::to_vec(&line).map_or(0, |json| json.len()) + names(&mut line).len() * limits::HANDLE;
        self.lines.push(line);
    }

    /// Adds what `account` may see of the partition after `position`. Returns where it stopped, if
    /// the partition has more.
    fn fill(
        &mut self,
        state: &impl StateRead,
        partition: PartitionId,
        account: AccountId,
        mut position: Option<Position>,
    ) -> Result<Option<Position>, ReadError> {
        loop {
            let mut ids = Vec::new();
            read::memberships(state, partition, account, &mut |id| {
                if position.is_none_or(|position| id >= position.conversation) {
                    ids.push(id);
                }
                ids.len() < CONVERSATIONS
            })?;
            for id in &ids {
                let after = position.filter(|position| position.conversation == *id).map(|position| position.seq);
                if let Some(end) = self.conversation(state, partition, account, *id, after)? {
                    return Ok(Some(end));
                }
            }
            if ids.len() < CONVERSATIONS {
                return Ok(None);
            }
            position = ids.last().map(|last| Position { conversation: *last, seq: Seq(u64::MAX) });
        }
    }

    /// Adds a conversation, or the rest of it after `after`. Returns the end of the page if it is
    /// full.
    fn conversation(
        &mut self,
        state: &impl StateRead,
        partition: PartitionId,
        account: AccountId,
        id: ConversationId,
        after: Option<Seq>,
    ) -> Result<Option<Position>, ReadError> {
        let Some(row) = read::conversation(state, partition, id)? else { return Ok(None) };
        if self.backend.is_some() && row.backend() != self.backend {
            return Ok(None);
        }
        let Some(member) = read::member(state, partition, id, account)? else { return Ok(None) };
        let mut member = row.effective(member);
        // The user's own messages are still personal data.
        let has_only_own = self.backend.is_some() && member.is_withdrawn();
        if has_only_own {
            member.hidden.clear();
        }
        let mut last = after.unwrap_or_default();
        if after.is_none() {
            if let Some(end) = self.full_at() {
                return Ok(Some(end));
            }
            self.describe(state, (partition, id), account, &View { row: row.clone(), member: member.clone() })?;
        }
        for (first, end) in read::visible(&member, row.head) {
            while last < end {
                for stored in
                    read::events(state, partition, id, first.max(last.next()), end, PAGE.saturating_sub(self.bytes))?
                {
                    last = stored.seq;
                    if read::is_withheld(&member, &stored.body) {
                        continue;
                    }
                    let event = Event::decode_body(stored.body);
                    let event = event.map_err(|_| ReadError::Inconsistent("an event does not decode"))?;
                    if has_only_own && event.author != account {
                        continue;
                    }
                    if let Some(end) = self.full_at() {
                        return Ok(Some(end));
                    }
                    let is_root = event.kind == EventKind::Message && event.extensions.thread().is_none();
                    self.event(id, &event, is_root && read::follows(state, (partition, id), event.seq, account)?);
                }
            }
        }
        Ok(None)
    }

    /// Adds the line of a conversation. Only present members see its members and settings.
    fn describe(
        &mut self,
        state: &impl StateRead,
        (partition, id): (PartitionId, ConversationId),
        account: AccountId,
        view: &View,
    ) -> Result<(), ReadError> {
        let View { row, member } = view;
        let members = read::members(state, partition, id, AccountId(0), if member.is_member() { MEMBERS } else { 0 })?;
        let settings = member.is_member().then(|| row.settings_for(member));
        self.add(ExportLine::Conversation {
            conversation: id.to_string(),
            kind: row.kind.to_string(),
            title: row.title_for(member),
            role: member.role.to_string(),
            read: member.read.0,
            members: members.into_iter().map(|(account, row)| ExportedMember::new(account, Some(row.role))).collect(),
            member_count: if member.is_member() { row.member_count } else { 0 },
            standing: view.standing(account).map(|it| it.standing.to_string()).unwrap_or_default(),
            settings: fields::settings(settings.unwrap_or_default().fields.into_vec()),
            preferences: fields::preferences(member.preferences.iter().map(Field::from)),
        });
        if row.is_blocked_by(account) {
            self.add(ExportLine::Block { account: row.peer_of(account).0, handle: String::new(), user: String::new() });
        }
        self.end = Some(Position { conversation: id, seq: Seq(0) });
        Ok(())
    }

    fn event(&mut self, id: ConversationId, event: &Event, followed: bool) {
        let text = readable::text(event);
        let files = readable::files(event);
        let (members, settings) = fields::changes(event).unwrap_or_default();
        let members = members.iter().take(CHANGED_MEMBERS).map(|one| ExportedMember::new(one.account, Some(one.role)));
        let body = text.is_none() && !event.body.is_empty() && !readable::is_sealed(event);
        let data = event.extensions.data();
        let line = ExportLine::Event {
            conversation: id.to_string(),
            seq: event.seq.0,
            kind: event.kind.to_string(),
            time_ms: event.time_ms,
            author: event.author.0,
            from: String::new(),
            user: String::new(),
            refers_to: event.refers_to.0,
            encrypted: content::is_ciphertext(event),
            text,
            body: body.then(|| URL_SAFE_NO_PAD.encode(&event.body)),
            files,
            data: data.as_ref().and_then(|data| serde_json::from_str(&data.json).ok()),
            data_type: data.map(|data| data.data_type),
            message_id: event.message_id.to_string(),
            thread: event.extensions.thread().unwrap_or_default().0,
            followed,
            expires_ms: event.expires_ms().unwrap_or_default(),
            erased: event.content_type == ContentType::Erased,
            mentions: event.mentions.iter().map(|one| ExportedMember::new(one.account, None)).collect(),
            replaced: event.extensions.has(PostExtension::Replaced),
            everyone: event.extensions.has(PostExtension::Everyone),
            forwarded: event.extensions.is_forwarded(),
            formatted: event.extensions.is_formatted() && !readable::is_sealed(event),
            automatic: event.extensions.has(PostExtension::Automatic),
            members: members.collect(),
            settings: fields::settings(settings),
        };
        self.add(line);
        self.end = Some(Position { conversation: id, seq: event.seq });
    }
}

/// Returns everything that the server has about the account, in pages.
///
/// Each line of the response is a JSON object with a `type`. If the last one is `next`, repeat the
/// request with its `after`.
#[utoipa::path(get, path = "/v1/export", tag = "accounts", security(("bearer" = [])),
    params(("after" = Option<String>, Query, description = "The place from the last line of the previous page")),
    responses((status = 200, body = ExportLine, content_type = "application/x-ndjson"), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn export(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    Parameters(query): Parameters<ExportQuery>,
) -> Result<Response, ApiError> {
    api.0.hub.limits().call(actor.account, EXPORT_CALLS, api.node().now_ms())?;
    page(&api, actor, None, query).await
}

/// Returns a page of an account's export. A backend gets only its own conversations.
pub async fn page(
    api: &Api,
    actor: Actor,
    backend: Option<AccountId>,
    query: ExportQuery,
) -> Result<Response, ApiError> {
    let mut position = query.position()?;
    let node = api.node_for(actor.account);
    let first = position.map_or(PartitionId(1), |position| node.partition_of(position.conversation));
    let partitions = (first.0..=node.partitions()).map(PartitionId);
    // This node may lack the newest conversations. All at once, because each takes round trips.
    try_join_all(partitions.clone().map(|partition| node.catch_up(partition))).await?;
    let mut page = if position.is_none() { about(api, actor).await? } else { Page::default() };
    page.backend = backend;
    for partition in partitions {
        let from = position.take();
        let read = node.read(move |state| page.fill(state, partition, actor.account, from).map(|next| (page, next)));
        let next;
        (page, next) = read.await??;
        if let Some(position) = next {
            page.lines.push(ExportLine::Next { after: position.text() });
            break;
        }
    }
    response(&with_names(api, Some(actor.account), page.lines).await?)
}

fn response(lines: &[ExportLine]) -> Result<Response, ApiError> {
    let lines = lines.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>();
    let text = lines.map_err(|error| ApiError::internal(&error))?.join("\n") + "\n";
    Ok(([(header::CONTENT_TYPE, "application/x-ndjson")], text).into_response())
}

/// Returns the account, its status, its devices and its privacy settings.
async fn about(api: &Api, actor: Actor) -> Result<Page, ApiError> {
    let found = read_directory(api, move |directory| {
        let Some(account) = directory.account(actor.account)? else { return Ok(None) };
        let avatar = directory.avatar(actor.account)?;
        let keys = (directory.identity_key(actor.account)?, directory.leaves_of(actor.account)?);
        let more = (directory.usage(actor.account)?, directory.push_targets_of(actor.account)?);
        Ok(Some((account, avatar, keys, more, directory.status(actor.account)?, directory.devices_of(actor.account)?)))
    });
    let (account, avatar, (identity, leaves), (usage, targets), status, devices) =
        found.await?.ok_or_else(|| ApiError::new(ErrorCode::NotFound, "the account does not exist any more"))?;
    let partition = api.node().partition_of(privacy_home(actor.account));
    let now_ms = api.node().now_ms();
    let node = api.node_for(actor.account);
    let own = node.read(move |state| {
        Ok::<_, ReadError>((
            read::privacy(state, partition, actor.account)?,
            vault(state, partition, actor, None, now_ms)?,
        ))
    });
    let (privacy, saved) = own.await?.map_err(|error| ApiError::internal(&error))?;
    let push = |target: &PushTargetRow| {
        let service = PushService(target.service.into()).to_string();
        json!({ "service": service, "preview": target.options.preview, "quiet": target.options.quiet })
    };
    let mut lines = vec![ExportLine::Account {
        bot: account.is_bot(),
        history_saved_ms: saved.map_or(0, |vault| vault.written_ms),
        usage: usage.map(|row| json!({ "day": row.day, "bytes": row.posted, "quota": row.quota })).into(),
        account: account.id.0,
        handle: account.handle,
        user: String::new(),
        name: account.name,
        created_ms: account.created_ms,
        avatar: avatar.map(|file| format!("/v1/avatars/{}/{}", account.id.0, AvatarId::of(file.sha256))),
        identity_key: identity.map(|row| URL_SAFE_NO_PAD.encode(row.key)),
    }];
    lines.extend(status.map(|row| ExportLine::Status { text: row.text, until_ms: row.until_ms }));
    let device = |device: rove_core::directory::DeviceRow| ExportLine::Device {
        device: device.id.0,
        name: device.name,
        created_ms: device.created_ms,
        leaf_key: leaves.iter().find(|leaf| leaf.device == device.id).map(|leaf| URL_SAFE_NO_PAD.encode(leaf.key)),
        push: targets.iter().find(|target| target.device == device.id).map(push).into(),
    };
    lines.extend(devices.into_iter().map(device));
    lines.push(ExportLine::Privacy { presence: privacy.presence.to_string(), activity: privacy.activity });
    let mut page = Page::default();
    for line in lines {
        page.add(line);
    }
    Ok(page)
}

/// Adds the handles of members and authors, as `own` may see them. `None` stands for an operator.
async fn with_names(
    api: &Api,
    own: Option<AccountId>,
    mut lines: Vec<ExportLine>,
) -> Result<Vec<ExportLine>, ApiError> {
    let accounts: BTreeSet<_> = lines.iter_mut().flat_map(names).map(|(account, _)| AccountId(account)).collect();
    // A post can mention any number.
    let accounts = if let Some(own) = own { super::policy::findable(api, own, accounts).await? } else { accounts };
    let found = read_directory(api, move |directory| {
        let backend = own.map(|own| directory.app_user_of(own)).transpose()?.flatten().map(|user| user.backend);
        let name = |account: AccountId| {
            let handle = directory.account(account)?.map(|row| row.handle);
            let user = directory.app_user_of(account)?.filter(|user| own.is_none() || Some(user.backend) == backend);
            Ok((account.0, [handle, user.map(|user| user.id)].map(Option::unwrap_or_default)))
        };
        accounts.into_iter().map(name).collect::<Result<BTreeMap<_, _>, DirectoryError>>()
    });
    let found = found.await?;
    for (account, [handle, user]) in lines.iter_mut().flat_map(names) {
        [*handle, *user] = found.get(&account).cloned().unwrap_or_default();
    }
    Ok(lines)
}
