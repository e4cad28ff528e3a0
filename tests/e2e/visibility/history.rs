//! Makes a random history from a seed. It depends on the model alone, so a seed always repeats it.

use rove_sim::rng::Rng;

use super::model::{Form, Model, PEOPLE, ROOMS, Rank, Room, Step, Text, Token, Who};

/// Each round ends with a check. Three let a purge and an erasure meet older and newer texts.
const ROUNDS: usize = 3;
/// The random steps of a round. They take about as long as its check.
const STEPS: usize = 70;

/// Says which steps a history may have.
pub(super) type Mix = fn(&Model, Step) -> bool;

struct Author {
    rng: Rng,
    mix: Mix,
    model: Model,
    steps: Vec<Step>,
}

pub(super) fn history(seed: u64, mix: Mix) -> Vec<Step> {
    let mut author = Author { rng: Rng::new(seed), mix, model: Model::new(), steps: Vec::new() };
    for round in 0..ROUNDS {
        // A report has the reporter's view, which is certain only right after a check.
        author.add(3, Author::report);
        author.add(STEPS / 2, Author::any);
        if round > 0 && author.rng.chance(300) {
            author.add(1, |_| Some(Step::Purge));
        }
        if round > 0 && author.model.erased.is_empty() && author.rng.chance(400) {
            author.add(1, |author| author.rng.pick(&PEOPLE[1..]).map(Step::EraseAccount));
        }
        author.add(STEPS / 2, Author::any);
        author.push(Step::Check);
    }
    author.steps
}

impl Author {
    fn push(&mut self, step: Step) {
        self.model.apply(step);
        self.steps.push(step);
    }

    /// Adds up to `count` steps. It drops most of those that must be refused.
    fn add(&mut self, count: usize, propose: fn(&mut Self) -> Option<Step>) {
        let end = self.steps.len() + count;
        for _ in 0..count * 50 {
            if self.steps.len() < end
                && let Some(step) = propose(self).filter(|step| (self.mix)(&self.model, *step))
                && (self.model.allows(step) != Some(false) || self.rng.chance(200))
            {
                self.push(step);
            }
        }
    }

    fn person(&mut self) -> Option<Who> {
        self.rng.pick(&PEOPLE).filter(|who| !self.model.erased.contains(who))
    }

    /// Picks a text that has reached an account. Now and then it is one that does not last.
    fn target(&mut self, who: Who, wanted: impl Fn(&Model, &Text) -> bool) -> Option<Token> {
        let model = &self.model;
        let takes_any = self.rng.chance(250);
        let knows = |text: &Text| text.audience.contains(&who) && model.texts[&text.message].audience.contains(&who);
        let all = model.select(|text| knows(text) && wanted(model, text) && (takes_any || model.lasts(text.token)));
        self.rng.pick(&Vec::from_iter(all))
    }

    fn report(&mut self) -> Option<Step> {
        let who = self.person()?;
        let fits = |model: &Model, text: &Text| {
            text.token == text.message && text.author != who && !model.erased.contains(&text.author)
        };
        Some(Step::Report(who, self.target(who, fits)?))
    }

    fn any(&mut self) -> Option<Step> {
        let who = self.person()?;
        let room = if self.rng.chance(200) { Room::Group } else { self.rng.pick(&ROOMS)? };
        match self.rng.below(100) {
            0..62 => self.write(who, room),
            62..68 => {
                // Mostly a message or a reaction of the own account.
                let is_own = self.rng.chance(600);
                let fits =
                    |_: &Model, text: &Text| !matches!(text.form, Form::Edit(_)) && (text.author == who) == is_own;
                let token = self.target(who, fits)?;
                // A reaction to a fleeting message may never have got a seq.
                (self.model.lasts(token) || !self.model.texts[&token].is_reaction()).then_some(Step::Delete(who, token))
            }
            68..70 => {
                let token =
                    self.target(who, |_, text| text.is_reaction() && text.author == who && text.gone.is_none())?;
                let Text { room, message, .. } = self.model.texts[&token];
                // The server cannot tell an empty encrypted reaction from a text.
                (!room.is_encrypted() || self.model.may_post(who, room)).then_some(Step::Unreact(who, message))
            }
            70..72 => self.target(Who::Ann, |_, text| text.token == text.message).map(Step::Pin),
            72..90 if room.is_group() => self.manage(who, room),
            90..95 => {
                let blocks = self.model.blocks.iter().copied().collect::<Vec<_>>();
                let ending = match self.rng.pick(&blocks) {
                    Some(block) if self.rng.chance(500) => Some(block),
                    _ => None,
                };
                let (who, other) = ending.unwrap_or((who, self.person()?));
                // Ann could not add an account that blocks her.
                let fits = other != who && other != Who::Ann && self.model.erased.is_disjoint(&[who, other].into());
                fits.then(|| Step::Block(who, other, !blocks.contains(&(who, other))))
            }
            95..97 => Some(Step::LaptopOnline(who, self.rng.chance(300))),
            97..100 => Some(Step::LaptopReads(who)),
            _ => None,
        }
    }

    fn write(&mut self, who: Who, room: Room) -> Option<Step> {
        let is_deserted = !room.is_group() && !self.model.erased.is_disjoint(&room.founders().into());
        if is_deserted || !self.model.rooms(who).contains(&room) {
            return None;
        }
        let is_message = |_: &Model, text: &Text| text.room == room && text.token == text.message;
        let is_root = |model: &Model, text: &Text| is_message(model, text) && model.thread(text).is_none();
        let form = match self.rng.below(100) {
            0..20 => Form::Message,
            20..25 => Form::Fleeting,
            25..28 => Form::Lasting,
            28..36 if room == Room::Group => Form::ToBot,
            36..41 => Form::Reply(self.target(who, is_root)?),
            41..49 => Form::InThread(self.target(who, is_root)?),
            49..74 => Form::Edit(self.target(who, |model, text| is_message(model, text) && text.author == who)?),
            74..76 => Form::Edit(self.target(who, is_message)?),
            76..95 => Form::Reaction(self.target(who, is_message)?),
            95..100 => Form::LongReaction(self.target(who, is_message)?),
            _ => return None,
        };
        Some(Step::Write(who, room, form))
    }

    fn manage(&mut self, who: Who, room: Room) -> Option<Step> {
        let who = if who == Who::Ann { Who::Bot } else { who };
        let rank = self.model.rank(who, room);
        Some(match self.rng.below(100) {
            // These two end soon, because they leave few texts to compare.
            0..50 if self.model.timers.contains(&room) => Step::Timer(room, false),
            0..40 if self.model.only_admins.contains(&room) => Step::OnlyAdminsPost(room, false),
            0..4 => Step::Timer(room, true),
            4..9 => Step::OnlyAdminsPost(room, true),
            9..22 => Step::ShareHistory(!self.model.shares_history),
            _ if who == Who::Bot && room.is_encrypted() => return None,
            _ if rank.is_none() => Step::Seat(who, room, Rank::Member),
            22..42 => Step::Remove(who, room),
            _ if who == Who::Bot => return None,
            42..62 => Step::Leave(who, room),
            _ => {
                let new = self.rng.pick(&[Rank::ReadOnly, Rank::Member, Rank::Admin]);
                Step::Seat(who, room, new.filter(|new| Some(*new) != rank)?)
            }
        })
    }
}
