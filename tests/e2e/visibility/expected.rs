//! Says which part of the model's texts each outlet has.

use std::collections::BTreeMap;

use super::devices::Kind;
use super::model::{Form, Model, PEOPLE, Room, Step, Text, Token, Tokens, Who};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outlet {
    /// The timelines that have been open since the account's first join.
    OpenTimelines,
    /// The bytes of all files of a device.
    Store,
    List,
    LocalSearch,
    /// What a phone shows after a push.
    Notification,
    ServerSearch,
    Pins,
    /// Each message by its seq, as an app loads it for a quote.
    Quotes,
    /// They stay open after their first check.
    Threads,
    FollowedThreads,
    Timelines,
    Export,
    Reports,
    /// All pushes so far.
    Pushes,
    /// All previews that the notification streams have sent so far.
    OpenStream,
    /// The previews with which a notification stream begins.
    NewStream,
    /// All calls of the bot's webhook so far.
    Webhook,
}

pub(super) type Place = (Outlet, Who, Kind);

/// The texts that an outlet must have, and those that it may have.
pub(super) struct Bounds {
    pub(super) must: Tokens,
    pub(super) may: Tokens,
}

/// The model, and the facts about the past that some outlets depend on.
#[derive(Default)]
pub(super) struct Expected {
    pub(super) model: Model,
    /// The texts that an app could show at some time. Nothing recalls a push.
    once_shown: BTreeMap<Who, Tokens>,
    /// The last message of each timeline, unless a notice, a thread or a block came after it.
    latest: BTreeMap<Room, Token>,
    /// The last step that has posted in each conversation. A stream previews only the last event.
    last_posts: BTreeMap<Room, Token>,
    /// The messages that mentioned the bot while it was a member, and the step of its last removal.
    to_bot: Tokens,
    bot_left: Token,
    pins: Tokens,
    reported: BTreeMap<Who, Tokens>,
}

impl Expected {
    pub(super) fn new() -> Self {
        Self { model: Model::new(), ..Self::default() }
    }

    pub(super) fn apply(&mut self, step: Step) {
        let model = &self.model;
        match step {
            _ if model.allows(step) == Some(false) => {}
            Step::Write(_, _, Form::Edit(_) | Form::Reaction(_)) => {}
            Step::Write(_, room, Form::InThread(_))
            | Step::Seat(_, room, _)
            | Step::Leave(_, room)
            | Step::Remove(_, room)
            | Step::OnlyAdminsPost(room, _)
            | Step::Timer(room, _) => _ = self.latest.remove(&room),
            Step::Write(_, room, form) => {
                self.latest.insert(room, model.now);
                self.to_bot.extend((form == Form::ToBot && model.rank(Who::Bot, room).is_some()).then_some(model.now));
            }
            Step::ShareHistory(_) => _ = self.latest.remove(&Room::Group),
            Step::Block(..) | Step::EraseAccount(_) => self.latest.clear(),
            Step::Pin(token) => {
                self.pins.insert(token);
                self.latest.remove(&model.texts[&token].room);
            }
            Step::Report(who, token) => {
                // A block does not keep a plain edit from the operators.
                let has =
                    |text: &Text| model.denies(who, text).is_none() || text.room == Room::Direct && text.gone.is_none();
                let texts = model.select(|text| text.message == token && !text.is_reaction() && has(text));
                self.reported.entry(who).or_default().extend(texts);
            }
            _ => {}
        }
        match step {
            Step::Write(_, room, _) => _ = self.last_posts.insert(room, model.now),
            Step::Delete(_, of) | Step::Unreact(_, of) => _ = self.last_posts.insert(model.texts[&of].room, model.now),
            Step::Remove(Who::Bot, _) => self.bot_left = model.now,
            _ => {}
        }
        self.model.apply(step);
        for who in PEOPLE.into_iter().chain([Who::Bot]) {
            self.once_shown.entry(who).or_default().extend(self.model.select(|text| self.model.shows(who, text)));
        }
    }

    /// Returns the bounds for a device that has loaded the texts in `loaded`.
    pub(super) fn bounds(&self, (outlet, who, kind): Place, loaded: &Tokens) -> Bounds {
        let judge = |text: &Text| {
            let (may, must) = self.judge(outlet, who, text, loaded.contains(&text.token));
            // Linking brings no message with an expiry (ROVE-13.5-1).
            let expires = self.model.texts[&text.message].form == Form::Lasting;
            if kind == Kind::Fresh && text.room.is_encrypted() && expires {
                (may && text.is_reaction(), false)
            } else {
                (may, must)
            }
        };
        Bounds {
            must: self.model.select(|text| judge(text) == (true, true)),
            may: self.model.select(|text| judge(text).0),
        }
    }

    /// Returns whether an outlet may have a text, and whether it must have it in that case.
    fn judge(&self, outlet: Outlet, who: Who, text: &Text, is_loaded: bool) -> (bool, bool) {
        let model = &self.model;
        let has = model.denies(who, text).is_none();
        let shows = model.shows(who, text);
        let is_member = model.rank(who, text.room).is_some();
        let is_version = !text.is_reaction();
        let is_excerpt = is_version && !text.room.is_encrypted();
        let was_excerpt = is_excerpt && self.once_shown[&who].contains(&text.token);
        let is_latest = shows && is_version && self.latest.get(&text.room) == Some(&text.message);
        let is_head = is_latest && self.last_posts[&text.room] == text.token;
        let is_unedited = text.token == text.message;
        let is_found = shows && !model.blocks_peer(who, text.room);
        let is_own = text.author == who;
        match outlet {
            Outlet::Store => (has, is_loaded),
            Outlet::Export => (has, true),
            Outlet::OpenTimelines | Outlet::Timelines => (shows && model.thread(text).is_none(), true),
            Outlet::Quotes => (shows, true),
            Outlet::Pins => (shows && is_member && self.pins.contains(&text.message), true),
            Outlet::Threads => (shows && self.roots(who).contains(&model.thread(text).unwrap_or(text.message)), true),
            Outlet::FollowedThreads => {
                let is_last = |root| model.select(|it| it.form == Form::InThread(root)).last() == Some(&text.message);
                (shows && is_member, is_found && is_own && is_version && model.thread(text).is_some_and(is_last))
            }
            Outlet::LocalSearch => (is_found, is_version && is_loaded),
            Outlet::ServerSearch => (is_found, is_version),
            Outlet::List => (shows, is_latest),
            Outlet::Notification => (shows && is_member && is_version && !is_own, is_latest),
            Outlet::NewStream => (shows && is_excerpt, is_head),
            Outlet::OpenStream => (was_excerpt, is_head),
            Outlet::Pushes => (was_excerpt && !is_own, is_latest && is_unedited),
            Outlet::Webhook => {
                (was_excerpt && self.to_bot.contains(&text.message), shows && is_unedited && text.token > self.bot_left)
            }
            Outlet::Reports => (self.reported.get(&who).is_some_and(|texts| texts.contains(&text.token)), true),
        }
    }

    /// Returns the roots of the threads of which an account has got the root or a reply.
    pub(super) fn roots(&self, who: Who) -> Tokens {
        let texts = &self.model.texts;
        let root = |text: &Text| match text.form {
            Form::InThread(root) if text.audience.contains(&who) || texts[&root].audience.contains(&who) => Some(root),
            _ => None,
        };
        texts.values().filter_map(root).collect()
    }
}
