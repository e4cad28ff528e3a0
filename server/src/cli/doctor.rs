//! `rove-server doctor`: looks for faults of a node and its machine.

use clap::Args;

use super::{ConfigArgs, print};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server doctor --config /etc/rove/rove.toml
  rove-server doctor --config rove.toml --json | jq '.findings[] | select(.level == \"fault\")'

Checks the configuration, the owners and modes of files, the certificates, the clock, the disk, the
limits of the system, the other nodes, the proxy and the backups. The node may run or not.

Run it as the node's user, or as root: it then becomes that user. It changes nothing.

The exit code is 1 if there is a fault, and otherwise 0. Advice is no fault.")]
pub(super) struct DoctorArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DoctorError {
    #[error("the runtime cannot start: {0}")]
    Runtime(#[from] std::io::Error),
    #[error("the doctor has found faults: {}", .0.join(", "))]
    Faults(Vec<&'static str>),
}

pub(super) fn run(args: &DoctorArgs) -> Result<(), DoctorError> {
    let report = crate::doctor::examine(&args.config.source())?;
    if args.json {
        print(&serde_json::to_string(&report).unwrap_or_default());
    } else {
        print(report.to_string().trim_end());
    }
    let faults = report.faults();
    if faults.is_empty() { Ok(()) } else { Err(DoctorError::Faults(faults)) }
}
