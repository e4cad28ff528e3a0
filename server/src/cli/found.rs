//! `rove-server cluster init`: founds the cluster of nodes that list each other in `cluster.peers`.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_services::cluster::founding::FoundingOrder;
use rove_server_services::config::ConfigError;

use super::{ConfigArgs, print, say};
use crate::user::{become_owner, owner};

const ASK_EVERY: Duration = Duration::from_millis(100);
/// How long the command waits for the other nodes: enough to schedule their containers.
const WAITS_FOR: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster init --config rove.toml
  kubectl exec rove-1 -- rove-server cluster init

Nodes that list each other in cluster.peers wait with their empty disks, because a failed restore
or a lost volume looks the same. Run this once, on one of them. The others join it. If the node
does not run yet, it founds the cluster at its start.

A single server and its `cluster invite` need no `cluster init`.")]
pub(super) struct FoundArgs {
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum FoundError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("this node has no other cluster.peers, so it needs no `cluster init`; add nodes with `cluster invite`")]
    Alone,
    #[error("this node belongs to a cluster already; to start over without its data, delete data_dir and rove.founded")]
    Founded,
    #[error("cannot write to {0}: {1}; run this command as the user that runs the node")]
    Write(PathBuf, std::io::Error),
    #[error("no cluster was founded: {0}")]
    NotFounded(String),
}

pub(super) async fn run(args: &FoundArgs) -> Result<(), FoundError> {
    let source = args.config.source();
    let config = source.read()?;
    let cluster = config.cluster.as_ref().filter(|cluster| cluster.peers.len() > 1).ok_or(FoundError::Alone)?;
    let data_dir = &config.data_dir;
    let alive = || ask::<()>(data_dir, Method::GET, "/v1/alive", None::<&()>);
    if !cluster.may_found || source.founded().is_some() || alive().await.is_ok() {
        return Err(FoundError::Founded);
    }
    become_owner(owner(data_dir).or_else(|| owner(source.file.as_deref()?)));
    let order = FoundingOrder::of(data_dir);
    order.give().map_err(|error| FoundError::Write(data_dir.clone(), error))?;
    let began = Instant::now();
    let mut shown = String::new();
    loop {
        tokio::time::sleep(ASK_EVERY).await;
        let why = match alive().await {
            Ok(()) => break,
            Err(AdminError::NotRunning { .. }) if order.is_given() => {
                print("the node founds the cluster when it and all its peers have started");
                return Ok(());
            }
            Err(AdminError::Waiting(why)) => why,
            Err(error) => return Err(error.into()),
        };
        if (!order.is_given() && why.contains("to be admitted")) || began.elapsed() > WAITS_FOR {
            order.withdraw();
            return Err(FoundError::NotFounded(why));
        }
        if why != shown && why.contains("to form the cluster") {
            say(&why);
            shown = why;
        }
    }
    print("the cluster is founded, and the other nodes join it");
    Ok(())
}
