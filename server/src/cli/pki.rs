//! `rove-server pki`: creates the certificates with which nodes authenticate each other.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::pki::{self, NODE_DAYS};

use super::{CliError, container};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server pki ca --cluster chat --out ca            once, on one machine
  rove-server pki node --ca ca --node 1 --out node-1    for each node; then copy node-1 to it

`init`, `cluster invite` and `join` need none of this. Use it for a CA that no node has.
Keep ca.key secret and away from the nodes: with it, anyone can add a node to the cluster.

To renew a certificate, run `pki node` with a new directory, and replace the files of the node. A
running node reads the new files.")]
pub(super) struct PkiArgs {
    #[command(subcommand)]
    command: PkiCommand,
}

#[derive(Debug, Subcommand)]
enum PkiCommand {
    /// Create the CA of a cluster: ca.pem, ca.key, ca.cluster
    Ca(CaArgs),
    /// Create the certificate of a node: node-N.pem and node-N.key, with a copy of ca.pem
    Node(NodeArgs),
    /// Create the files that all nodes of a cluster of containers share
    Shared(container::SharedArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server pki ca --cluster chat --out ca")]
struct CaArgs {
    /// Name of the cluster: a-z, 0-9 and -
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// Directory to write to; created if it does not exist. Existing files are not overwritten
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    out: PathBuf,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server pki node --ca ca --node 1 --out node-1
  rove-server pki node --ca ca --node 1 --out node-1-renewed --days 365")]
struct NodeArgs {
    /// Directory of the CA, from `pki ca`
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    ca: PathBuf,
    /// The id of the node, as in node_id
    #[arg(long, value_name = "N")]
    node: NodeId,
    /// Directory to write to; created if it does not exist. Existing files are not overwritten
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    out: PathBuf,
    /// Days for which the certificate is valid
    #[arg(long, value_name = "DAYS", default_value_t = NODE_DAYS, value_parser = clap::value_parser!(u32).range(1..=3_650))]
    days: u32,
}

pub(super) fn run(args: &PkiArgs) -> Result<(), CliError> {
    let written = match &args.command {
        PkiCommand::Ca(CaArgs { cluster, out }) => pki::make_authority(out, cluster)?,
        PkiCommand::Node(NodeArgs { ca, node, out, days }) => pki::make_node(ca, *node, out, *days)?,
        PkiCommand::Shared(args) => return Ok(container::make_shared(args)?),
    };
    super::say(&format!("wrote {} and {}", written.certificate.display(), written.key.display()));
    Ok(())
}
