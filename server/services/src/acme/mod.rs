//! Gets the certificate for clients from an ACME authority, and renews it.
//!
//! There is one certificate for the names of all nodes. It has the key in `tls_key`, so its pin
//! never changes. Once a second, each node does this:
//!
//! 1. It exchanges a message (`record`) with each peer: the names, the newest attempt, and the
//!    certificate if one of them lacks it.
//! 2. It decides whether to order (`decision`), and does so (`authority`). The node whose duty that
//!    is also asks the authority when to renew (`advice`).
//! 3. It saves what it has learned.
//!
//! Every node answers challenges (`responder`). Nothing of this is in the Raft log: any valid
//! certificate for the key will do, so the nodes need no consensus. If two of them order at the
//! same time, one order is wasted.

mod advice;
mod authority;
mod decision;
mod record;
mod responder;

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use rove_protocol::ids::NodeId;
use rove_server_node::engine::Node;
use rove_server_node::interconnect::Interconnect;
use rove_server_node::tls::{Identity, Served, now};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::config::{AcmeSection, Config};
use crate::expiry::Expiry;

use advice::Advice;
use authority::Authority;
use decision::{ATTEMPT_WITHIN, Held, Member, Names, Step};
use record::{Attempt, Issued, Message, Record, next_stamp};

/// The files in the data directory.
const RECORD: &str = "acme/certificate.json";
pub const ACCOUNT: &str = "acme/account.json";
/// The interval of exchanges with the peers. Each costs one packet in each direction.
const EVERY: Duration = Duration::from_secs(1);
/// Limit of an error that is sent to the peers with each exchange. The log has all of it.
const ERROR_CHARS: usize = 600;
const NO_NAMES: &str = "no node has a DNS name: set advertise, or acme.names";

/// Returns `configured` with the chain that the node in `data_dir` has from ACME, if it has one.
pub fn issued(data_dir: &Path, configured: &Identity) -> Option<Identity> {
    configured.with_chain(&record::read::<Record>(&data_dir.join(RECORD))?.issued?.chain).ok()
}

pub struct Acme {
    me: NodeId,
    data_dir: PathBuf,
    served: Arc<Served>,
    listener: TcpListener,
    state: Mutex<State>,
}

struct State {
    section: AcmeSection,
    /// The names of this node.
    names: Names,
    /// Whether this node is in touch with a majority, and has the right time.
    may_order: bool,
    record: Record,
    /// The last decision.
    step: Step,
    advice: Advice,
    /// `acme.names` of the other nodes, as they have last reported them.
    lasting: BTreeMap<NodeId, Names>,
    /// The time that has come in any case, whatever the wall clock says.
    earliest: u64,
}

/// The answer to `/v1/acme/renew`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum Renewal {
    Waiting { reason: String },
    Failed { error: String },
    Done { expires: u64 },
}

impl State {
    /// Ends the pause after a failure.
    fn hurry(&mut self) {
        if let Some(attempt) = self.record.attempt.as_mut().filter(|last| last.failures > 0 && !last.running) {
            (attempt.stamp, attempt.at) = (next_stamp(attempt.stamp, now()), 0);
        }
    }

    fn hear(&mut self, theirs: &Message) {
        self.record.merge(theirs.attempt.clone());
        self.record.replace = self.record.replace.max(theirs.replace);
    }
}

/// The other nodes.
struct Peers {
    transport: Option<Interconnect>,
    /// When each one has last answered, or was first asked.
    heard: BTreeMap<NodeId, Instant>,
}

impl Acme {
    /// Lets `served` serve the saved certificate. The authority connects to `listener`.
    pub fn open(config: &Config, section: &AcmeSection, served: Arc<Served>, listener: TcpListener) -> Arc<Self> {
        let record: Record = record::read(&config.data_dir.join(RECORD)).unwrap_or_default();
        if let Some(issued) = &record.issued {
            // Fails if the key has changed. Then a new certificate is due.
            let _ = served.issue(&issued.chain);
        }
        let names = section.names_with(&config.advertise);
        let state = Mutex::new(State {
            section: section.clone(),
            names,
            may_order: false,
            record,
            step: Step::Follow,
            advice: Advice::default(),
            lasting: BTreeMap::new(),
            earliest: 0,
        });
        Arc::new(Self { me: config.node(), data_dir: config.data_dir.clone(), served, listener, state })
    }

    /// Applies a reload. It ends the pause after a failure, because the operator may have repaired
    /// the cause.
    pub fn configure(&self, config: &Config) {
        let mut state = self.state.lock();
        if let Some(section) = &config.acme {
            state.section = section.clone();
        }
        state.names = state.section.names_with(&config.advertise);
        state.hurry();
        state.advice.end_pause();
    }

    /// Makes the present certificate due.
    pub fn renew_now(&self) {
        let mut state = self.state.lock();
        state.record.replace = state.record.replace.max(self.in_use(&state).map_or(0, |issued| issued.stamp));
        state.hurry();
    }

    /// Returns what has become of [`Acme::renew_now`].
    pub fn renewal(&self) -> Renewal {
        let state = self.state.lock();
        let ended = state.record.attempt.as_ref().filter(|last| !last.running && last.at > 0);
        match (self.held(&state), ended.and_then(|last| last.error.clone()), &state.step) {
            (Some(held), ..) if !held.is_replaced => Renewal::Done { expires: held.validity.until },
            (_, Some(error), _) => Renewal::Failed { error },
            (.., Step::NoNames) => Renewal::Failed { error: NO_NAMES.to_owned() },
            (.., Step::WaitFor(node)) => Renewal::Waiting { reason: format!("node {node}") },
            _ if !state.may_order => Renewal::Waiting { reason: "a node that is ready".to_owned() },
            _ => Renewal::Waiting { reason: "the authority".to_owned() },
        }
    }

    /// Returns the problem for `cluster status`. It continues a sentence that begins with "node 3".
    pub fn problem(&self) -> Option<String> {
        let state = self.state.lock();
        let error = match state.step {
            Step::Follow | Step::Rest => return None,
            Step::NoNames => NO_NAMES,
            _ => state.record.attempt.as_ref()?.error.as_ref()?,
        };
        Some(format!("cannot order the certificate: {error}"))
    }

    /// Answers the request of a peer, without waiting for anything. `None` if it is not about ACME.
    pub fn answer(&self, request: &[u8]) -> Option<Bytes> {
        let theirs = Message::decode(request)?;
        let mut state = self.state.lock();
        state.hear(&theirs);
        let mut own = self.message(&state);
        if own.pin == theirs.pin && own.stamp > theirs.stamp {
            own.issued.clone_from(&state.record.issued);
        }
        Some(own.encode())
    }

    /// Answers challenges and keeps the certificate current, until `stop` is cancelled.
    pub async fn watch(
        self: Arc<Self>,
        node: Node,
        transport: Option<Interconnect>,
        expiry: Arc<Expiry>,
        stop: CancellationToken,
    ) {
        let this = self.clone();
        let responding = async {
            let thumbprint = move || this.state.lock().record.attempt.as_ref()?.thumbprint.clone();
            match self.listener.try_clone().and_then(tokio::net::TcpListener::from_std) {
                Ok(listener) => responder::serve(listener, thumbprint).await,
                Err(error) => tracing::error!(%error, "acme.listen cannot be used"),
            }
        };
        let renewing = self.renew(&node, Peers { transport, heard: BTreeMap::new() }, &expiry);
        stop.run_until_cancelled(futures::future::join3(
            responding,
            Box::pin(renewing),
            Box::pin(self.follow_advice()),
        ))
        .await;
    }

    async fn renew(&self, node: &Node, mut peers: Peers, expiry: &Expiry) {
        let mut saved = self.state.lock().record.clone();
        let mut cannot_save = false;
        loop {
            self.state.lock().may_order = node.is_ready() && !node.is_clock_far();
            let members = self.exchange(&mut peers).await;
            self.state.lock().earliest = now().min(node.clock().earliest_ms() / 1_000);
            if let Step::Order(names) = self.decide(&members) {
                self.attempt(names, &mut peers).await;
            }
            let (record, has_no_names) = {
                let state = self.state.lock();
                (state.record.clone(), state.step == Step::NoNames)
            };
            let failures = record.attempt.as_ref().map_or(0, |last| last.failures.saturating_sub(last.running.into()));
            node.stats().acme_failures.set(failures.max(has_no_names.into()).into());
            expiry.update_metrics();
            if record != saved {
                let written = record::write(&self.data_dir.join(RECORD), &record).await;
                match &written {
                    Ok(()) => saved = record,
                    Err(error) if !cannot_save => tracing::error!(error, "the state of ACME cannot be saved"),
                    Err(_) => {}
                }
                cannot_save = written.is_err();
            }
            tokio::time::sleep(EVERY).await;
        }
    }

    /// Asks the authority when to renew, while this node has the duty to order.
    async fn follow_advice(&self) {
        loop {
            tokio::time::sleep(EVERY).await;
            let (stamp, section, asks) = {
                let state = self.state.lock();
                if state.step == Step::Follow {
                    continue;
                }
                let Some(issued) = self.in_use(&state) else { continue };
                (
                    issued.stamp,
                    state.section.clone(),
                    matches!(state.step, Step::Rest | Step::Pause) && state.advice.should_ask(issued.stamp, now()),
                )
            };
            if asks {
                let identity = self.served.current();
                let window =
                    async { Authority::open(&section, &self.data_dir.join(ACCOUNT)).await?.window(&identity).await };
                let window = window
                    .await
                    .inspect_err(|error| tracing::warn!(error, "the authority gives no renewal information"));
                self.state.lock().advice.answered(stamp, window.ok().flatten(), now());
            }
            let mut state = self.state.lock();
            if state.advice.take_due(stamp, now()) {
                tracing::info!("the authority asks for a renewal of the certificate");
                state.record.replace = state.record.replace.max(stamp);
            }
        }
    }

    fn message(&self, state: &State) -> Message {
        Message {
            names: state.names.clone(),
            may_order: state.may_order,
            pin: self.served.configured().pin(),
            stamp: self.in_use(state).map_or(0, |issued| issued.stamp),
            attempt: state.record.attempt.clone(),
            replace: state.record.replace,
            lasting: state.section.names_with(""),
            issued: None,
        }
    }

    /// Returns the recorded certificate, unless the key has changed since.
    fn in_use<'a>(&self, state: &'a State) -> Option<&'a Issued> {
        if self.served.issued().is_some() { state.record.issued.as_ref() } else { None }
    }

    /// Returns the certificate in use, if it is from the configured authority.
    fn held(&self, state: &State) -> Option<Held> {
        let issued = self.in_use(state).filter(|issued| issued.directory == state.section.directory)?;
        let is_replaced = issued.stamp <= state.record.replace;
        let lasting = state.lasting.values().flatten().cloned().chain(state.section.names_with("")).collect();
        self.served.issued().map(|identity| Held {
            validity: identity.validity(),
            names: identity.names(),
            is_replaced,
            lasting,
        })
    }

    /// Exchanges messages with all peers. Returns all members, including this node.
    async fn exchange(&self, peers: &mut Peers) -> BTreeMap<NodeId, Member> {
        let own = self.message(&self.state.lock());
        let request = own.encode();
        let mut members = BTreeMap::from([(self.me, Member::Present { names: own.names, may_order: own.may_order })]);
        let Some(transport) = &peers.transport else { return members };
        let ids: Vec<_> = transport.peers().iter().map(|peer| peer.node).collect();
        let answers = join_all(ids.iter().map(|peer| transport.call(*peer, request.clone()))).await;
        peers.heard.retain(|peer, _| ids.contains(peer));
        let mut state = self.state.lock();
        for (peer, answer) in ids.into_iter().zip(answers) {
            let heard = peers.heard.entry(peer).or_insert_with(Instant::now);
            let Some(theirs) = answer.ok().and_then(|answer| Message::decode(&answer)) else {
                members.insert(peer, Member::Silent { seconds: heard.elapsed().as_secs() });
                continue;
            };
            *heard = Instant::now();
            state.hear(&theirs);
            state.lasting.insert(peer, theirs.lasting);
            let stamp = self.in_use(&state).map_or(0, |issued| issued.stamp);
            if let Some(issued) = theirs.issued.filter(|issued| issued.stamp > stamp) {
                // Fails only if the key has just changed.
                let _ = self.adopt(&mut state, issued);
            }
            members.insert(peer, Member::Present { names: theirs.names, may_order: theirs.may_order });
        }
        members
    }

    fn adopt(&self, state: &mut State, issued: Issued) -> Result<(), String> {
        let identity = self.served.issue(&issued.chain).map_err(|error| error.to_string())?;
        state.record.issued = Some(issued);
        let names = Vec::from_iter(identity.names()).join(", ");
        let expires = identity.validity().until;
        tracing::info!(names, expires, "a certificate from the ACME authority is in use");
        Ok(())
    }

    fn decide(&self, members: &BTreeMap<NodeId, Member>) -> Step {
        let mut state = self.state.lock();
        let step = decision::decide(self.me, members, self.held(&state).as_ref(), state.record.attempt.as_ref(), now());
        match &step {
            Step::Rest => {
                // The operator has removed the name that failed.
                if let Some(last) = state.record.attempt.as_mut().filter(|last| last.failures > 0) {
                    (last.stamp, last.running) = (next_stamp(last.stamp, now()), false);
                    (last.failures, last.error) = (0, None);
                }
            }
            same if *same == state.step => {}
            Step::NoNames => tracing::error!(error = NO_NAMES, "the certificate cannot be ordered"),
            Step::WaitFor(peer) => {
                tracing::info!(%peer, "the order of the certificate waits for a node that is down or has no [acme]");
            }
            _ => {}
        }
        state.step = step.clone();
        step
    }

    /// Tries to get a certificate for `names`, and records the result.
    async fn attempt(&self, names: Names, peers: &mut Peers) {
        tracing::info!(names = Vec::from_iter(names.clone()).join(", "), "ordering a certificate");
        self.change_attempt(|attempt| {
            (attempt.running, attempt.failures) = (true, attempt.failures.saturating_add(1));
            attempt.names.clone_from(&names);
        });
        let result = tokio::time::timeout(Duration::from_secs(ATTEMPT_WITHIN), self.order(names, peers)).await;
        let error = result.unwrap_or_else(|_| Err("the authority has not finished the order in time".to_owned())).err();
        if let Some(error) = &error {
            tracing::error!(error, "the certificate cannot be ordered");
        }
        self.change_attempt(|attempt| {
            (attempt.running, attempt.failures) = (false, if error.is_some() { attempt.failures } else { 0 });
            attempt.error = error.map(|error| error.chars().filter(|c| !c.is_control()).take(ERROR_CHARS).collect());
        });
    }

    fn change_attempt(&self, change: impl FnOnce(&mut Attempt)) {
        let mut state = self.state.lock();
        let attempt = state.record.attempt.get_or_insert_default();
        (attempt.stamp, attempt.node, attempt.at) = (next_stamp(attempt.stamp, now()), self.me, now());
        change(attempt);
    }

    /// Orders `wanted`, or as many of them as the authority accepts. A missing name is an error.
    async fn order(&self, wanted: Names, peers: &mut Peers) -> Result<(), String> {
        let (section, record) = {
            let state = self.state.lock();
            (state.section.clone(), state.record.clone())
        };
        // A node that forgets its attempts would order again after each restart.
        record::write(&self.data_dir.join(RECORD), &record).await?;
        let authority = Authority::open(&section, &self.data_dir.join(ACCOUNT)).await?;
        self.change_attempt(|attempt| attempt.thumbprint = Some(authority.thumbprint().to_owned()));
        self.exchange(peers).await;
        let mut names = wanted.clone();
        let mut reasons = Vec::new();
        let chain = loop {
            let failure = match authority.order(&names, &self.served.configured()).await {
                Ok(chain) => break chain,
                Err(failure) => failure,
            };
            reasons.push(failure.reason);
            let before = names.len();
            let held = self.held(&self.state.lock());
            names.retain(|name| !failure.refused.contains(name));
            if names.len() == before
                || !decision::settles_for(&names, &wanted, held.as_ref(), self.state.lock().earliest)
            {
                return Err(reasons.join("; "));
            }
        };
        let mut state = self.state.lock();
        let stamp =
            next_stamp(state.record.issued.as_ref().map_or(0, |issued| issued.stamp).max(state.record.replace), now());
        self.adopt(&mut state, Issued { stamp, directory: section.directory, chain })?;
        // As a success, this would be followed by one order after the other.
        if decision::is_due(&names, self.held(&state).as_ref(), now()) {
            reasons.push("the new certificate lacks a name or is old already; check the clock".to_owned());
        }
        if reasons.is_empty() { Ok(()) } else { Err(reasons.join("; ")) }
    }
}
