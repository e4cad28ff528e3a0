//! `rove-server health`: reports by its exit code whether this node is ready.
//!
//! It asks the admin socket, so it works with any certificate and behind a load balancer.

use clap::Args;
use http::Method;
use rove_server_api::admin::client::AdminError;
use rove_server_api::admin::status::Status;

use super::admin::{AdminCliError, asked};
use super::{ConfigArgs, print};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server health
  rove-server health --live
  docker exec rove rove-server health

This is the health check of a container. The exit code is 0 if this node is ready for clients, and
otherwise 1, with the reason. `rove-server cluster status --check` checks all nodes.")]
pub(super) struct HealthArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Be a liveness probe: fail only if the node is stuck, and not while it starts.
    #[arg(long)]
    live: bool,
    /// Ask the client port of this node of a whole cluster instead, without a configuration. Repeat
    /// it for each node. The check passes if all members are ready, as before an upgrade
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "live", requires = "nodes")]
    at: Vec<String>,
    /// With --at: fail if a member has a higher id, because its pod is about to be deleted
    #[arg(long, value_name = "N", requires = "at")]
    nodes: Option<u64>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum HealthError {
    #[error(transparent)]
    Ask(#[from] AdminCliError),
    #[error("the node is {0}")]
    NotReady(String),
    #[error("{0}")]
    Cluster(String),
}

pub(super) fn command(args: &HealthArgs) -> Result<(), HealthError> {
    if let Some(nodes) = args.nodes {
        super::admin::runtime()?
            .block_on(super::members_ready::check(&args.at, nodes))
            .map_err(HealthError::Cluster)?;
        print("all members are ready");
        return Ok(());
    }
    if args.live {
        return liveness(&args.config);
    }
    let status: Status = asked(&args.config, Method::GET, "/v1/status", None::<&()>)?;
    let own = status.nodes.into_iter().find(|node| node.node == status.node);
    match own.map(|own| (own.state, own.reason)) {
        Some((state, _)) if state == "ready" => {
            print(&state);
            Ok(())
        }
        Some((state, Some(reason))) => Err(HealthError::NotReady(format!("{state}: {reason}"))),
        Some((state, None)) => Err(HealthError::NotReady(state)),
        None => Err(HealthError::NotReady("no member of its cluster".to_owned())),
    }
}

fn liveness(config: &ConfigArgs) -> Result<(), HealthError> {
    print(match asked::<()>(config, Method::GET, "/v1/alive", None::<&()>) {
        Ok(()) => "alive",
        // The socket exists only when the data is open. A restart would begin that work again.
        Err(AdminCliError::Admin(AdminError::NotRunning { .. })) => "starting, or not running",
        Err(AdminCliError::Admin(AdminError::Waiting(_))) => "starting",
        Err(error) => return Err(error.into()),
    });
    Ok(())
}
