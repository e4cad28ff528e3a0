//! Reports of accounts, as operators read and close them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use axum::extract::{self, Path, Query};
use axum::response::Response;
use axum::{Json, Router};
use bytes::Bytes;
use http::StatusCode;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{ReportRow, read};
use rove_protocol::ids::{AccountId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ErrorCode, EventKind};
use rove_server_services::readable::{self, DescribedFile};
use serde::{Deserialize, Serialize};

use super::accounts::time;
use super::log;
use super::pages::{invalid, page_size, read_state, unavailable};
use super::server::failure;
use crate::http::Api;
use crate::routing::{get, post};

/// A report in the answer to `GET /v1/reports`. Times are in milliseconds of the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Identifies the report, to close it.
    pub report: u64,
    pub time_ms: u64,
    /// The handle of the account that is reported.
    pub account: String,
    pub reporter: String,
    pub conversation: String,
    pub reason: String,
    pub comment: String,
    /// Copies of the reported messages. They may have been deleted since.
    pub messages: Vec<Message>,
    pub closed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The number of the message in its conversation.
    #[serde(default)]
    pub seq: Option<u64>,
    pub from: String,
    pub time_ms: u64,
    /// The text or the caption. Empty if the message has neither.
    pub text: String,
    /// The voters keep these files while the report is open.
    pub files: Vec<DescribedFile>,
    /// More that the recipients can read, such as the previews of web pages.
    #[serde(default)]
    pub other_texts: Vec<String>,
    /// This is the new text of an earlier message.
    #[serde(default)]
    pub edit: bool,
    /// The message is end-to-end encrypted. Without `unproven`, the report has no text of it.
    #[serde(default)]
    pub encrypted: bool,
    /// The text and the descriptions of the files are the reporter's copy. The server knows only
    /// that the author has sent a message at this time.
    #[serde(default)]
    pub unproven: bool,
}

/// The body of `POST /v1/reports/{report}/remove-message`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveMessage {
    /// Needed if the report has several messages.
    pub seq: Option<u64>,
}

/// The answer to `GET /v1/reports`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reports {
    /// The oldest first.
    pub reports: Vec<Report>,
    /// The value of `after` for the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// The parameters of `GET /v1/reports`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ListQuery {
    /// Also list closed reports.
    pub closed: bool,
    /// Only reports with a higher number.
    pub after: u64,
    pub limit: Option<usize>,
}

impl fmt::Display for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.reports.is_empty() {
            return f.write_str("there are no open reports");
        }
        for (index, report) in self.reports.iter().enumerate() {
            let Report { report: number, time_ms, account, reporter, reason, comment, messages, closed, .. } = report;
            let gap = if index > 0 { "\n\n" } else { "" };
            let state = if *closed { ", closed" } else { "" };
            write!(f, "{gap}{number}  {}  {reporter} reports {account}: {reason}{state}", time(*time_ms))?;
            if !comment.is_empty() {
                write!(f, "\n  {comment:?}")?;
            }
            for message in messages {
                // The mark precedes the text, so a long text cannot push it out of sight.
                let mark = match message {
                    Message { unproven: true, .. } => " (unproven: the reporter's copy of an encrypted message)",
                    Message { encrypted: true, .. } => " (encrypted, and the reporter has sent no copy)",
                    _ => "",
                };
                let edit = if message.edit { " (an edit)" } else { "" };
                write!(f, "\n  {}  {}{edit}{mark}: {:?}", time(message.time_ms), message.from, message.text)?;
                if messages.len() > 1 {
                    message.seq.iter().try_for_each(|seq| write!(f, "  (seq {seq})"))?;
                }
                message.other_texts.iter().try_for_each(|text| write!(f, "\n    also {text:?}"))?;
                for DescribedFile { name, size, sha256, .. } in &message.files {
                    write!(f, "\n    file {sha256}  {size} bytes  {name:?}")?;
                }
            }
        }
        Ok(())
    }
}

pub(super) fn router(api: Api) -> Router {
    Router::new()
        .route("/v1/reports", get(list))
        .route("/v1/reports/{report}/close", post(close))
        .route("/v1/reports/{report}/remove-message", post(remove_message))
        .route("/v1/reports/{report}/files/{sha256}/{index}", get(segment))
        .with_state(api)
}

async fn list(
    extract::State(api): extract::State<Api>,
    Query(ListQuery { closed, after, limit }): Query<ListQuery>,
) -> Result<Json<Reports>, Response> {
    let limit = page_size(limit).map_err(|error| invalid(&error))?;
    let mut rows = find(&api, MessageId(after), move |row| closed || !row.closed, limit + 1).await?;
    let has_more = rows.len() > limit;
    rows.truncate(limit);
    let next = if has_more { rows.last().map(|(number, _)| number.0) } else { None };
    let events = |row: &ReportRow| -> Vec<Event> {
        row.events.iter().filter_map(|event| Event::decode_body(Bytes::copy_from_slice(event)).ok()).collect()
    };
    let rows: Vec<_> = rows.into_iter().map(|(number, row)| (number, events(&row), row)).collect();
    let mut accounts: Vec<AccountId> = rows
        .iter()
        .flat_map(|(_, events, row)| events.iter().map(|event| event.author).chain([row.account, row.reporter]))
        .collect();
    accounts.sort_unstable();
    accounts.dedup();
    let names = api.node().read_directory(move |directory| directory.accounts(&accounts)).await;
    let names = names.map_err(|error| unavailable(&error))?.map_err(|error| unavailable(&error))?;
    let names: BTreeMap<AccountId, String> =
        names.into_iter().filter(|row| !row.handle.is_empty()).map(|row| (row.id, row.handle)).collect();
    let name = |account: AccountId| names.get(&account).cloned().unwrap_or_else(|| account.to_string());
    let message = |event: &Event| Message {
        seq: message_seq(event),
        from: name(event.author),
        time_ms: event.time_ms,
        // The reporter has seen the body, whatever its type claims.
        text: readable::text(event)
            .or_else(|| (!readable::is_sealed(event)).then(|| String::from_utf8_lossy(&event.body).into_owned()))
            .unwrap_or_default(),
        files: readable::files(event),
        other_texts: readable::other_texts(event),
        edit: event.kind == EventKind::Edit,
        encrypted: readable::is_sealed(event) || ReportRow::is_unproven(event),
        unproven: ReportRow::is_unproven(event),
    };
    let report = |(number, events, row): (MessageId, Vec<Event>, ReportRow)| Report {
        report: number.0,
        time_ms: row.time_ms,
        account: name(row.account),
        reporter: name(row.reporter),
        conversation: row.conversation.to_string(),
        reason: row.reason.name().unwrap_or("Other").to_lowercase(),
        comment: row.comment,
        messages: events.iter().map(message).collect(),
        closed: row.closed,
    };
    Ok(Json(Reports { reports: rows.into_iter().map(report).collect(), next }))
}

async fn close(extract::State(api): extract::State<Api>, Path(number): Path<u64>) -> Result<StatusCode, Response> {
    let report = MessageId(number);
    let partition = api.node().shards().partition_of(report.shard());
    match log::run_in(api.node(), partition, &ConversationCommand::CloseReport { report }).await? {
        ConversationOutcome::Done => Ok(StatusCode::NO_CONTENT),
        ConversationOutcome::Failed(ErrorCode::NotFound) => {
            Err(failure(StatusCode::NOT_FOUND, format!("there is no report with the number {number}")))
        }
        _ => Err(failure(StatusCode::SERVICE_UNAVAILABLE, "the report could not be closed now; try again")),
    }
}

/// Returns one segment of the ciphertext of a file that an open report holds.
async fn segment(
    extract::State(api): extract::State<Api>,
    Path((number, sha256, index)): Path<(u64, String, u32)>,
) -> Result<Vec<u8>, Response> {
    let found = row_of(&api, number).await?.and_then(|row| {
        Some((row.conversation, row.files().into_iter().find(|file| sha256.parse() == Ok(file.sha256))?))
    });
    let (id, file) = found.ok_or_else(|| failure(StatusCode::NOT_FOUND, "no open report has this file"))?;
    super::exports::segment(&api, id, file, index).await
}

async fn row_of(api: &Api, number: u64) -> Result<Option<ReportRow>, Response> {
    let number = MessageId(number);
    let partition = api.node().shards().partition_of(number.shard());
    read_state(api.node(), move |state| read::report(state, partition, number)).await
}

async fn remove_message(
    extract::State(api): extract::State<Api>,
    Path(number): Path<u64>,
    Json(RemoveMessage { seq }): Json<RemoveMessage>,
) -> Result<StatusCode, Response> {
    let row = row_of(&api, number).await?.filter(|row| !row.closed);
    let row =
        row.ok_or_else(|| failure(StatusCode::NOT_FOUND, format!("there is no open report with the number {number}")))?;
    let seqs: BTreeSet<_> = row.decoded_events().filter_map(|event| message_seq(&event)).collect();
    let only = if seqs.len() == 1 { seqs.first().copied() } else { None };
    let seq = seq.or(only).filter(|seq| seqs.contains(seq));
    let Some(seq) = seq.map(Seq) else {
        let all: Vec<_> = seqs.iter().map(ToString::to_string).collect();
        return Err(invalid(&format!("name one of the report's messages by its seq: [{}]", all.join(", "))));
    };
    let command = ConversationCommand::RemoveMessage { conversation: row.conversation, seq };
    match log::run_in(api.node(), api.node().partition_of(row.conversation), &command).await? {
        ConversationOutcome::Done => Ok(StatusCode::NO_CONTENT),
        _ => Err(unavailable(&"the message could not be removed now; try again")),
    }
}

/// Returns the seq of a reported message, or that of the message of a reported edit.
fn message_seq(event: &Event) -> Option<u64> {
    match event.kind {
        EventKind::Message => Some(event.seq.0),
        EventKind::Edit => Some(event.refers_to.0),
        _ => None,
    }
}

/// Returns the first reports of all partitions after a number. Numbers rise with time.
async fn find(
    api: &Api,
    after: MessageId,
    wanted: impl Fn(&ReportRow) -> bool + Send + 'static,
    limit: usize,
) -> Result<Vec<(MessageId, ReportRow)>, Response> {
    let partitions = api.node().partitions();
    read_state(api.node(), move |state| {
        let mut found = Vec::new();
        for partition in (1..=partitions).map(PartitionId) {
            found.extend(read::reports(state, partition, after, &wanted, limit)?);
            found.sort_by_key(|(number, _)| *number);
            found.truncate(limit);
        }
        Ok(found)
    })
    .await
}
