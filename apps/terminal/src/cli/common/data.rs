//! The data of apps: the flags that give it to a message, and its fields in JSON.

use std::collections::BTreeSet;
use std::sync::Mutex;

use clap::Args;
use rove_client::ids::AccountId;
use rove_client::{Client, ConnectionState, CustomData};
use serde_json::{Value, json};

use super::error::Failure;
use super::waiting;

#[derive(Debug, Args)]
pub struct DataArgs {
    /// Data for apps, which may show it in place of the text; at most 4,096 bytes
    #[arg(long, value_name = "JSON", allow_negative_numbers = true)]
    data: Option<String>,

    /// The app's name for this sort of data
    #[arg(long, value_name = "TYPE", requires = "data")]
    data_type: Option<String>,
}

impl DataArgs {
    pub fn is_empty(&self) -> bool {
        self.data.is_none()
    }

    /// Returns the data. `null` without a type is none.
    pub fn checked(&self) -> Result<Option<CustomData>, Failure> {
        match (self.data_type.clone(), self.data.clone()) {
            (Some(data_type), Some(json)) => {
                CustomData::new(data_type, json).checked().map(Some).map_err(|error| Failure::usage(error.to_string()))
            }
            (None, Some(json)) if json.trim() != "null" => {
                Err(Failure::usage("--data needs a type: add --data-type TYPE"))
            }
            _ => Ok(None),
        }
    }
}

/// Parses data that the library has checked.
pub fn parsed(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_default()
}

/// Loads the profile that [`with_data`] needs, once in a run. Offline, the stored one counts.
pub async fn load_author(client: &Client, author: AccountId) {
    static ASKED: Mutex<BTreeSet<AccountId>> = Mutex::new(BTreeSet::new());
    let is_connected = matches!(*client.state().borrow(), ConnectionState::Connected { .. });
    let is_known = client.is_bot(author) || client.user_id(author).is_some();
    let is_due = is_connected && !is_known && ASKED.lock().is_ok_and(|asked| !asked.contains(&author));
    if is_due {
        let loaded = waiting::within(client, super::target::TIMEOUT, client.profile(author)).await;
        if let (Ok(_), Ok(mut asked)) = (loaded, ASKED.lock()) {
            asked.insert(author);
        }
    }
}

/// Adds the data of a message, and what a script needs to trust it.
pub fn with_data(mut value: Value, client: &Client, author: AccountId, data: Option<CustomData>) -> Value {
    value["data"] = json!(data.as_ref().map(|data| parsed(&data.json)));
    value["data_type"] = json!(data.map(|data| data.data_type));
    value["bot"] = json!(client.is_bot(author));
    value["user_id"] = json!(client.user_id(author));
    value
}
