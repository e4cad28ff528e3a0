//! The owner's side: finds the cutters, and gives them orders.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use rove_core::backup::{LogEnd, cutter};
use rove_core::versioned;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::interconnect::{CallError, Interconnect, Pipe};
use rove_server_node::storage::stores::Stores;

use super::{Order, Reply, Talk, VERSION, decode};
use crate::backup::BackupError;
use crate::backup::source::Source;

/// How long a node may take to say what it has. One that hangs must not delay the backup.
const SURVEY_WITHIN: Duration = Duration::from_secs(5);
/// How long a cutter may be silent. Its longest step is to catch up with its leaders.
const REPLY_WITHIN: Duration = Duration::from_secs(600);

/// What holds for all cutters of a backup.
pub(in crate::backup) struct Terms {
    pub(in crate::backup) alone: bool,
    /// The key that names objects.
    pub(in crate::backup) names: [u8; 32],
    pub(in crate::backup) mb_per_s: u64,
}

/// Another node that has captured partitions. Dropping it releases them.
pub(in crate::backup) struct Cutter<'a> {
    pub(in crate::backup) node: NodeId,
    pub(in crate::backup) partitions: Vec<PartitionId>,
    pub(in crate::backup) apply_version: u16,
    talk: Talk<'a>,
}

impl Cutter<'_> {
    pub(in crate::backup) fn order(&mut self, order: &Order) -> Result<(), BackupError> {
        self.talk.send(order, REPLY_WITHIN).map_err(|why| self.failed(why))
    }

    pub(in crate::backup) fn reply(&mut self) -> Result<Reply, BackupError> {
        match self.talk.next(REPLY_WITHIN) {
            Ok(Reply::Failed(why)) | Err(why) => Err(self.failed(why)),
            Ok(reply) => Ok(reply),
        }
    }

    pub(in crate::backup) fn unexpected(&self) -> BackupError {
        self.failed("its answer does not fit the question".to_owned())
    }

    fn failed(&self, why: String) -> BackupError {
        self.talk.source.stopped().unwrap_or(BackupError::Cutter { node: self.node, why })
    }
}

/// Returns the partitions that this node cuts, and the cutters of all others. A node that has all
/// history asks nobody.
pub(in crate::backup) fn choose<'a>(
    source: &'a Source<'a>,
    stores: &Stores,
    terms: &Terms,
) -> Result<(Vec<PartitionId>, Vec<Cutter<'a>>), BackupError> {
    let all: Vec<_> = (1..=stores.partitions).map(PartitionId).collect();
    let thin = stores.thin().map_err(BackupError::Source)?;
    let lacks_none = || stores.whole(false).map(|whole| whole.len() == all.len()).map_err(BackupError::Source);
    let transport = match source {
        Source::Running { node, transport: Some(transport), .. }
            if !thin.is_empty() || (node.is_spread() && !lacks_none()?) =>
        {
            transport
        }
        _ => return thin.first().map_or(Ok((all, Vec::new())), |thin| Err(BackupError::StoppedThin(*thin))),
    };
    // Each round ends, or adds a node here.
    let mut failed = BTreeMap::new();
    loop {
        let me = transport.node();
        let mut cutters = BTreeMap::new();
        let mut whole = BTreeMap::from([(me, stores.whole(terms.alone).map_err(BackupError::Source)?)]);
        for (node, answer) in source.block_on(survey(transport, &failed, terms.alone))? {
            match answer {
                Ok((pipe, partitions)) => {
                    whole.insert(node, partitions);
                    let talk = Talk { pipe, source };
                    cutters.insert(node, Cutter { node, partitions: Vec::new(), apply_version: 0, talk });
                }
                Err(why) => _ = failed.insert(node, why),
            }
        }
        let mut own = Vec::new();
        for partition in all.iter().copied() {
            let of_node = |(node, whole): (&NodeId, &Vec<(PartitionId, LogEnd)>)| {
                whole.iter().find(|(whole, _)| *whole == partition).map(|(_, end)| (*node, *end))
            };
            let node = cutter(me, partition, &whole.iter().filter_map(of_node).collect());
            let node = node.ok_or_else(|| BackupError::NoHistory { partition, why: reasons(&failed) })?;
            cutters.get_mut(&node).map_or(&mut own, |cutter| &mut cutter.partitions).push(partition);
        }
        let mut cutters: Vec<_> = cutters.into_values().filter(|cutter| !cutter.partitions.is_empty()).collect();
        match capture(&mut cutters, terms) {
            Ok(()) => return Ok((own, cutters)),
            Err(BackupError::Cutter { node, why }) => _ = failed.insert(node, why),
            Err(error) => return Err(error),
        }
    }
}

fn reasons(failed: &BTreeMap<NodeId, String>) -> String {
    let reasons: Vec<_> = failed.iter().map(|(node, why)| format!("node {node}: {why}")).collect();
    if reasons.is_empty() { "no node has all of it".to_owned() } else { reasons.join("; ") }
}

type Surveyed = Result<(Pipe, Vec<(PartitionId, LogEnd)>), String>;

async fn survey(transport: &Interconnect, failed: &BTreeMap<NodeId, String>, alone: bool) -> Vec<(NodeId, Surveyed)> {
    let ask = async |node: NodeId| -> Surveyed {
        let asking = async {
            let mut pipe = transport.open_pipe(node).await?;
            pipe.send(versioned::encode(VERSION, &Order::Survey { alone }).into()).await?;
            pipe.next().await.map(|reply| (pipe, reply))
        };
        let asked = tokio::time::timeout(SURVEY_WITHIN, asking).await.unwrap_or(Err(CallError::Timeout));
        let (pipe, reply) = asked.map_err(|error| error.to_string())?;
        match decode(&reply)? {
            Reply::Whole(whole) => Ok((pipe, whole)),
            Reply::Failed(why) => Err(why),
            _ => Err("its answer does not fit the question".to_owned()),
        }
    };
    let nodes = transport.peers().into_iter().map(|peer| peer.node).filter(|node| !failed.contains_key(node));
    let ask = &ask;
    join_all(nodes.map(|node| async move { (node, ask(node).await) })).await
}

fn capture(cutters: &mut [Cutter<'_>], terms: &Terms) -> Result<(), BackupError> {
    for cutter in cutters.iter_mut() {
        let partitions = cutter.partitions.clone();
        cutter.order(&Order::Capture { partitions, names: terms.names, mb_per_s: terms.mb_per_s })?;
    }
    for cutter in cutters {
        let Reply::Captured(apply_version) = cutter.reply()? else { return Err(cutter.unexpected()) };
        cutter.apply_version = apply_version;
    }
    Ok(())
}
