//! Opens the data directory and starts the node core, alone or as a member of a cluster.

use std::collections::BTreeMap;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{FutureExt as _, OptionFuture};
use rove_core::cluster::formation::{Formation, FormationError, Identity};
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::runs::Runs;
use rove_protocol::ids::NodeId;
use rove_server_api::admin;
use rove_server_api::edge::{Hub, HubConfig, Refusals};
use rove_server_node::engine::layout::replica_threads;
use rove_server_node::engine::{
    DedicatedRuntime, EffectSink, Node, NodeConfig, NodeRunner, Opened, Sinks, StartError, inbox,
};
use rove_server_node::interconnect::{self, Interconnect, InterconnectConfig, InterconnectRunner};
use rove_server_node::storage::formation::FormationFile;
use rove_server_node::storage::notes::has_data;
use rove_server_node::storage::private::make_private;
use rove_server_node::storage::quarantine::Quarantine;
use rove_server_node::storage::space::space_of;
use rove_server_services::address::{authority, reachable};
use rove_server_services::audit::Audit;
use rove_server_services::backup::{HALF_DATA, Remembered};
use rove_server_services::cluster::founding::FoundingOrder;
use rove_server_services::cluster::{MapKeeper, Nodes, confirmation, time};
use rove_server_services::config::{ClusterSection, Config, ConfigError, Source};
use rove_server_services::invitations::Inviter;
use rove_server_services::media::Changes;
use rove_server_services::push::News;
use tokio_util::sync::CancellationToken;

use super::RunError;
use super::peers::{self, Members, Transport};

/// MiB of free disk that a start needs: the first files of the log and of the stores.
const START_MIB: u64 = 16;

/// A node whose replicas run, with everything that stops it.
pub(super) struct Joined {
    pub(super) hub: Arc<Hub>,
    /// Notes for push notifications, if they are configured.
    pub(super) news: Option<Arc<News>>,
    /// The changes that concern files.
    pub(super) changes: Arc<Changes>,
    pub(super) node: Node,
    pub(super) runner: NodeRunner,
    /// The connections to the other nodes; `None` on a single node.
    pub(super) cluster: Option<JoinedCluster>,
}

/// The connections of a node to the rest of its cluster.
pub(super) struct JoinedCluster {
    pub(super) transport: Interconnect,
    /// Receives the messages of the peers.
    pub(super) members: Arc<Members>,
    /// Must be stopped after the node.
    pub(super) runner: InterconnectRunner,
    /// The runtime on which the transport and the replicas run.
    pub(super) replicas: DedicatedRuntime,
}

/// Opens the data directory and starts the node. The first start of a cluster waits here until all
/// its nodes are connected. Meanwhile, `admin` tells the operator what the node waits for.
pub(super) async fn join(
    config: &Config,
    source: &Source,
    refusals: Arc<Refusals>,
    admin: &mut admin::Starting,
) -> Result<Joined, RunError> {
    if config.data_dir.join(HALF_DATA).exists() {
        return Err(RunError::HalfRestored(config.data_dir.clone()));
    }
    let is_empty = !has_data(&config.data_dir);
    let mark = source.founded();
    let founds_alone = config.cluster.as_ref().is_none_or(|section| section.may_found && section.peers.len() < 2);
    if let Some(mark) = mark
        && is_empty
        && founds_alone
    {
        return Err(RunError::DataGone { data_dir: config.data_dir.clone(), mark });
    }
    // Only this user may read the data. An existing directory keeps its mode, which is the
    // operator's choice.
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&config.data_dir);
    made.map_err(|source| StartError::data_dir(&config.data_dir, source))?;
    // A killed `admin group recover` leaves texts that may have been erased since.
    _ = std::fs::remove_dir_all(config.data_dir.join(rove_server_services::backup::RECOVERING));
    check_space(config)?;
    if is_empty {
        Remembered::read(&config.data_dir).save().map_err(|source| StartError::data_dir(&config.data_dir, source))?;
    }
    match make_private(&config.data_dir) {
        Ok(0) => {}
        Ok(closed) => {
            tracing::warn!(closed, "files of data_dir could be read by other users: their mode was corrected");
        }
        Err(error) => {
            tracing::warn!(%error, "files of data_dir can be read by other users: change their mode");
        }
    }
    let hub = Hub::new(&HubConfig {
        partitions: config.partitions,
        heartbeat: Duration::from_secs(config.heartbeat_s),
        pull: config.pull(),
        refusals,
    });
    hub.set_policy(config.policy.into());
    let news = config.push.is_some().then(|| Arc::new(News::new(config.partitions)));
    let changes = Arc::<Changes>::default();
    let directory = Arc::new((hub.clone(), changes.clone()));
    let effects: Arc<dyn EffectSink> = match &news {
        Some(news) => Arc::new((directory.clone(), news.clone())),
        None => directory.clone(),
    };
    let sinks = Sinks { effects, directory };
    let node_config = NodeConfig {
        partitions: config.partitions,
        flush_every: Duration::from_secs(config.flush_s),
        cores: config.cores(),
        cache_bytes: rove_server_node::storage::memory::cache_bytes(config.cache_mib),
        erase_within: config.erase_within(),
        applies: config.release.applies,
        trusts_clock: config.development,
        ..NodeConfig::new(&config.data_dir, config.node())
    };
    let Some(section) = &config.cluster else {
        check_alone(config)?;
        let (node, runner) = Node::start(node_config, sinks)?;
        source.mark_founded();
        return Ok(Joined { hub, news, changes, node, runner, cluster: None });
    };
    let (node, runner, cluster) = join_cluster(config, section, node_config, sinks, &hub, admin).await?;
    source.mark_founded();
    Ok(Joined { hub, news, changes, node, runner, cluster: Some(cluster) })
}

async fn join_cluster(
    config: &Config,
    section: &ClusterSection,
    node_config: NodeConfig,
    sinks: Sinks,
    hub: &Arc<Hub>,
    admin: &mut admin::Starting,
) -> Result<(Node, NodeRunner, JoinedCluster), RunError> {
    let me = config.node();
    let configured = configured(config, section);
    let members = configured.keys().copied().collect();
    let keep_for_peers = section.keep_log;
    let keep_log_bytes = section.keep_log_mib << 20;
    let mut opened = Opened::open(NodeConfig { members, keep_for_peers, keep_log_bytes, ..node_config })?;
    if section.is_alone() {
        check_alone(config)?;
        opened = opened.alone()?;
    }
    if let Some(signer) = section.signer(me) {
        signer.prepare().map_err(ConfigError::Trust)?;
    }
    let (file, record) = FormationFile::open(&config.data_dir)?;
    let nodes = opened.founders(&record)?;
    let incarnation = opened.identity().incarnation;
    let boot = peers::boot(&file, incarnation);
    let runs = opened.begin_run(boot)?;
    let (inbox, mail) = inbox();
    let address = configured.get(&me).cloned().unwrap_or_default();
    let identity = Identity { node: me, boot, address, partitions: config.partitions, applies: config.release.applies };
    let had_map = record.map.is_some();
    // A node that has run alone has data, but no map. Several founders mean an empty directory.
    let mut formation = if section.may_found && nodes.len() < 2 {
        Formation::new(identity, nodes, record)
    } else {
        Formation::joining(identity, nodes, record)
    };
    if section.is_alone() && !had_map {
        // After the first invitation, the node must find its map, because it may not found again.
        file.save(formation.record())?;
    }
    formation.set_apply_version(opened.apply_version());
    let keeper = MapKeeper::new(me, configured, file, formation);
    let members = Members::new(inbox, keeper.clone(), hub.clone(), runs.clone());
    let socket = (!section.is_alone()).then(|| interconnect::bind(section.listen)).transpose();
    let socket =
        socket.map_err(|source| RunError::Listen { key: "cluster.listen", address: section.listen, source })?;
    let cluster_config = InterconnectConfig {
        name: section.name.clone(),
        node: config.node(),
        store: boot.store.0,
        incarnation,
        formation: keeper.introduction(),
        files: section.files(),
        peers: keeper.peers(),
        socket,
        program: config.release.version,
        versions: config.release.speaks,
    };
    let replicas = DedicatedRuntime::start("replicas", replica_threads(config.cores()))?;
    let (transport, runner) = {
        let _on = replicas.handle().enter();
        Interconnect::start(cluster_config, members.clone())?
    };
    keeper.started(transport.clone());
    admin.waiting().with_keeper(keeper.clone());
    admin.open_with(opened.policy()?);
    let map = admitted(config, &transport, &keeper, &runs.own(), had_map).await?;
    let peers = Arc::new(Transport(transport.clone()));
    hub.join_peers(peers.clone());
    let (node, node_runner) = opened.start(&map, sinks, peers, mail, replicas.handle())?;
    keeper.running(node.clone());
    Ok((node, node_runner, JoinedCluster { transport, members, runner, replicas }))
}

/// Waits until the node may start its replicas.
async fn admitted(
    config: &Config,
    transport: &Interconnect,
    keeper: &MapKeeper,
    runs: &Runs,
    had_map: bool,
) -> Result<MemberMap, RunError> {
    let dir = &config.data_dir;
    let joining = async {
        let order = FoundingOrder::of(dir);
        let map = tokio::select! {
            biased;
            map = keeper.formed() => map,
            never = order.follow(keeper) => match never {},
        };
        order.withdraw();
        if !had_map {
            time::inherit(transport, dir).await.map_err(|source| StartError::data_dir(dir, source))?;
        }
        confirmation::confirmed(transport, keeper, runs, dir).await.map_err(|why| exclude(dir, why))?;
        Ok(map)
    };
    // The operator may correct the clock meanwhile, and so end the certificate.
    let signer = config.cluster.as_ref().and_then(|section| section.signer(config.node()));
    let renewing = OptionFuture::from(signer.map(|signer| signer.watch(transport.clone(), CancellationToken::new())));
    tokio::select! {
        joined = joining => joined,
        why = keeper.permanently_excluded() => Err(exclude(dir, why)),
        never = renewing.then(|_| std::future::pending()) => never,
    }
}

/// Returns the addresses of the nodes in the configuration. This node is always among them.
fn configured(config: &Config, section: &ClusterSection) -> BTreeMap<NodeId, String> {
    let mut nodes: BTreeMap<_, _> =
        section.peers.iter().map(|peer| (NodeId(peer.node), peer.address.clone())).collect();
    let advertised = if section.listen.ip().is_unspecified() { config.advertise.rsplit_once(':') } else { None };
    let host =
        advertised.map_or_else(|| reachable(section.listen), |(host, _)| host.trim_matches(['[', ']']).to_owned());
    let own = section.address.clone().unwrap_or_else(|| authority(&host, section.listen.port()));
    nodes.entry(config.node()).or_insert(own);
    nodes
}

/// Returns the inviter of a node that has the key of the cluster's authority.
pub(super) fn inviter(
    config: &Config,
    source: &Source,
    nodes: &Arc<Nodes>,
    keeper: Option<&Arc<MapKeeper>>,
    audit: Arc<Audit>,
) -> Option<Arc<Inviter>> {
    let section = config.cluster.as_ref()?;
    let keeper = keeper?.clone();
    let signer = section.signer(config.node())?;
    let transport = keeper.transport()?.clone();
    let nodes = nodes.clone();
    let source = source.clone();
    let data_dir = config.data_dir.clone();
    Some(Arc::new(Inviter { nodes, keeper, transport, signer, listen: section.listen, source, data_dir, audit }))
}

/// Checks that the member map in the data directory, if there is one, needs no `[cluster]`.
/// [`Node::start`] checks the Raft groups, but those of a node that was just added are still empty.
fn check_alone(config: &Config) -> Result<(), RunError> {
    if !FormationFile::exists(&config.data_dir) {
        return Ok(());
    }
    let (_, record) = FormationFile::open(&config.data_dir)?;
    let mut members = record.map.iter().flat_map(MemberMap::all_present);
    if members.any(|(node, _)| node != config.node()) {
        return Err(StartError::InCluster { path: config.data_dir.clone() }.into());
    }
    Ok(())
}

/// Returns the error of a node that cannot take part. Quarantines a data directory that went back
/// in time: the next start might not find the node that noticed it.
fn exclude(data_dir: &Path, why: FormationError) -> RunError {
    if matches!(why, FormationError::OldCopy { .. })
        && let Err(error) = Quarantine::of(data_dir).mark(&why.to_string())
    {
        tracing::error!(%error, "the data directory could not be quarantined; do not use it again");
    }
    RunError::NotAdmitted(why)
}

/// Checks that the disk is writable and has enough space for a start.
fn check_space(config: &Config) -> Result<(), StartError> {
    let path = config.data_dir.clone();
    let space = match space_of(&path) {
        Ok(space) => space,
        Err(source) => return Err(StartError::data_dir(&path, source)),
    };
    let free = space.free >> 20;
    let reserve = config.disk_reserve;
    if space.read_only {
        return Err(StartError::ReadOnly { path });
    }
    if free < START_MIB {
        return Err(StartError::DiskFull { path, free_mib: free, needed_mib: START_MIB });
    }
    if space.total >> 20 < 2 * reserve {
        tracing::warn!(
            total_mib = space.total >> 20,
            disk_reserve = reserve,
            "disk_reserve is more than half of the disk of data_dir: messages are rejected early"
        );
    }
    Ok(())
}
