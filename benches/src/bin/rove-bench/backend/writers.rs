//! Users of a backend who post, each to one conversation, in several measurements.

use std::time::Instant;

use futures::future::try_join_all;
use rove_benches::load::backend::Backend;
use rove_benches::load::poster::{Known, Outcome};
use rove_benches::load::{Credentials, LoadError, Poster, Service};
use rove_benches::{Span, Usage};
use rove_protocol::ids::{ConversationId, WriterId};
use tokio::task::JoinSet;

use crate::run::{self, Times};

/// Unanswered posts of each session, as in `posts`.
const WINDOW: usize = 32;

pub(super) struct Writers(Vec<Writer>);

struct Writer {
    user: Credentials,
    group: ConversationId,
    known: Known,
}

impl Writers {
    /// Creates the users, and a conversation of the backend for each.
    pub(super) async fn create(backend: &Backend, count: u16) -> Result<Self, LoadError> {
        let mut writers = Vec::new();
        for number in 0..usize::from(count) {
            backend.put_user(number).await?;
            let group = backend.put_conversation(number, &[number]).await?;
            writers.push(Writer { user: backend.log_in(number).await?, group, known: Known::NOTHING });
        }
        Ok(Self(writers))
    }

    /// Returns the same users in ordinary groups, where `owner` takes the place of the backend.
    pub(super) async fn in_groups_of(&self, service: &Service, owner: &Credentials) -> Result<Self, LoadError> {
        let dialers = run::dialers(service)?;
        let mut session = dialers[0].session(owner).await?;
        let mut writers = Vec::new();
        for (number, Writer { user, .. }) in (1..).zip(&self.0) {
            let group = session.create_group(run::name(number), [user]).await?;
            writers.push(Writer { user: user.clone(), group, known: Known::NOTHING });
        }
        Ok(Self(writers))
    }

    /// Returns the number of all acknowledged posts.
    pub(super) fn posts(&self) -> u64 {
        self.0.iter().map(|writer| writer.known.post_no.0).sum()
    }

    /// Posts at a rate, or with full windows. `begin` gets the span before the first post.
    pub(super) async fn post(
        &mut self,
        service: &Service,
        what: &str,
        rate: Option<u32>,
        times: &Times,
        begin: impl FnOnce(Span),
    ) -> Result<(Outcome, Usage), LoadError> {
        let dialers = run::dialers(service)?;
        let opening =
            self.0.iter().zip(dialers.iter().cycle()).map(|(Writer { user, group, known }, dialer)| async move {
                let session = dialer.session(user).await?;
                let conversation = session.open_after(*group, WriterId(run::name(1)), known.seq, known.seq).await?;
                Ok::<_, LoadError>((session, conversation, *known))
            });
        let ready = try_join_all(opening).await?;
        let start = Instant::now();
        let parts = self.0.len() as u64;
        let mut posters = JoinSet::new();
        let span = times.span(start);
        begin(span);
        for (index, (session, mut conversation, known)) in ready.into_iter().enumerate() {
            let pace = run::pace(rate, start, span, index as u64, parts)?;
            let mut poster = Poster::new(pace, span, WINDOW).resume_after(known);
            posters.spawn(async move {
                // Dropping the session closes the connection.
                let _session = session;
                poster.run(&mut conversation).await?;
                Ok((index, poster.known(), poster.outcome()))
            });
        }
        let (usage, ended) = run::measure(&service.pids(), span, what, posters).await?;
        let mut all = Outcome::default();
        for (index, known, outcome) in ended {
            self.0[index].known = known;
            all.add(&outcome);
        }
        if all.times.is_empty() {
            Err(LoadError::Nothing("no post was acknowledged in time"))
        } else {
            Ok((all, usage))
        }
    }
}
