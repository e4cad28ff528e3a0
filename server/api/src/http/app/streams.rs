//! Streamed messages: a backend sends a text in pieces, and then posts it as one message.
//!
//! [`rove_core::streamed`] has the rules. The id of a stream gives the writer of its message, so
//! the log answers a late repeat for ever.

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use rove_core::command::ConversationCommand;
use rove_core::conversation::check::void;
use rove_core::conversation::{ReadError, content, read};
use rove_core::directory::AccountState;
use rove_core::directory::backends::Scope;
use rove_core::streamed::{LIFETIME_MS, OF_BACKEND, Piece, PieceError, StreamedHead, StreamedKey};
use rove_protocol::ids::{AccountId, PostNo, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Right};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::files::Attached;
use super::input::{Object, Segments, check_id};
use super::messages::{MessageSent, append, author, check_targets, post_of, writer_of};
use super::place::{KeyPath, Place};
use super::users::unavailable;
use crate::edge::Exchange;
use crate::http::error::{ApiError, ErrorDetail};
use crate::http::extract::or_default;
use crate::http::messages::NewMessage;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct StreamPath {
    /// Your own id for the message, new for each one: any text of 1 to 128 bytes.
    #[param(min_length = 1, max_length = 128, example = "answer-5")]
    id: String,
}

/// A piece of a streamed message, or its end.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StreamPiece {
    /// The bytes of UTF-8 before this piece. Needed with `text`, and with `done` after a `Gap`.
    offset: Option<u32>,
    /// The next part of the text. An empty one keeps the stream open.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_length = 16384, example = "Your parcel ")]
    text: String,
    /// True posts the whole text as one message.
    #[serde(default, deserialize_with = "or_default")]
    done: bool,
    /// In the first piece: the id of a member in whose name to post. Needs the scope `act`.
    #[serde(rename = "as")]
    #[schema(min_length = 1, max_length = 128)]
    user: Option<String>,
    /// In the first piece: the seq of the message that this one answers.
    reply_to: Option<u64>,
    /// In the first piece: the seq of the first message of a thread, to post in that thread.
    thread: Option<u64>,
    /// In the first piece: true if the text has Markdown such as `**bold**`.
    #[serde(default, deserialize_with = "or_default")]
    format: bool,
    /// With `done`: the ids of users to notify.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_items = 64)]
    mentions: Vec<String>,
    /// With `done`: the app's name for the sort of `data`.
    #[schema(min_length = 1, max_length = 64)]
    data_type: Option<String>,
    /// With `done`: any JSON of at most 4 KiB, such as the sources of an answer.
    #[schema(value_type = Option<Value>)]
    data: Option<Box<RawValue>>,
}

/// The state of a streamed message.
#[derive(Serialize, ToSchema)]
pub(super) struct StreamState {
    /// The bytes of the text so far: the offset of the next piece.
    offset: usize,
    /// True if a member has asked to stop. End the stream then.
    stopped: bool,
    /// The id of that member.
    #[schema(required)]
    stopped_by: Option<String>,
    /// Null until the message is posted.
    #[schema(required)]
    message: Option<MessageSent>,
}

/// The refusal of a piece.
#[derive(Serialize, ToSchema)]
pub(super) struct StreamConflict {
    error: ErrorDetail,
    /// With the code `Gap`, the bytes that the cluster has. Repeat the text from there.
    #[schema(required)]
    offset: Option<usize>,
}

pub(super) enum StreamError {
    Gap(usize),
    Other(ApiError),
}

impl From<ApiError> for StreamError {
    fn from(error: ApiError) -> Self {
        Self::Other(error)
    }
}

impl From<PieceError> for StreamError {
    fn from(error: PieceError) -> Self {
        let limit = |message: String| ApiError::new(ErrorCode::LimitExceeded, message);
        Self::Other(match error {
            PieceError::Gap(offset) => return Self::Gap(offset),
            PieceError::Differs => ApiError::new(
                ErrorCode::PostNoReused,
                "offset: the stream has another text there; count bytes of UTF-8, not characters, and use a new id for \
                 a new message",
            ),
            PieceError::Ended(Seq(0)) => {
                ApiError::new(ErrorCode::PostNoReused, "id: this stream was discarded; use a new id")
            }
            PieceError::Ended(_) => {
                ApiError::new(ErrorCode::PostNoReused, "id: this stream has ended with its message; use a new id")
            }
            PieceError::TooLong => ApiError::new(
                ErrorCode::BodyTooLarge,
                format!("text: a message has at most {} bytes; send `done`, and go on in a new stream", limits::BODY),
            ),
            PieceError::TooOld => limit(format!(
                "id: a stream takes pieces for {} minutes; send `done` with the rest of the text",
                LIFETIME_MS / 60_000
            )),
            PieceError::ConversationFull => {
                limit(format!("id: a conversation has at most {} open streams; end one", limits::STREAMED_MESSAGES))
            }
            PieceError::BackendFull => limit(format!("id: a back end has at most {OF_BACKEND} open streams; end some")),
            PieceError::NodeFull => ApiError::new(ErrorCode::Busy, "the cluster has too many open streams; try again"),
        })
    }
}

impl IntoResponse for StreamError {
    fn into_response(self) -> Response {
        let (error, offset) = match self {
            Self::Gap(offset) => {
                let message =
                    format!("offset: the cluster has {offset} bytes of this stream; repeat the text from there");
                (ApiError::new(ErrorCode::Gap, message), Some(offset))
            }
            Self::Other(error) if error.status() == StatusCode::CONFLICT => (error, None),
            Self::Other(error) => return error.into_response(),
        };
        (StatusCode::CONFLICT, Json(StreamConflict { error: error.detail(), offset })).into_response()
    }
}

/// The end of a stream in the log.
enum Ending {
    Posted(Box<Event>),
    Discarded,
}

/// One stream of a backend, while a request works on it.
struct Stream {
    backend: Backend,
    place: Place,
    key: StreamedKey,
}

impl Stream {
    async fn find(backend: Backend, key: &str, id: &str) -> Result<Self, ApiError> {
        check_id("id", id)?;
        let place = backend.place(key).await?;
        let key = (place.id, writer_of(&backend, backend.account(), "app stream", id.as_bytes()));
        Ok(Self { backend, place, key })
    }

    fn known_head(&self) -> Option<StreamedHead> {
        self.backend.api.hub().read_streamed(|table| table.get(self.key).map(|message| message.head))
    }

    /// Returns how the log has ended the stream: with an event, or with none if it is discarded.
    async fn logged_end(&self) -> Result<Option<Ending>, ApiError> {
        let Place { partition, id, .. } = self.place;
        let writer = self.key.1;
        let read = self.backend.state(move |state| -> Result<_, ReadError> {
            let has_ended = read::last_post_no(state, partition, id, writer)? > PostNo(0);
            let event = read::app::only_post(state, (partition, id), writer)?;
            Ok(event.map(|event| Ending::Posted(Box::new(event))).or(has_ended.then_some(Ending::Discarded)))
        });
        read.await
    }

    /// Returns whether this node is sure to have every acknowledged piece.
    async fn share(&self, exchange: Exchange) -> Result<bool, ApiError> {
        self.backend.api.hub().share_streamed(self.key, exchange).await.ok_or_else(|| {
            ApiError::new(ErrorCode::Unavailable, "too few nodes answer; repeat the request, at any node")
        })
    }

    /// Returns the head that the first piece has set, or that this request sets. Each piece needs
    /// the rights of a post, so a freeze or a removal also stops a stream.
    async fn head(&self, request: &StreamPiece) -> Result<StreamedHead, ApiError> {
        let head = match self.known_head() {
            Some(head) => head,
            None => self.new_head(request).await?,
        };
        if request.user.is_some() && author(&self.backend, request.user.clone()).await? != head.author {
            return Err(ApiError::invalid("as: the stream has another author; give `as` with the first piece"));
        }
        if head.author != self.backend.account() {
            self.backend.needs(Scope::Act)?;
            self.check_author(head.author).await?;
        }
        Ok(head)
    }

    async fn new_head(&self, request: &StreamPiece) -> Result<StreamedHead, ApiError> {
        check_targets(&self.backend, &self.place, request.reply_to, request.thread).await?;
        Ok(StreamedHead {
            backend: self.backend.account(),
            author: author(&self.backend, request.user.clone()).await?,
            time_ms: self.backend.api.node().now_ms(),
            reply_to: Seq(request.reply_to.unwrap_or_default()),
            thread: Seq(request.thread.unwrap_or_default()),
            formatted: request.format,
        })
    }

    async fn check_author(&self, author: AccountId) -> Result<(), ApiError> {
        let Place { partition, id, ref row } = self.place;
        let account = self.backend.directory(move |directory, _| directory.account(author)).await?;
        if account.is_none_or(|account| account.state != AccountState::Active) {
            return Err(unavailable("as: the user is suspended or deleted"));
        }
        let member = self.backend.state(move |state| read::member(state, partition, id, author)).await?;
        if member.is_some_and(|member| member.role.may_post() && row.allows(Right::Post, member.role)) {
            return Ok(());
        }
        Err(ApiError::new(ErrorCode::Forbidden, "as: the user may not post here; give it a role with that right"))
    }

    async fn append(&self, request: &StreamPiece, offset: usize) -> Result<StreamState, StreamError> {
        let hub = self.backend.api.hub();
        let is_known = self.known_head().is_some();
        let has_earlier_pieces =
            hub.read_streamed(|table| table.get(self.key).map_or(0, |known| known.text.len()) >= offset);
        // Another node may have taken the last piece a moment ago.
        if !has_earlier_pieces {
            self.share(Exchange::Collect).await?;
        }
        let head = self.head(request).await?;
        let piece = Piece {
            head,
            members_at: self.place.row.last_notice(),
            last_event: self.place.row.head,
            apply_version: self.backend.api.node().apply_version(),
            offset,
            text: &request.text,
        };
        hub.append_streamed(self.key, piece)?;
        if is_known || offset > 0 {
            // The first piece and the end stand for the stream.
            self.backend.skip_audit();
        }
        self.share(Exchange::Piece(offset)).await?;
        self.state(offset + request.text.len()).await.map_err(StreamError::from)
    }

    async fn state(&self, least_offset: usize) -> Result<StreamState, ApiError> {
        let known =
            self.backend.api.hub().read_streamed(|table| table.get(self.key).map(|it| (it.text.len(), it.stopped_by)));
        let (offset, stopper) = known.unwrap_or((least_offset, None));
        let stopped_by = match stopper {
            Some(account) => self.backend.people_among(vec![account]).await?.user(account),
            None => None,
        };
        Ok(StreamState { offset, stopped: stopper.is_some(), stopped_by, message: None })
    }

    async fn finish(&self, request: StreamPiece, offset: usize) -> Result<StreamState, StreamError> {
        let hub = self.backend.api.hub();
        // The request need not name the length, so this node must know of every piece.
        let has_all_pieces = self.share(Exchange::Collect).await?;
        let text = hub.read_streamed(|table| table.completed(self.key, offset, &request.text))?;
        if text.is_empty() && self.known_head().is_none() {
            return Err(StreamError::Gap(0));
        }
        if request.offset.is_none() && !has_all_pieces {
            return Err(StreamError::Gap(text.len()));
        }
        if text.trim().is_empty() {
            return Err(ApiError::invalid("done: the stream has no text; send some, or discard it with DELETE").into());
        }
        let head = self.head(&request).await?;
        let state = StreamState { offset: text.len(), ..self.state(0).await? };
        let StreamPiece { mentions, data_type, data, format, .. } = request;
        let [reply_to, thread] = [head.reply_to, head.thread].map(|seq| Some(seq.0));
        let message =
            NewMessage { text, reply_to, thread, mentions, format: head.formatted || format, data_type, data };
        let post = post_of(&self.backend, message, &Attached::default()).await?;
        let posted = append(&self.backend, self.place.id, (head.author, self.key.1), &post, None).await?;
        hub.end_streamed(self.key, posted.seq);
        Ok(StreamState { message: Some(posted.into()), ..state })
    }
}

/// Answers a request for a stream that has ended. Only a repeat succeeds, as far as the message
/// still has its text.
fn repeated(ending: &Ending, offset: usize, piece: &str, is_done: bool) -> Result<StreamState, StreamError> {
    let Ending::Posted(event) = ending else { return Err(PieceError::Ended(Seq(0)).into()) };
    let text = content::text(event).filter(|text| !text.is_empty());
    let is_repeat =
        text.as_ref().map_or(is_done, |text| text.get(offset..).is_some_and(|rest| rest.starts_with(piece)));
    if !is_repeat {
        return Err(PieceError::Ended(event.seq).into());
    }
    let offset = text.map_or(offset + piece.len(), |text| text.len());
    Ok(StreamState { offset, stopped: false, stopped_by: None, message: Some(MessageSent::from(&**event)) })
}

/// Adds a piece to a streamed message, or ends it. A retry is safe, at any node.
///
/// Members who have the conversation open see the text grow. Nothing is stored until `done` posts
/// one ordinary message. A stream without a request for 60 seconds disappears.
#[utoipa::path(post, path = "/v1/app/conversations/{key}/streams/{id}", security(("key" = ["post"])),
    params(KeyPath, StreamPath), request_body = StreamPiece,
    responses((status = 200, description = "A majority of the nodes has the piece", body = StreamState),
        (status = 201, description = "The message is posted", body = StreamState),
        (status = 409, description = "Pieces are missing, the text differs, or a limit is reached", body = StreamConflict)))]
pub(super) async fn stream_message(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Segments(StreamPath { id }): Segments<StreamPath>,
    Object(request): Object<StreamPiece>,
) -> Result<(StatusCode, Json<StreamState>), StreamError> {
    if request.offset.is_none() && !request.text.is_empty() {
        return Err(ApiError::invalid("offset: give the bytes before this piece, or 0 for the first").into());
    }
    let is_done = request.done;
    if !is_done && (!request.mentions.is_empty() || request.data.is_some() || request.data_type.is_some()) {
        return Err(ApiError::invalid("done: only the end of a stream has `mentions` and `data`").into());
    }
    let offset = request.offset.unwrap_or_default() as usize;
    let stream = Stream::find(backend, &key, &id).await?;
    let status = if is_done { StatusCode::CREATED } else { StatusCode::OK };
    if (is_done || stream.known_head().is_none())
        && let Some(ending) = stream.logged_end().await?
    {
        return Ok((status, Json(repeated(&ending, offset, &request.text, is_done)?)));
    }
    let piece = request.text.clone();
    let result = if is_done { stream.finish(request, offset).await } else { stream.append(&request, offset).await };
    let state = match result {
        // A concurrent request may have posted the message.
        Err(StreamError::Other(error)) if error.code() == ErrorCode::PostNoReused => {
            stream.backend.place(&key).await?;
            repeated(&stream.logged_end().await?.ok_or(error)?, offset, &piece, is_done)?
        }
        result => result?,
    };
    Ok((status, Json(state)))
}

/// Discards a streamed message, so that members no longer see its text, and it is never posted.
#[utoipa::path(delete, path = "/v1/app/conversations/{key}/streams/{id}", security(("key" = ["post"])),
    params(KeyPath, StreamPath), responses((status = 204, description = "The stream is discarded"),
        (status = 200, description = "The message was posted before, and stays", body = StreamState)))]
pub(super) async fn discard_stream(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Segments(StreamPath { id }): Segments<StreamPath>,
) -> Result<Response, StreamError> {
    let stream = Stream::find(backend, &key, &id).await?;
    let Stream { backend, place, key: (_, writer) } = &stream;
    // A void uses up the post's number, so the log decides a race with `done`.
    let post = void(PostNo(1)).encode_body().into();
    let command = ConversationCommand::Post { conversation: place.id, actor: backend.actor, writer: *writer, post };
    backend.api.node().run(&command).await.map_err(ApiError::from)?;
    backend.place(&key).await?;
    let unknown = || ApiError::new(ErrorCode::Unavailable, "the stream was not discarded; repeat the request");
    if let ending @ Ending::Posted(_) = stream.logged_end().await?.ok_or_else(unknown)? {
        return Ok(Json(repeated(&ending, 0, "", true)?).into_response());
    }
    backend.api.hub().end_streamed(stream.key, Seq(0));
    stream.share(Exchange::End).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
