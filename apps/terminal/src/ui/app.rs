//! Runs the chat: connects the screen with the terminal and the client.

mod actions;
mod blocking;
mod copies;
mod drafts;
mod encryption;
mod files;
mod groups;
mod jumps;
mod list;
mod lost;
mod mentions;
mod reading;
mod search;
mod shown;
mod streamed;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crossterm::event::{Event, EventStream};
use futures::StreamExt as _;
use jiff::tz::TimeZone;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ErrorCode, Role};
use rove_client::{AccountInfo, Change, Client, ConnectionState, ConversationSummary, Feed, PresenceMap};
#[cfg(unix)]
use tokio::signal::unix::{SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{ctrl_break, ctrl_close};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::picture::Palette;
use super::screen::{self, Screen};
use super::state::{Action, Connection, Glyphs, MoreItems, Page, State};
use super::view::{self, Names};
use super::{layout, render};
use crate::consent::Decision;
use crate::{explain, users};

/// Timeline items per page: several screens of the tallest terminal.
const PAGE: usize = 200;
/// A typing notice expires after 6 s and is renewed before that.
const TYPING_RENEW: Duration = Duration::from_secs(3);
/// After this time without a key, the user no longer counts as typing.
const TYPING_IDLE: Duration = Duration::from_secs(5);
/// The interval that updates the seconds of "reconnecting in N s".
const TICK: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub enum UiError {
    #[error("the terminal failed: {0}")]
    Terminal(#[from] io::Error),
    #[error("{}", explain::error(.0))]
    Client(#[from] rove_client::Error),
}

/// How the chat looks.
#[derive(Debug, Clone)]
pub struct Look {
    pub glyphs: Glyphs,
    pub colour: bool,
    /// `None` if the terminal has too few colours for pictures.
    palette: Option<Palette>,
    pub zone: TimeZone,
}

impl Look {
    /// Reads `LC_ALL`, `LC_CTYPE`, `LANG`, `TERM`, `COLORTERM`, `NO_COLOR` and `TZ`.
    pub fn from_environment() -> Self {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let locale =
            variable("LC_ALL").or_else(|| variable("LC_CTYPE")).or_else(|| variable("LANG")).unwrap_or_default();
        let utf_8 = locale.to_ascii_lowercase().replace('-', "").contains("utf8");
        // The font of the Linux console has 256 characters, and ✓ is not among them.
        let poor = matches!(variable("TERM").as_deref(), None | Some("linux" | "dumb" | "vt100"));
        Self {
            glyphs: if utf_8 && !poor { Glyphs::Unicode } else { Glyphs::Plain },
            colour: variable("NO_COLOR").is_none(),
            palette: Palette::of(&variable("COLORTERM").unwrap_or_default(), &variable("TERM").unwrap_or_default()),
            zone: TimeZone::system(),
        }
    }

    /// Returns the colours for pictures, or `None` if no pictures are drawn.
    pub fn palette(&self) -> Option<Palette> {
        if self.colour && self.glyphs == Glyphs::Unicode { self.palette } else { None }
    }
}

/// Runs the chat until the user quits. It starts with the conversation `first`, or with the list.
/// The chat keeps its own files in the directory `profile`.
pub async fn run(client: Client, first: Option<ConversationId>, look: Look, profile: &Path) -> Result<(), UiError> {
    let mut app = App::new(client, look, profile)?;
    let (columns, rows) = crossterm::terminal::size()?;
    app.state.resize(columns, rows);
    app.refresh_rows();
    if let Some(first) = first {
        app.open(first).await?;
    }
    let mut screen = Screen::take()?;
    let ended = app.run(&mut screen).await;
    // A closed window ends the chat with an error, which must not lose the last words.
    app.stop_typing();
    ended.and(app.save_drafts().await.map(drop))
}

/// The result of a background task.
enum Done {
    Named(Vec<(AccountId, Result<String, rove_client::Error>)>),
    /// With the [`App::visit`] in which the task began.
    Made(u64, Result<ConversationId, rove_client::Error>),
    Decided(Result<String, rove_client::Error>),
    Older(ConversationId, Result<bool, rove_client::Error>),
    Newer(ConversationId, Result<bool, rove_client::Error>),
    Members(Result<Vec<(AccountInfo, Role)>, rove_client::Error>),
    Handles(ConversationId, Result<Vec<(AccountInfo, Role)>, rove_client::Error>),
    People(ConversationId, Result<rove_client::FoundPeople, rove_client::Error>),
    /// The handles of mentioned accounts that are not members.
    Outsiders(ConversationId, Vec<String>),
    /// A post without an item in the timeline has failed.
    NotPosted(String),
    LinkCreated(ConversationId),
    /// With the [`App::visit`] in which the task began.
    Loaded(u64, Result<jumps::Loaded, rove_client::Error>),
    Following(u64, bool),
    Offered(Result<groups::Offer, rove_client::Error>),
    /// The visit, the last seen seq, and whether it is read now. `None` after an error.
    Seen(u64, Seq, Option<bool>),
    Searched(Box<search::Step>),
    File(files::FileDone),
    Nothing,
}

struct App {
    client: Client,
    state: State,
    names: Names,
    connection: watch::Receiver<ConnectionState>,
    conversations: Feed<ConversationSummary>,
    /// All conversations, also requests and the archive.
    list: Vec<ConversationSummary>,
    /// The words of the finder when the rows were made.
    found_for: Option<String>,
    /// The date at the last tick.
    today: String,
    presence: watch::Receiver<Arc<PresenceMap>>,
    watched: BTreeSet<AccountId>,
    open: Option<shown::Open>,
    /// Counts the moves to another conversation, thread or part of a timeline.
    visit: u64,
    jobs: JoinSet<Done>,
    transfers: files::Transfers,
    search: search::Search,
    copies: copies::Copies,
    reading: reading::Reading,
    /// Whether the last action was an attempt to quit that the user has to repeat.
    is_quitting: bool,
    typing: Option<(Instant, Instant)>,
}

impl App {
    fn new(client: Client, look: Look, profile: &Path) -> Result<Self, UiError> {
        let mut names = Names::default();
        names.learn(client.account(), users::own_name(&client));
        let palette = look.palette();
        let mut state = State::new(users::own_name(&client), client.account(), look.zone);
        let transfers = files::Transfers::new(profile);
        state.files.previews_pages = transfers.previews_pages();
        state.palette = palette;
        state.glyphs = look.glyphs;
        state.colour = look.colour;
        state.now_ms = now_ms();
        let mut connection = client.state();
        state.set_connection(view::connection(&connection.borrow_and_update(), client.outage(), state.now_ms));
        Ok(Self {
            state,
            names,
            connection,
            conversations: client.find_conversations(crate::search::among_all("")),
            list: Vec::new(),
            found_for: None,
            today: String::new(),
            presence: client.presence()?,
            watched: BTreeSet::new(),
            open: None,
            visit: 0,
            jobs: JoinSet::new(),
            transfers,
            search: search::Search::default(),
            copies: copies::Copies::default(),
            reading: reading::Reading::default(),
            is_quitting: false,
            typing: None,
            client,
        })
    }

    async fn run(&mut self, screen: &mut Screen) -> Result<(), UiError> {
        let mut keys = EventStream::new();
        #[cfg(unix)]
        let mut terminate = signal(SignalKind::terminate())?;
        #[cfg(unix)]
        let mut hang_up = signal(SignalKind::hangup())?;
        #[cfg(windows)]
        let mut terminate = ctrl_break()?;
        #[cfg(windows)]
        let mut hang_up = ctrl_close()?;
        let mut tick = tokio::time::interval(TICK);
        let size = screen.terminal().size()?;
        self.state.resize(size.width, size.height);
        loop {
            self.follow_finder();
            self.ask_for_names();
            self.load_previews();
            self.watch_copies()?;
            screen.terminal().draw(|frame| render::render(&self.state, frame))?;
            self.begin_glance();
            let go_on = tokio::select! {
                event = keys.next() => match event {
                    Some(event) => self.event(event?).await?,
                    None => false,
                },
                changed = self.connection.changed() => {
                    changed.map_err(|_| self.closed())?;
                    self.connection_changed();
                    true
                }
                changes = self.conversations.next() => {
                    for change in changes.map_err(|_| self.closed())? {
                        change.map(|summary| users::summary_by_ids(&self.client, summary)).apply(&mut self.list);
                    }
                    self.refresh_rows();
                    true
                }
                () = self.reading.glanced() => {
                    self.end_glance();
                    true
                }
                changed = self.presence.changed() => {
                    changed.map_err(|_| self.closed())?;
                    self.refresh_rows();
                    true
                }
                changed = shown::changed(&mut self.open) => {
                    changed.map_err(|_| self.closed())?;
                    self.refresh_details();
                    self.refresh_pane();
                    true
                }
                messages = self.copies.changed() => {
                    self.reloaded(messages.map_err(|_| self.closed())?);
                    true
                }
                Some(done) = self.jobs.join_next(), if !self.jobs.is_empty() => {
                    if let Ok(done) = done {
                        self.done(done).await?;
                    }
                    true
                }
                _ = tick.tick() => {
                    self.tick();
                    self.tick_files();
                    self.refresh_details();
                    self.follow_lost();
                    self.resume_refused_edit().await?;
                    self.save_drafts().await?;
                    true
                }
                _ = terminate.recv() => false,
                _ = hang_up.recv() => false,
            };
            if !go_on {
                return Ok(());
            }
        }
    }

    fn connection_changed(&mut self) {
        self.state.now_ms = now_ms();
        let state = self.connection.borrow_and_update().clone();
        self.state.set_connection(view::connection(&state, self.client.outage(), self.state.now_ms));
    }

    /// The error after the client has ended. The last connection state contains the reason.
    fn closed(&self) -> UiError {
        let code = match &*self.connection.borrow() {
            ConnectionState::Closed { code } => *code,
            _ => ErrorCode::None,
        };
        rove_client::Error::Closed(code).into()
    }

    async fn event(&mut self, event: Event) -> Result<bool, UiError> {
        self.state.now_ms = now_ms();
        let action = match event {
            Event::Key(key) if !key.is_release() => {
                self.see_screen();
                self.state.key(key)
            }
            Event::Paste(text) => self.state.paste(&text),
            Event::Resize(columns, rows) => {
                self.state.resize(columns, rows);
                None
            }
            Event::FocusGained | Event::FocusLost => {
                self.state.has_focus = event == Event::FocusGained;
                None
            }
            Event::Key(_) | Event::Mouse(_) => None,
        };
        let go_on = match action {
            Some(action) => self.act(action).await?,
            None => true,
        };
        self.load_handles();
        Ok(go_on)
    }

    async fn act(&mut self, action: Action) -> Result<bool, UiError> {
        let was_quitting = std::mem::replace(&mut self.is_quitting, action == Action::Quit);
        match action {
            Action::Quit if !was_quitting && !self.may_leave().await? => {}
            Action::Quit if self.transfers.preparing == 0 || was_quitting => return Ok(false),
            Action::Quit => {
                self.state.notice = Some("files are being encrypted: ^C again quits without sending them".to_owned());
            }
            Action::File(action) => self.act_on_files(action),
            Action::Open(id) => self.open(id).await?,
            Action::OpenHandle(handle) => self.open_handle(handle).await?,
            Action::NewGroup(title, handles) => self.offer_group(&title, &handles),
            Action::OpenNotes => self.make(|client| async move { client.notes().await }),
            Action::Join(link) => self.preview_link(link),
            Action::Encryption(action) => self.act_on_encryption(action),
            Action::Group(action) => self.act_on_group(action),
            Action::Send { text, reply_to, formatted } => self.send(&text, reply_to, formatted).await?,
            Action::Thread(root) => self.open_thread(root, None),
            Action::LeaveThread => {
                self.leave_thread();
                self.refresh_pane();
            }
            Action::Follow(follow) => self.follow(follow),
            Action::StopStreamed => self.stop_streamed().await?,
            Action::ReadAll => self.read_all(),
            Action::FirstUnread => self.show_first_unread(),
            Action::Mention(id, mention) => self.go_to_mention(id, mention).await?,
            Action::Search(typed) => self.start_search(*typed),
            Action::SearchMore => self.more_results(),
            Action::SearchServer => self.search_server(),
            Action::Disclose(id, action) => self.disclose(id, *action).await?,
            Action::Lost(action) => self.act_on_lost(action).await?,
            Action::ShowFound(id, seq) => self.show_found(id, seq).await?,
            Action::Jump(seq) => self.jump(seq),
            Action::JumpToTime(time_ms) => self.jump_to_time(time_ms),
            Action::Newest => self.show_newest().await?,
            Action::ShowPins => self.show_pins(),
            Action::Set(change) => self.set(change),
            Action::Link(link) => self.create_link(link),
            Action::Copy(text) => {
                screen::copy(&text)?;
                self.state.notice = Some("copied, if your terminal lets programs use the clipboard".to_owned());
            }
            Action::Toggle(id, flag) => self.toggle(id, flag).await?,
            Action::ShowArchive(archive) => self.show_archive(archive),
            Action::Message(seq, action) => {
                let result = self.act_on_message(seq, action, None).await;
                self.acted(result)?;
            }
            Action::Edit(item, text) => {
                let result = self.edit(item, &text).await;
                self.acted(result)?;
                self.save_drafts().await?;
            }
            Action::ShowMembers => {
                self.request(|open| async move { Done::Members(crate::group::members_and_invited(&open).await) });
            }
            Action::Members(action) => {
                self.request(|open| async move { Done::Decided(action.carry_out(open.client(), open.id()).await) });
            }
            Action::Older => self.fetch_older(),
            Action::Newer => self.load_newer(),
            Action::Typing(true) => self.start_typing(),
            Action::Typing(false) => self.stop_typing(),
            Action::Retry(local) => {
                if let Some(open) = &self.open
                    && let Err(error) = open.conversation.retry(local).await
                {
                    self.state.notice = Some(explain::error(&error));
                }
            }
            Action::Mute(mute) => self.mute(mute).await?,
            Action::About(about) => {
                let client = self.client.clone();
                self.jobs.spawn(async move { Done::Decided(about.set(&client, now_ms()).await) });
            }
            Action::Decide(Decision::Block(handle)) => self.ask_to_block(handle),
            Action::Decide(decision) => self.carry_out_decision(decision, None),
            Action::Cancel(local) => self.cancel(local).await?,
        }
        Ok(true)
    }

    async fn done(&mut self, done: Done) -> Result<(), UiError> {
        match done {
            Done::Named(names) => self.names_loaded(names),
            Done::Decided(result) => {
                self.state.notice = Some(result.unwrap_or_else(|error| explain::error(&error)));
                self.refresh_rows();
            }
            // The user writes in another place by now.
            Done::Made(visit, Ok(_)) if visit != self.visit => {
                self.state.notice = Some("the chat is in your list now".to_owned());
            }
            Done::Made(_, Ok(id)) => {
                self.state.notice = None;
                self.open(id).await?;
            }
            Done::Members(Ok(members)) => self.show_members(&members),
            Done::Handles(id, result) => self.handles_loaded(id, result.unwrap_or_default()),
            Done::People(id, found) => self.people_found(id, found),
            Done::Outsiders(id, handles) if self.is_open(id) => self.state.offer_to_add(&handles),
            Done::NotPosted(notice) => self.state.notice = Some(notice),
            Done::LinkCreated(id) if self.is_open(id) => {
                self.refresh_details();
                self.state.show_page(Page::Link);
            }
            Done::Loaded(visit, result) if visit == self.visit => self.loaded(result),
            Done::Following(visit, following) if visit == self.visit => self.set_following(following),
            Done::Offered(offer) => self.offer(offer).await?,
            Done::Searched(step) => self.searched(*step),
            Done::File(done) => self.file_done(done).await?,
            Done::Seen(visit, last, is_read) if visit == self.visit => self.seen(last, is_read),
            Done::Made(_, Err(error)) | Done::Members(Err(error)) => self.state.notice = Some(explain::error(&error)),
            Done::Older(id, result) => {
                if let Some(pane) = self.state.pane.as_mut().filter(|pane| pane.id == id) {
                    pane.older = MoreItems::More;
                    if let Err(error) = result {
                        self.state.notice =
                            Some(format!("older messages could not be loaded: {}", explain::error(&error)));
                    }
                }
            }
            Done::Newer(id, result) => {
                if let Some(pane) = self.state.pane.as_mut().filter(|pane| pane.id == id) {
                    // `refresh_pane` checks whether these are the newest messages.
                    pane.newer = MoreItems::More;
                    match result {
                        Ok(_) => self.refresh_pane(),
                        // The next key starts another attempt.
                        Err(error) => {
                            self.state.notice =
                                Some(format!("newer messages could not be loaded: {}", explain::error(&error)));
                        }
                    }
                }
            }
            Done::Outsiders(..)
            | Done::LinkCreated(_)
            | Done::Loaded(..)
            | Done::Following(..)
            | Done::Seen(..)
            | Done::Nothing => {}
        }
        Ok(())
    }

    /// Loads unknown names. With a connection, one task asks for one after the other: the client
    /// loads the authors of a timeline together, and a request for each would reach a rate limit.
    fn ask_for_names(&mut self) {
        let accounts = self.names.to_request();
        let is_connected = matches!(self.state.connection, Connection::Connected { .. });
        for some in accounts.chunks(if is_connected { PAGE } else { 1 }).map(<[_]>::to_vec) {
            let client = self.client.clone();
            self.jobs.spawn(async move {
                let mut names = Vec::new();
                for account in some {
                    names.push((account, shown::clear_name(&client, account).await));
                }
                Done::Named(names)
            });
        }
    }

    fn names_loaded(&mut self, names: Vec<(AccountId, Result<String, rove_client::Error>)>) {
        let has_news = names.iter().any(|(_, name)| name.is_ok());
        for (account, name) in names {
            match name {
                Ok(name) => {
                    self.names.learn(account, name);
                    // The client has just named this account, so it answers at once.
                    if let Some(Ok(info)) = futures::FutureExt::now_or_never(self.client.account_info(account)) {
                        self.names.learn_handle(&users::by_id(&self.client, info));
                    }
                }
                // The server does not name this account, so another request is useless.
                Err(rove_client::Error::NotFound(_)) => self.names.learn(account, format!("#{account}")),
                Err(_) => self.names.forget(account),
            }
        }
        if has_news {
            self.refresh_rows();
            self.refresh_pane();
        }
    }

    fn start_typing(&mut self) {
        let Some(open) = &self.open else { return };
        let now = Instant::now();
        let sent_at = match self.typing {
            Some((sent_at, _)) if now.duration_since(sent_at) < TYPING_RENEW => sent_at,
            _ => {
                open.conversation.set_typing(true);
                now
            }
        };
        self.typing = Some((sent_at, now));
    }

    fn stop_typing(&mut self) {
        if self.typing.take().is_some()
            && let Some(open) = &self.open
        {
            open.conversation.set_typing(false);
        }
    }

    fn tick(&mut self) {
        self.state.now_ms = now_ms();
        self.reading.tick();
        self.end_mutes();
        // A full feed stops following without a change of its items.
        if let (Some(open), Some(pane)) = (&self.open, &self.state.pane)
            && pane.newer == MoreItems::Nothing
            && !open.shown.is_newest()
        {
            self.refresh_pane();
        }
        let today = layout::day(self.state.now_ms, &self.state.zone);
        if std::mem::replace(&mut self.today, today) != self.today {
            // These pages show the times of today without a date.
            self.refresh_listed();
            self.refresh_results();
            self.refresh_lost_list();
        }
        if self.typing.is_some_and(|(_, key)| key.elapsed() > TYPING_IDLE) {
            self.stop_typing();
        }
        self.state.upload_outage = self.client.upload_outage();
        if let Connection::Connected { rtt_ms, .. } = &mut self.state.connection {
            let rtt = self.client.stats().rtt;
            if !rtt.is_zero() {
                *rtt_ms = u64::try_from(rtt.as_millis()).unwrap_or(u64::MAX);
            }
        }
    }
}

fn apply<T>(changes: Vec<Change<T>>, list: &mut Vec<T>) {
    for change in changes {
        change.apply(list);
    }
}

/// Returns the time of the system clock, in milliseconds of the Unix epoch.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
