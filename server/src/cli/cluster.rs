//! `rove-server cluster`: shows and changes the cluster through a running node.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::status::{Status, progress};
use rove_server_api::admin::{Drain, TransferLeader};
use rove_server_services::cluster::change::{Change, What};
use rove_server_services::cluster::confirmation;
use rove_server_services::cluster::spread::{Spread, SpreadStatus};
use rove_server_services::cluster::status::MembersStatus;
use rove_server_services::cluster::{DrainPhase, DrainProgress};
use rove_server_services::config::ConfigError;
use serde::Serialize;

use super::ConfigArgs;

/// The interval at which the progress of a drain or a change is queried.
const QUERY_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster status --config /etc/rove/rove.toml
  rove-server cluster status --config rove.toml --json
  rove-server cluster wait --config rove.toml                   until all nodes are ready
  rove-server cluster transfer-leader 3 2 --config rove.toml    make node 2 lead partition 3
  rove-server cluster drain --config rove.toml                  before maintenance of this node
  rove-server cluster drain --undo --config rove.toml
  rove-server cluster invite 2 --config rove.toml               tokens for `rove-server join`
  rove-server cluster add 4 --config rove.toml                  node 4 is new and runs
  rove-server cluster replace 3 --config rove.toml              node 3 runs with an empty disk
  rove-server cluster remove 3 --config rove.toml
  rove-server cluster rotate ca --config rove.toml              replace a key
  rove-server cluster spread --config rove.toml                 more nodes hold more history
  rove-server cluster trust --config rove.toml                  this node waits for a lost one

The node must run on this machine, as this user: the command connects to admin.sock in the
data directory that the configuration names.")]
pub(super) struct ClusterArgs {
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    /// Found a new cluster of nodes that list each other in cluster.peers
    Init(super::found::FoundArgs),
    /// Show all nodes and partitions, as this node sees them
    Status(StatusArgs),
    /// Wait until all nodes are ready, also while this node starts
    Wait(super::wait::WaitArgs),
    /// Make another node the leader of a partition
    TransferLeader(TransferArgs),
    /// Move all leaders and sessions to other nodes, and wait until this node is drained
    Drain(DrainArgs),
    /// Print tokens with which other machines join the cluster, one a line
    Invite(super::invite::InviteArgs),
    /// Add a new node, and wait until it has joined every partition
    Add(MemberArgs),
    /// Rebuild a node that lost its data directory, and wait until it has joined every partition
    /// again
    Replace(MemberArgs),
    /// Remove a node, and wait until it has left every partition
    Remove(RemoveArgs),
    /// Replace the CA or the TLS key, while people chat
    Rotate(super::rotate::RotateArgs),
    /// Shard the history: only the three voters of a partition keep it, so more nodes hold more
    Spread(SpreadArgs),
    /// Start this node although no other node can confirm its data directory
    Trust(TrustArgs),
    /// Confirm the time on a node that suspects clock skew
    AcceptTime(AcceptTimeArgs),
}

#[derive(Debug, Args)]
struct Target {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster status --config rove.toml
  rove-server cluster status --config rove.toml --json | jq '.warnings'
  rove-server cluster status --config rove.toml --check >/dev/null    for scripts and monitoring

Nodes (the queried one has a *):
  boot      how often the node was started with its data directory
  links     connections made with the node; if it rises, the network or the node is unstable
  load      sessions in percent of max_connections

Partitions (0 is the account database):
  nodes     the nodes that vote: a majority of them must store each message
  term      grows with each election of a leader
  applied   the last log entry that each node has applied; -N: it lags by N committed entries;
            thin: it does not keep the history; filling: it copies the history")]
struct StatusArgs {
    /// Ask all nodes now, and exit with 1 if there is a warning or a node is draining
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster transfer-leader 0 2 --config rove.toml    make node 2 lead partition 0

Any node accepts this command and forwards it to the leader. Messages to the partition wait for
some milliseconds.")]
struct TransferArgs {
    /// The partition; 0 is the account database
    partition: u16,
    /// The node that becomes its leader
    node: u64,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster drain --config rove.toml           returns when the node may be stopped
  rove-server cluster drain --undo --config rove.toml    the node serves again

The exit code is 0 only if the cluster keeps a majority without this node and without the other
drained ones, or with --force. SIGTERM also drains the node, but stops it in any case.")]
struct DrainArgs {
    /// End the drain: the node accepts sessions and leaders again
    #[arg(long)]
    undo: bool,
    /// Drain the node even if the cluster has no majority without it
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster add 4 --config rove.toml
  rove-server cluster add 4 --address chat4.example:7684 --config rove.toml
  rove-server cluster replace 3 --config rove.toml

1. Start the node with an empty data directory and its certificate. Its cluster.peers must list
   all nodes, including itself. The node waits until it is admitted.
2. When `rove-server cluster status` on another node shows that it waits, run this command there.

If the command is interrupted, the change continues: `rove-server cluster status` shows the
progress.")]
struct MemberArgs {
    /// The id of the node
    node: u64,
    /// Address at which the other nodes reach it. Without it, they use the address in its own
    /// configuration (add) or its last one (replace)
    #[arg(long, value_name = "HOST:PORT", value_parser = rove_input::trimmed)]
    address: Option<String>,
    /// Continue even if another change is in progress or the nodes run different versions
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster drain --config node-3/rove.toml     on node 3, if it still runs
  rove-server cluster remove 3 --config node-1/rove.toml
  rove-server cluster remove 3 --stolen --config node-1/rove.toml
  rove-server cluster remove 3 --json --config node-1/rove.toml

Run this on any other node. The removed node first gives up its leaders, then leaves every
partition. If it still runs, it then sends its clients to the other nodes, deletes its copies of the
cluster's keys, and stops with exit code 3. Its data directory is of no further use. If the command
is interrupted, the change continues.")]
struct RemoveArgs {
    /// The id of the node
    node: u64,
    /// Continue even if another change is in progress or too few other nodes are ready; the node
    /// then leaves as soon as enough are. Also if it writes the backups
    #[arg(long)]
    force: bool,
    /// Somebody else has its disk: revoke all join tokens, and print a new CA and the next steps
    #[arg(long, conflicts_with = "json")]
    stolen: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster spread --config rove.toml           once, on any node
  rove-server cluster spread --undo --config rove.toml    every node copies all history again

From the fourth node on, each node keeps the old messages only of the partitions in which it votes,
and reads the others from their voters. Then three particular lost disks lose history, so set up
backups first. If the command is interrupted, the change continues: run it again to see the
progress.")]
struct SpreadArgs {
    /// Give every node the whole history again
    #[arg(long)]
    undo: bool,
    /// Continue even if a node is not ready or seems to lack room, or another change is in progress
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster trust --config rove.toml

After a start, a node may wait for other nodes to confirm that its data directory is not an old
copy. Its log names them. If they are lost, run this command on the machine of the waiting node.
The exit code is 0 only if that node has answered that it starts.

If the data directory is an old copy after all, such as a restored snapshot of the machine,
messages that were sent since then are lost.")]
struct TrustArgs {
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  date && rove-server cluster accept-time --config rove.toml

A node suspects clock skew after a jump of its clock or a long power cut. Check NTP first.
The node then erases the messages and deletes the backups that have expired by this time. The other
nodes follow.")]
struct AcceptTimeArgs {
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ClusterCliError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Found(#[from] super::found::FoundError),
    #[error("{0}")]
    Keys(String),
    #[error("the runtime cannot start: {0}")]
    Runtime(std::io::Error),
    #[error("the certificate cannot be ordered: {0}")]
    NotRenewed(String),
    #[error("the cluster is not healthy: {0}")]
    Unhealthy(String),
    #[error("the cluster is not ready after {0} s: {1}")]
    NotReady(u64, String),
    #[error("do not stop this node yet; `rove-server cluster drain --undo` lets it serve again")]
    Needed,
    #[error("another command has reversed this one; see `rove-server cluster status`")]
    Reversed,
    #[error("data_dir {path}: {source}")]
    Trust { path: PathBuf, source: confirmation::TrustError },
}

pub(super) fn run(args: &ClusterArgs) -> Result<(), ClusterCliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(ClusterCliError::Runtime)?.block_on(async {
        match &args.command {
            ClusterCommand::Status(args) => status(args).await,
            ClusterCommand::Wait(args) => super::wait::run(args).await,
            ClusterCommand::TransferLeader(args) => transfer(args).await,
            ClusterCommand::Drain(args) => drain(args).await,
            ClusterCommand::Invite(args) => super::invite::run(args).await,
            ClusterCommand::Add(args) => args.run(What::Add).await,
            ClusterCommand::Replace(args) => args.run(What::Replace).await,
            ClusterCommand::Remove(args) => remove(args).await,
            ClusterCommand::Init(args) => Ok(super::found::run(args).await?),
            ClusterCommand::Rotate(args) => super::rotate::run(args).await,
            ClusterCommand::Spread(args) => spread(args).await,
            ClusterCommand::Trust(TrustArgs { config }) => trust(config).await,
            ClusterCommand::AcceptTime(AcceptTimeArgs { config }) => {
                let () = ask(&config.data_dir()?, Method::POST, "/v1/accept-time", NOTHING).await?;
                super::print("the node accepts the time of its clock");
                Ok(())
            }
        }
    })
}

async fn trust(config: &ConfigArgs) -> Result<(), ClusterCliError> {
    let path = config.data_dir()?;
    confirmation::trust(&path).await.map_err(|source| ClusterCliError::Trust { path, source })?;
    super::print("the node has accepted its data directory, and starts");
    Ok(())
}

impl Target {
    async fn ask<T: serde::de::DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&(impl Serialize + Sync)>,
    ) -> Result<T, ClusterCliError> {
        Ok(ask(&self.config.data_dir()?, method, path, body).await?)
    }

    /// Shows the progress if it differs from the last one.
    fn show(&self, shown: &mut String, progress: String) {
        if !self.json && *shown != progress {
            super::say(&progress);
            *shown = progress;
        }
    }

    /// Prints `json` with `--json`, otherwise `text`.
    fn print(&self, json: &impl Serialize, text: &str) {
        if self.json {
            super::print(&serde_json::to_string(json).unwrap_or_default());
        } else {
            super::print(text.trim_end());
        }
    }
}

const NOTHING: Option<&()> = None;

async fn status(StatusArgs { check, target }: &StatusArgs) -> Result<(), ClusterCliError> {
    let path = if *check { "/v1/status?fresh=true" } else { "/v1/status" };
    let status: Status = target.ask(Method::GET, path, NOTHING).await?;
    target.print(&status, &status.table());
    match status.problems().as_slice() {
        [only] if *check => Err(ClusterCliError::Unhealthy(only.clone())),
        [first, rest @ ..] if *check => Err(ClusterCliError::Unhealthy(format!("{first} (and {} more)", rest.len()))),
        _ => Ok(()),
    }
}

async fn transfer(args: &TransferArgs) -> Result<(), ClusterCliError> {
    let body = TransferLeader { partition: args.partition, node: args.node };
    let () = args.target.ask(Method::POST, "/v1/transfer-leader", Some(&body)).await?;
    args.target.print(&body, &format!("node {} leads partition {}", args.node, args.partition));
    Ok(())
}

async fn drain(args: &DrainArgs) -> Result<(), ClusterCliError> {
    let body = Drain { undo: args.undo, force: args.force };
    let mut now: DrainProgress = args.target.ask(Method::POST, "/v1/drain", Some(&body)).await?;
    let mut shown = None;
    while !args.undo && !matches!(now.phase, DrainPhase::Drained | DrainPhase::Serving) {
        if !args.target.json && shown.as_ref() != Some(&now) {
            super::say(&progress(&now));
        }
        shown = Some(now);
        tokio::time::sleep(QUERY_EVERY).await;
        now = args.target.ask(Method::GET, "/v1/drain", NOTHING).await?;
    }
    args.target.print(&now, &progress(&now));
    if now.warning.is_some() && !args.force { Err(ClusterCliError::Needed) } else { Ok(()) }
}

async fn spread(SpreadArgs { undo, force, target }: &SpreadArgs) -> Result<(), ClusterCliError> {
    let body = Spread { undo: *undo, force: *force };
    let mut now: SpreadStatus = target.ask(Method::POST, "/v1/spread", Some(&body)).await?;
    let mut shown = String::new();
    while !now.is_done() && now.spread != *undo {
        target.show(&mut shown, now.progress());
        tokio::time::sleep(QUERY_EVERY).await;
        now = target.ask(Method::GET, "/v1/spread", NOTHING).await?;
    }
    if now.spread == *undo {
        return Err(ClusterCliError::Reversed);
    }
    target.print(&now, &now.line());
    Ok(())
}

async fn remove(RemoveArgs { node, force, stolen, target }: &RemoveArgs) -> Result<(), ClusterCliError> {
    let removal = Change { what: What::Remove, node: *node, address: None, force: *force || *stolen };
    if !stolen {
        return change(target, removal).await;
    }
    let status: Status = target.ask(Method::GET, "/v1/status", NOTHING).await?;
    // The node may have been removed before, as a dead one.
    if status.nodes.iter().any(|member| member.node == *node) {
        settled(target, target.ask(Method::POST, "/v1/members", Some(&removal)).await?).await?;
    } else if !force
        && !rove_server_node::output::confirmed(&format!("Node {node} is no member. Was its disk stolen all the same?"))
    {
        return Err(ClusterCliError::Keys(format!(
            "node {node} is no member, so check its number. If it was removed before and is stolen, add --force for a new token"
        )));
    }
    super::say(&format!("node {node} is no longer a member of the cluster"));
    let keys = super::stolen::report_theft(&target.config).await?;
    super::stolen::print_steps(&target.config, &keys)
}

impl MemberArgs {
    async fn run(&self, what: What) -> Result<(), ClusterCliError> {
        let Self { node, address, force, target } = self;
        change(target, Change { what, node: *node, address: address.clone(), force: *force }).await
    }
}

/// Sends a change to the node, and waits until every partition has applied it.
async fn change(target: &Target, change: Change) -> Result<(), ClusterCliError> {
    let now = settled(target, target.ask(Method::POST, "/v1/members", Some(&change)).await?).await?;
    target.print(&now, &done(&change, &now));
    Ok(())
}

async fn settled(target: &Target, mut now: MembersStatus) -> Result<MembersStatus, ClusterCliError> {
    let mut shown = String::new();
    while !now.is_settled() {
        // This only adds to the progress, so its failure does not end the wait.
        let history = target.ask::<SpreadStatus>(Method::GET, "/v1/spread", NOTHING).await.ok();
        let history = history.filter(|history| history.to_fill > 0).map(|history| format!("; {}", history.progress()));
        target.show(&mut shown, now.progress() + &history.unwrap_or_default());
        tokio::time::sleep(QUERY_EVERY).await;
        now = target.ask(Method::GET, "/v1/members", NOTHING).await?;
    }
    Ok(now)
}

/// Describes the result of a change. In a cluster of more than three nodes, a node has a replica of
/// every partition and votes in some.
fn done(change: &Change, now: &MembersStatus) -> String {
    let Change { what, node, .. } = change;
    let votes = now.groups.iter().filter(|group| group.voters.contains(node)).count();
    let state = format!("it has a replica of all {} partitions and votes in {votes}", now.groups.len());
    match what {
        What::Add => format!("node {node} has joined the cluster: {state}"),
        What::Replace => format!("node {node} has been replaced: {state}"),
        What::Remove => format!("node {node} is no longer a member of the cluster"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_server_services::cluster::status::GroupStatus;

    #[test]
    fn the_result_counts_the_partitions_in_which_the_node_votes() {
        let group = |voters: &[u64], learners: &[u64]| GroupStatus {
            nodes: voters.to_vec(),
            voters: voters.to_vec(),
            learners: learners.to_vec(),
            settled: true,
        };
        let groups = vec![group(&[1, 2, 3], &[4]), group(&[2, 3, 4], &[1]), group(&[1, 3, 4], &[2])];
        let now = MembersStatus { groups, ..MembersStatus::default() };
        let result = |what, node| done(&Change { what, node, address: None, force: false }, &now);
        assert_eq!(
            result(What::Add, 4),
            "node 4 has joined the cluster: it has a replica of all 3 partitions and votes in 2"
        );
        assert_eq!(
            result(What::Replace, 3),
            "node 3 has been replaced: it has a replica of all 3 partitions and votes in 3"
        );
        assert_eq!(result(What::Remove, 5), "node 5 is no longer a member of the cluster");
    }
}
