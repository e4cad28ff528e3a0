//! The command `rove devices`.

use std::path::Path;

use jiff::tz::TimeZone;
use rove_client::Client;
use rove_client::ids::DeviceId;
use rove_client::registry::ErrorCode;
use serde_json::json;

use crate::cli::common::error::Failure;
use crate::cli::common::output::{local, print_json, print_line};
use crate::cli::common::profile;
use crate::wrap::clean_line;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  rove devices                           lists them, and which have encryption keys; * is this one
  rove devices --remove 3112247493       logs out a lost device

A removed device gets no new messages, and cannot open new encrypted ones.")]
pub struct DevicesArgs {
    /// Log out the device with this number, and list the others
    #[arg(long, value_name = "NUMBER")]
    remove: Option<DeviceId>,

    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

pub async fn run(at: Option<&Path>, args: &DevicesArgs) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let result = async {
        if let Some(device) = args.remove {
            remove(&client, device).await?;
        }
        list(&client, args.json).await
    };
    let result = result.await;
    client.close().await;
    result
}

async fn remove(client: &Client, device: DeviceId) -> Result<(), Failure> {
    if device == client.device() {
        return Err(Failure::usage(format!("{device} is this device: use `rove log-out`")));
    }
    match client.revoke_device(device).await {
        Err(error) if error.code() == ErrorCode::NotFound => {
            return Err(Failure::rejected(format!("your account has no device {device}: see `rove devices`")));
        }
        removed => removed?,
    }
    note!("rove: device {device} is logged out");
    // The device is logged out, even if this question fails.
    if client.recovery_status().await.is_ok_and(|status| status.is_some()) {
        note!("rove: if it was stolen, replace your history code too: `rove encryption recovery new`");
    }
    Ok(())
}

async fn list(client: &Client, as_json: bool) -> Result<(), Failure> {
    for info in client.device_details().await? {
        let is_this = info.device == client.device();
        if as_json {
            print_json(&json!({
                "device": info.device.0,
                "name": info.name,
                "this": is_this,
                "created_ms": info.created_ms,
                "has_keys": info.has_keys,
            }))?;
        } else {
            let mark = if is_this { "*" } else { " " };
            let name = clean_line(&info.name);
            let since = local(info.created_ms, &TimeZone::system());
            let keys =
                info.has_keys.map_or("", |has| if has { ", has encryption keys" } else { ", no encryption keys" });
            print_line(&format!("{mark} {}  {name}  (logged in {since}{keys})", info.device))?;
        }
    }
    Ok(())
}
