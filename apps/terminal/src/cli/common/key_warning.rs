//! Tells the user that another device has changed the account's keys or its history code.

use std::sync::Once;

use rove_client::{Client, KeyWarning};

/// Returns the name of a warning in JSON.
pub fn name(warning: KeyWarning) -> &'static str {
    match warning {
        KeyWarning::KeysReset => "keys_reset",
        KeyWarning::RecoveryRemoved => "recovery_removed",
        KeyWarning::RecoveryReplaced => "recovery_replaced",
        _ => "unknown",
    }
}

/// Prints the warning of the device, at most once for each command.
pub fn print(client: &Client) {
    static PRINTED: Once = Once::new();
    if let Some(warning) = client.key_warning() {
        let end = if warning == KeyWarning::KeysReset { "" } else { " `rove encryption dismiss` ends this warning." };
        PRINTED.call_once(|| note!("rove: warning: {warning}{end}"));
    }
}
