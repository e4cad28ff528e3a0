//! The section `[policy]`, and the settings of a server for an app.

use std::error::Error;

use rove_protocol::message::Policy;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{ConfigError, Environment, WEB_PUSH_KEY, edit, wrong};

/// The rights of users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[expect(clippy::struct_excessive_bools, reason = "the switches are independent")]
pub struct PolicySection {
    pub create_conversations: bool,
    pub find_accounts: bool,
    pub edit_profile: bool,
    pub leave: bool,
    pub delete_account: bool,
    pub block_bots: bool,
    pub encryption: bool,
    pub signals: bool,
    pub cross_backends: bool,
    pub browse: bool,
}

impl Default for PolicySection {
    fn default() -> Self {
        Self {
            create_conversations: true,
            find_accounts: true,
            edit_profile: true,
            leave: true,
            delete_account: true,
            block_bots: true,
            encryption: true,
            signals: false,
            cross_backends: false,
            browse: false,
        }
    }
}

impl PolicySection {
    /// The policy of `--app`: the backend decides everything.
    pub const APP: Self = Self {
        create_conversations: false,
        find_accounts: false,
        edit_profile: false,
        leave: false,
        delete_account: false,
        block_bots: false,
        encryption: false,
        signals: true,
        cross_backends: false,
        browse: false,
    };

    /// Applies the variables `ROVE_POLICY_…`, for a node that reads no other settings.
    pub fn with_variables(self, environment: &Environment) -> Result<Self, ConfigError> {
        let mut table = Table::from_iter([("policy".to_owned(), self.table().into())]);
        environment.of_table("policy").merge(&mut table)?;
        table["policy"].clone().try_into().map_err(|error| wrong("policy", &table["policy"], error.message()))
    }

    fn table(self) -> Table {
        // Cannot fail: all fields are switches.
        Table::try_from(self).unwrap_or_default()
    }
}

impl From<PolicySection> for Policy {
    fn from(section: PolicySection) -> Self {
        let mut policy = Self::default();
        policy.create_conversations = section.create_conversations;
        policy.find_accounts = section.find_accounts;
        policy.edit_profile = section.edit_profile;
        policy.leave = section.leave;
        policy.delete_account = section.delete_account;
        policy.block_bots = section.block_bots;
        policy.encryption = section.encryption;
        policy.signals = section.signals;
        policy.cross_backends = section.cross_backends;
        policy.browse = section.browse && section.find_accounts && section.create_conversations;
        policy
    }
}

/// Turns the commented configuration of a new node into that of `init --app`.
pub fn for_app(commented: &str, advertise: &str) -> Result<String, Box<dyn Error>> {
    let mut text = edit::with_value(commented, "accounts.sign_up", &"closed".into())?;
    for (name, value) in PolicySection::APP.table() {
        text = edit::with_value(&text, &format!("policy.{name}"), &value)?;
    }
    let contact = Value::from(rove_push::Web::default_contact(advertise));
    Ok(format!(
        r#"{text}
[push]
key_file = "{WEB_PUSH_KEY}"
# For a back end in a private network: its name or its network, such as ["10.0.0.0/24"].
# allow = []

[push.web]
contact = {contact}

# The calls to the back end: its events, and the check before delivery.
[push.webhook]
enabled = true
# ports = [443]
"#
    ))
}
