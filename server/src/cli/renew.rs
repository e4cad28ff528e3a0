//! `rove-server renew`: orders a new certificate by ACME now.

use std::time::Duration;

use clap::Args;
use http::Method;
use rove_server_api::admin::client::ask;
use rove_server_node::output::Progress;
use rove_server_services::acme::Renewal;
use rove_server_services::backup::time;

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print};

const PATH: &str = "/v1/acme/renew";
const ASK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server renew --config /etc/rove/rove.toml

Run this on any node, for example after the CA has revoked the certificate. The key and the
pin stay. The command returns when this node serves the new certificate. If it fails or is
interrupted, the nodes keep trying. CAs limit renewals: Let's Encrypt allows five a week.")]
pub(super) struct RenewArgs {
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) fn command(args: &RenewArgs) -> Result<(), ClusterCliError> {
    let dir = args.config.data_dir()?;
    let mut progress = Progress::default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(ClusterCliError::Runtime)?.block_on(async {
        let mut method = Method::POST;
        loop {
            match ask(&dir, std::mem::replace(&mut method, Method::GET), PATH, None::<&()>).await? {
                Renewal::Done { expires } => {
                    print(&format!("the new certificate is in use, and valid until {}", time(expires * 1_000)));
                    return Ok(());
                }
                Renewal::Failed { error } => return Err(ClusterCliError::NotRenewed(error)),
                Renewal::Waiting { reason } => progress.show(format_args!("waiting for {reason}")),
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    })
}
