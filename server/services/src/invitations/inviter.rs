//! The part of a running node that makes tokens, answers joining machines and adds their nodes.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ring::rand::{SecureRandom as _, SystemRandom};
use rove_core::cluster::membership::{MemberMap, SPREAD_MEMBERS};
use rove_core::directory::invitations::{ClaimError, Invitations, InviteError};
use rove_core::directory::{Digest, DirectoryCommand, DirectoryOutcome};
use rove_core::versioned;
use rove_protocol::ids::NodeId;
use rove_server_node::engine::{CallError, ProposeError};
use rove_server_node::interconnect::{self, Interconnect, Signer};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::{Answer, Request, Secret, Token, VERSION, Welcome};
use crate::audit::Audit;
use crate::cluster::change::ChangeRefused;
use crate::cluster::{MapKeeper, Nodes};
use crate::config::{Source, Written, portable};

/// How long a request waits for the directory. An election takes less than a second, and a new node
/// raises the apply version within two.
pub(super) const DECIDED_WITHIN: Duration = Duration::from_secs(10);
/// How long a dead node may still seem connected: the idle timeout of a link, and a margin.
const DEAD_WITHIN: Duration = Duration::from_secs(6);
/// The pause between two attempts, and between two looks for invited nodes.
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// The longest life of a token: a week. Whoever has a token gets all keys of the cluster.
const LONGEST_S: u64 = 7 * 86_400;

/// The body of `POST /v1/cluster/invitations`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Invite {
    pub count: usize,
    /// The node that the token replaces.
    pub replace: Option<u64>,
    /// Seconds for which the tokens are valid.
    pub valid_s: u64,
}

impl Default for Invite {
    fn default() -> Self {
        // An hour: enough to set up a machine.
        Self { count: 1, replace: None, valid_s: 3_600 }
    }
}

/// The answer to an [`Invite`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invited {
    pub tokens: Vec<String>,
    /// The names of the tokens in the list and in the audit log. They are no secrets.
    #[serde(default)]
    pub ids: Vec<String>,
    /// `host:port` of the nodes that a joining machine tries.
    pub addresses: Vec<String>,
}

/// The reason why no token was made. Each message includes what to do.
#[derive(Debug, thiserror::Error)]
pub enum InviteRefused {
    #[error(
        "this node cannot invite, because it lacks the key of the cluster's authority: set ca_key in \
         [cluster] and restart the node; see docs/operating/cluster.md"
    )]
    NoKey,
    #[error(transparent)]
    Invite(#[from] InviteError),
    #[error("a token is valid for 1 to {LONGEST_S} seconds")]
    Life,
    #[error("node {0} still runs, and its data would be given up; stop it first, or check the number")]
    Runs(NodeId),
    #[error(
        "cluster.listen = {0}: {1}; stop the program that uses this port, or choose another address \
         and restart the node"
    )]
    Port(SocketAddr, std::io::Error),
    #[error("{0}")]
    Files(String),
    #[error("tokens need all nodes on this release; finish the upgrade, and see `rove-server cluster status`")]
    Old,
    #[error("the directory has no majority, or is busy; see `rove-server cluster status`, and try again")]
    Directory,
}

pub(super) fn with_advice(error: &ClaimError) -> String {
    match error {
        ClaimError::Map(error) => error.to_string(),
        error => format!("{error}; get a new one with `rove-server cluster invite`"),
    }
}

pub struct Inviter {
    pub nodes: Arc<Nodes>,
    pub keeper: Arc<MapKeeper>,
    pub transport: Interconnect,
    pub signer: Signer,
    /// `cluster.listen`.
    pub listen: SocketAddr,
    pub source: Source,
    pub data_dir: std::path::PathBuf,
    pub audit: Arc<Audit>,
}

impl Inviter {
    /// Makes tokens. The first call on a node that is alone opens its cluster port.
    pub async fn invite(self: &Arc<Self>, invite: Invite) -> Result<Invited, InviteRefused> {
        if !(1..=LONGEST_S).contains(&invite.valid_s) {
            return Err(InviteRefused::Life);
        }
        let node = self.nodes.node();
        let replaces = invite.replace.map(NodeId);
        let authority = Digest::of(&self.blocking(|this| Ok(this.signer.authority()?)).await?.certificate);
        let mut secrets = vec![Secret::default(); invite.count.min(SPREAD_MEMBERS)];
        let random = SystemRandom::new().fill(secrets.as_flattened_mut());
        random.map_err(|_| InviteRefused::Files("the system provides no random numbers".to_owned()))?;
        let digests: Vec<_> = secrets.iter().map(|secret| Digest::of(secret)).collect();
        if let Some(replaced) = replaces {
            self.wait_until_down(replaced).await?;
        }
        let mut expires_ms = 0;
        let mut refusal = InviteRefused::Directory;
        let created = async {
            loop {
                if let Some((invitations, map)) = self.read().await {
                    // The outcome of the last attempt was unknown.
                    if digests.first().is_some_and(|digest| invitations.contains(digest)) {
                        return Ok(());
                    }
                    let now_ms = node.now_ms();
                    expires_ms = now_ms + 1_000 * invite.valid_s;
                    let next = invitations.invite(&digests, replaces, expires_ms, &map, now_ms)?;
                    self.open().await?;
                    refusal = match self.propose(next).await {
                        Ok(true) => return Ok::<_, InviteRefused>(()),
                        Err(CallError::NotProposed(ProposeError::TooEarly(_))) => InviteRefused::Old,
                        _ => InviteRefused::Directory,
                    };
                }
                sleep(PAUSE).await;
            }
        };
        let decided = timeout_at(Instant::now() + DECIDED_WITHIN, created).await;
        decided.map_err(|_| refusal)??;
        let peers = self.keeper.peers().into_iter().filter(|peer| Some(peer.node) != replaces);
        let addresses: Vec<_> = peers.map(|peer| peer.address).filter(|address| !address.is_empty()).collect();
        let token = |secret| Token { authority, secret, expires_ms, addresses: addresses.clone() }.to_string();
        Ok(Invited {
            tokens: secrets.into_iter().map(token).collect(),
            ids: digests.iter().map(Token::id_of).collect(),
            addresses,
        })
    }

    async fn wait_until_down(&self, node: NodeId) -> Result<(), InviteRefused> {
        let deadline = Instant::now() + DEAD_WITHIN;
        let is_me = node == self.transport.node();
        while is_me || self.transport.peers().iter().any(|peer| peer.node == node && peer.connected) {
            if is_me || Instant::now() > deadline {
                return Err(InviteRefused::Runs(node));
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Opens the cluster port, if it is closed. From then on, the node must not found another
    /// cluster when it loses its disk, because clients would trust both.
    async fn open(self: &Arc<Self>) -> Result<(), InviteRefused> {
        let this = self.clone();
        let opened = tokio::task::spawn_blocking(move || {
            static OPENING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
            let _alone = OPENING.lock();
            if this.transport.is_open() {
                return Ok(());
            }
            let port = |error| InviteRefused::Port(this.listen, error);
            let socket = interconnect::bind(this.listen).map_err(port)?;
            this.source.stop_founding().map_err(InviteRefused::Files)?;
            this.transport.open(socket).map_err(port)?;
            tracing::info!(address = %this.listen, "the cluster port is open");
            Ok(())
        });
        opened.await.map_err(|error| InviteRefused::Files(error.to_string()))?
    }

    /// Runs `work`, which reads files, on a thread that may wait.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, Box<dyn std::error::Error>> + Send + 'static,
    ) -> Result<T, InviteRefused> {
        let this = self.clone();
        let done = tokio::task::spawn_blocking(move || work(&this).map_err(|error| error.to_string())).await;
        done.unwrap_or_else(|error| Err(error.to_string())).map_err(InviteRefused::Files)
    }

    /// Returns the newest invitations and members. `None` if the directory has no leader.
    pub(super) async fn read(&self) -> Option<(Invitations, MemberMap)> {
        let node = self.nodes.node();
        node.catch_up_directory().await.ok()?;
        let (invitations, map) = node.read_directory(|rows| (rows.invitations(), rows.members())).await.ok()?;
        // The directory does not have the first map.
        Some((invitations.ok()?, map.ok()?.or_else(|| self.keeper.map())?))
    }

    /// Returns whether the directory has accepted the list.
    pub(super) async fn propose(&self, invitations: Invitations) -> Result<bool, CallError> {
        let command = DirectoryCommand::ChangeInvitations { invitations };
        Ok(self.nodes.node().run(&command).await? == DirectoryOutcome::Done)
    }

    /// Answers the request of a joining machine.
    pub async fn answer(self: Arc<Self>, from: SocketAddr, request: Bytes) -> Bytes {
        let Ok(request) = versioned::decode::<Request>(VERSION, &request) else { return Bytes::new() };
        let decided = async {
            loop {
                if let Some(answer) = self.claim(&request).await {
                    return answer;
                }
                sleep(PAUSE).await;
            }
        };
        let answer = timeout_at(Instant::now() + DECIDED_WITHIN, decided).await;
        let answer = answer.unwrap_or_else(|_| Answer::Unavailable(InviteRefused::Directory.to_string()));
        match &answer {
            Answer::Welcome(welcome) => {
                tracing::info!(node = %welcome.node, address = ?request.address, "a machine has used a token");
                let id = Token::id_of(&Digest::of(&request.secret));
                self.audit.record(
                    "use of a join token",
                    "cluster",
                    Some(from),
                    &[("id", &id), ("node", &welcome.node)],
                );
                // The machine gets all keys, so a crash must not lose the record.
                self.audit.settle(&[crate::audit::AuditKind::Operator]).await;
            }
            Answer::Refused(why) | Answer::Unavailable(why) => tracing::info!(why, "a machine cannot join"),
            // Anybody can send such requests, so they must not fill the log.
            Answer::Unknown => tracing::debug!("a machine has an unknown token"),
        }
        versioned::encode(VERSION, &answer).into()
    }

    /// Returns `None` if the attempt must be repeated. The token is claimed last, so that it stays
    /// unused after an error.
    async fn claim(self: &Arc<Self>, request: &Request) -> Option<Answer> {
        let (invitations, map) = self.read().await?;
        let now_ms = self.nodes.node().now_ms();
        let (node, next) = match invitations.claim(&Digest::of(&request.secret), request.store, &map, now_ms) {
            Ok(claimed) => claimed,
            Err(ClaimError::Unknown) => return Some(Answer::Unknown),
            Err(error) => return Some(Answer::Refused(with_advice(&error))),
        };
        let peers = self.keeper.peers().into_iter().filter(|peer| peer.node != node && !peer.address.is_empty());
        let peers: std::collections::BTreeMap<_, _> = peers.map(|peer| (peer.node, peer.address)).collect();
        if let Some((owner, address)) = peers.iter().find(|(_, other)| other.eq_ignore_ascii_case(&request.address)) {
            return Some(Answer::Refused(format!(
                "node {owner} has the address {address}; choose another --host, --listen or --cluster-listen. To \
                 replace that node, use a token of `rove-server cluster invite --replace {owner}`"
            )));
        }
        let welcome = self.blocking(move |this| {
            // A cut-off file must not make an open node.
            let (config, _) = this.source.read_after(&Written::recall(&this.data_dir), &[])?;
            let config = config.without_policy(&this.nodes.node().policy());
            let authority = this.signer.authority()?;
            let (settings, files) = portable::pack(&config)?;
            Ok(Welcome { node, peers, ca: authority.certificates, ca_key: authority.key, settings, files })
        });
        let welcome = match welcome.await {
            Ok(welcome) => welcome,
            Err(error) => return Some(Answer::Unavailable(format!("the node cannot read its own files: {error}"))),
        };
        match next {
            Some(next) => self.propose(next).await.ok()?.then_some(Answer::Welcome(welcome)),
            None => Some(Answer::Welcome(welcome)),
        }
    }

    /// Adds invited nodes when they connect, and renews this node's certificate, until `stop` is
    /// cancelled.
    pub async fn watch(self: Arc<Self>, stop: CancellationToken) {
        let renewing = self.signer.clone().watch(self.transport.clone(), stop.clone());
        tokio::join!(renewing, stop.run_until_cancelled(self.admit()));
    }

    async fn admit(&self) {
        let mut logged = None;
        loop {
            sleep(PAUSE).await;
            if !self.transport.is_open() {
                continue;
            }
            let Ok(Ok(invitations)) = self.nodes.node().read_directory(|rows| rows.invitations()).await else {
                continue;
            };
            let waiting = match self.keeper.admit_invited(invitations, &self.nodes).await {
                Ok(Some((node, address))) => {
                    self.audit.record("new member", "cluster", None, &[("node", &node), ("address", &address)]);
                    None
                }
                // Both pass by themselves.
                Ok(None) | Err((_, ChangeRefused::UnderWay(_) | ChangeRefused::Overtaken)) => None,
                Err((node, why)) => Some((node, why.to_string())),
            };
            if waiting != logged
                && let Some((node, why)) = waiting.as_ref()
            {
                tracing::warn!(%node, why, "a node with a token cannot be added yet");
            }
            logged = waiting;
        }
    }
}
