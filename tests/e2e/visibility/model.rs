//! Who may see which text. The model follows the specification, and uses no code of the product.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Who {
    /// Owns both groups, and stays in them.
    Ann,
    Ben,
    Cat,
    Dan,
    Bot,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Room {
    Group,
    SecretGroup,
    Direct,
    SecretDirect,
}

pub(super) const PEOPLE: [Who; 4] = [Who::Ann, Who::Ben, Who::Cat, Who::Dan];
pub(super) const ROOMS: [Room; 4] = [Room::Group, Room::SecretGroup, Room::Direct, Room::SecretDirect];

impl Room {
    pub(super) fn is_group(self) -> bool {
        matches!(self, Self::Group | Self::SecretGroup)
    }

    pub(super) fn is_encrypted(self) -> bool {
        matches!(self, Self::SecretGroup | Self::SecretDirect)
    }

    /// Returns the creator and the other first member.
    pub(super) fn founders(self) -> [Who; 2] {
        match self {
            Self::Group | Self::SecretGroup => [Who::Ann, Who::Ben],
            Self::Direct => [Who::Ben, Who::Cat],
            Self::SecretDirect => [Who::Cat, Who::Dan],
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    ReadOnly,
    Member,
    Admin,
    Owner,
}

/// The number of a text: that of the step which wrote it.
pub(super) type Token = usize;
pub(super) type Tokens = BTreeSet<Token>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Message,
    /// A message that expires before the next check.
    Fleeting,
    /// A message that expires long after the test.
    Lasting,
    ToBot,
    Reply(Token),
    InThread(Token),
    Edit(Token),
    Reaction(Token),
    LongReaction(Token),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Write(Who, Room, Form),
    Delete(Who, Token),
    /// Removes the own reactions to a message.
    Unreact(Who, Token),
    Pin(Token),
    Report(Who, Token),
    /// Adds an account, or changes its role.
    Seat(Who, Room, Rank),
    Leave(Who, Room),
    Remove(Who, Room),
    ShareHistory(bool),
    OnlyAdminsPost(Room, bool),
    /// Makes all new messages fleeting.
    Timer(Room, bool),
    Block(Who, Who, bool),
    /// Purges the messages from before the last check.
    Purge,
    EraseAccount(Who),
    LaptopOnline(Who, bool),
    /// The laptop opens its conversations, and closes them again.
    LaptopReads(Who),
    /// The fleeting messages expire, and the outlets are compared with the model.
    Check,
}

/// The reason why an account may not see a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Why {
    Refused,
    /// The account was no member, or blocked the author in their direct conversation.
    Absent,
    MessageHidden,
    Replaced,
    Deleted,
    Unreacted,
    Expired,
    Purged,
    AuthorErased,
}

#[derive(Debug)]
pub(super) struct Text {
    pub(super) token: Token,
    pub(super) room: Room,
    pub(super) author: Who,
    pub(super) form: Form,
    /// The message of an edit or a reaction. Otherwise the text's own token.
    pub(super) message: Token,
    pub(super) audience: BTreeSet<Who>,
    pub(super) gone: Option<Why>,
    is_shared: bool,
    is_fleeting: bool,
}

impl Text {
    pub(super) fn is_reaction(&self) -> bool {
        matches!(self.form, Form::Reaction(_) | Form::LongReaction(_))
    }
}

#[derive(Debug, Default)]
pub(super) struct Model {
    /// The number of the next step.
    pub(super) now: Token,
    pub(super) texts: BTreeMap<Token, Text>,
    pub(super) erased: BTreeSet<Who>,
    pub(super) blocks: BTreeSet<(Who, Who)>,
    pub(super) shares_history: bool,
    pub(super) only_admins: BTreeSet<Room>,
    pub(super) timers: BTreeSet<Room>,
    ranks: BTreeMap<(Who, Room), Rank>,
    departures: BTreeMap<(Who, Room), Token>,
    last_check: Token,
}

fn set<T: Ord>(set: &mut BTreeSet<T>, value: T, is_in: bool) {
    _ = if is_in { set.insert(value) } else { set.remove(&value) };
}

impl Model {
    pub(super) fn new() -> Self {
        let rank = |who| if who == Who::Ann { Rank::Owner } else { Rank::Member };
        let ranks = ROOMS.into_iter().flat_map(|room| room.founders().map(|who| ((who, room), rank(who))));
        Self { ranks: ranks.collect(), ..Self::default() }
    }

    /// Returns why an account may not have a text. This is the rule for all outlets.
    pub(super) fn denies(&self, who: Who, text: &Text) -> Option<Why> {
        if text.gone == Some(Why::Refused) {
            text.gone
        } else if !text.audience.contains(&who) {
            Some(Why::Absent)
        } else if !self.texts[&text.message].audience.contains(&who) {
            Some(Why::MessageHidden)
        } else {
            text.gone
        }
    }

    /// Returns whether an app shows a text. In a group, a block hides texts that the account has.
    pub(super) fn shows(&self, who: Who, text: &Text) -> bool {
        let authors = [text.author, self.texts[&text.message].author];
        let is_blocked = text.room.is_group() && authors.iter().any(|author| self.blocks.contains(&(who, *author)));
        self.denies(who, text).is_none() && !is_blocked
    }

    pub(super) fn select(&self, wanted: impl Fn(&Text) -> bool) -> Tokens {
        self.texts.values().filter(|text| wanted(text)).map(|text| text.token).collect()
    }

    pub(super) fn rank(&self, who: Who, room: Room) -> Option<Rank> {
        self.ranks.get(&(who, room)).copied()
    }

    /// Returns the conversations that an account is in, or was in.
    pub(super) fn rooms(&self, who: Who) -> Vec<Room> {
        let knows = |room: &Room| self.rank(who, *room).is_some() || self.departures.contains_key(&(who, *room));
        ROOMS.into_iter().filter(knows).collect()
    }

    pub(super) fn blocks_peer(&self, who: Who, room: Room) -> bool {
        !room.is_group() && room.founders().iter().any(|peer| self.blocks.contains(&(who, *peer)))
    }

    pub(super) fn may_post(&self, who: Who, room: Room) -> bool {
        let lowest = if self.only_admins.contains(&room) { Rank::Admin } else { Rank::Member };
        self.rank(who, room) >= Some(lowest) && !self.blocks_peer(who, room)
    }

    /// Returns the root, if a text belongs to a reply in a thread.
    pub(super) fn thread(&self, text: &Text) -> Option<Token> {
        if let Form::InThread(root) = self.texts[&text.message].form { Some(root) } else { None }
    }

    /// Returns whether a message or a reaction will exist at the next check, unless a step ends it.
    pub(super) fn lasts(&self, token: Token) -> bool {
        let text = &self.texts[&token];
        matches!(text.gone, None | Some(Why::Replaced)) && !self.texts[&text.message].is_fleeting
    }

    /// Returns whether a step must succeed. `None` if its target is gone or fleeting: then both
    /// answers leave the same texts.
    pub(super) fn allows(&self, step: Step) -> Option<bool> {
        let (has_right, target) = match step {
            Step::Write(_, _, Form::LongReaction(_)) => (false, None),
            Step::Write(who, room, Form::Edit(of)) => {
                (self.may_post(who, room) && self.texts[&of].author == who, Some(of))
            }
            // A token is no emoji, so it needs the right to post.
            Step::Write(who, room, Form::Reaction(to)) => (self.may_post(who, room), Some(to)),
            Step::Write(who, room, _) => (self.may_post(who, room), None),
            Step::Delete(who, token) => {
                let text = &self.texts[&token];
                (text.author == who || self.rank(who, text.room) >= Some(Rank::Admin), Some(token))
            }
            Step::Unreact(_, token) | Step::Pin(token) => (true, Some(token)),
            _ => (true, None),
        };
        (!has_right || target.is_none_or(|target| self.lasts(target))).then_some(has_right)
    }

    pub(super) fn apply(&mut self, step: Step) {
        let is_refused = self.allows(step) == Some(false);
        let last_check = self.last_check;
        match step {
            Step::Write(author, room, form) => self.write(author, room, form, is_refused),
            Step::Delete(_, token) if !is_refused => self.end(Why::Deleted, |text| text.token == token),
            Step::Unreact(who, to) => {
                self.end(Why::Unreacted, |text| text.form == Form::Reaction(to) && text.author == who);
            }
            Step::Seat(who, room, rank) => {
                if self.ranks.insert((who, room), rank).is_none() && self.shares_history && room == Room::Group {
                    let since = self.departures.get(&(who, room)).copied().unwrap_or(0);
                    for (_, text) in self.texts.range_mut(since..).filter(|(_, text)| text.is_shared) {
                        text.audience.insert(who);
                    }
                }
            }
            Step::Leave(who, room) | Step::Remove(who, room) => {
                self.ranks.remove(&(who, room));
                self.departures.insert((who, room), self.now);
            }
            Step::ShareHistory(is_on) => self.shares_history = is_on,
            Step::OnlyAdminsPost(room, is_on) => set(&mut self.only_admins, room, is_on),
            Step::Timer(room, is_on) => set(&mut self.timers, room, is_on),
            Step::Block(who, other, is_on) => set(&mut self.blocks, (who, other), is_on),
            Step::Purge => self.end(Why::Purged, |text| text.token < last_check),
            Step::EraseAccount(who) => {
                self.erased.insert(who);
                self.ranks.retain(|(member, _), _| *member != who);
                self.end(Why::AuthorErased, |text| text.author == who);
            }
            Step::Check => {
                self.end(Why::Expired, |text| text.is_fleeting);
                self.last_check = self.now;
            }
            Step::Delete(..) | Step::Pin(_) | Step::Report(..) | Step::LaptopOnline(..) | Step::LaptopReads(_) => {}
        }
        self.now += 1;
    }

    fn write(&mut self, author: Who, room: Room, form: Form, is_refused: bool) {
        let token = self.now;
        let message = if let Form::Edit(of) | Form::Reaction(of) | Form::LongReaction(of) = form { of } else { token };
        let inherited = self.texts.get(&message).and_then(|message| message.gone).filter(|why| *why != Why::Replaced);
        let gone = if is_refused { Some(Why::Refused) } else { inherited };
        if matches!(form, Form::Edit(_)) && !is_refused {
            for version in self.texts.values_mut().filter(|text| text.message == message && !text.is_reaction()) {
                version.gone.get_or_insert(Why::Replaced);
            }
        }
        let gets_it = |who: &Who| !is_refused && self.rank(*who, room).is_some() && !self.blocks_peer(*who, room);
        let audience = PEOPLE.into_iter().chain([Who::Bot]).filter(gets_it).collect();
        let is_shared = !is_refused && self.shares_history && room == Room::Group;
        let is_fleeting = message == token && (form == Form::Fleeting || self.timers.contains(&room));
        self.texts.insert(token, Text { token, room, author, form, message, audience, gone, is_shared, is_fleeting });
    }

    /// Ends these texts. A message takes its edits and reactions with it.
    fn end(&mut self, why: Why, ends: impl Fn(&Text) -> bool) {
        let ended = self.select(|text| ends(text) || ends(&self.texts[&text.message]));
        for text in self.texts.values_mut().filter(|text| ended.contains(&text.token)) {
            text.gone = text.gone.filter(|earlier| *earlier != Why::Replaced).or(Some(why));
        }
    }
}
