//! Switches Web Push on for every node that has a push key.
//!
//! `rove-server init` writes only the key. A `[push]` table in its file would collide with the one
//! that operators and their scripts add at the end.

use std::path::Path;

use toml::{Table, Value};

use super::environment::{get, set};

/// The name of the key, beside the configuration file.
pub const WEB_PUSH_KEY: &str = "web-push.pem";

/// Adds the settings of Web Push that `table` lacks, if it names a key or `dir` has that of `init`.
/// `table` has the variables of the environment already. `is_prepared` means that the node has the
/// authority of its `init`, so its peers have joined it.
pub(super) fn add_default(table: &mut Table, dir: &Path, is_prepared: bool) {
    if get(table, "push.key_file").is_none() {
        // Fixed peers have each run `init`, so their keys differ. `join` copies the first node's key.
        let peers = get(table, "cluster.peers").and_then(Value::as_array).map_or(0, Vec::len);
        if (peers > 1 && !is_prepared) || !dir.join(WEB_PUSH_KEY).exists() {
            return;
        }
        set(table, "push.key_file", WEB_PUSH_KEY.into());
    }
    if get(table, "push.web.contact").is_none() {
        let advertise = get(table, "advertise").and_then(Value::as_str).unwrap_or_default();
        set(table, "push.web.contact", rove_push::Web::default_contact(advertise).into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Source;

    #[test]
    fn a_push_key_enables_web_push_unless_the_file_switches_it_off() {
        let dir = tempfile::tempdir().unwrap();
        let source = Source { file: Some(dir.path().join("rove.toml")), ..Source::default() };
        let contact = |text: &str| Some(source.parse(text).unwrap().push?.web.filter(|web| web.enabled)?.contact);
        assert_eq!(contact(""), None, "a node of an earlier release has no key");
        std::fs::write(dir.path().join(WEB_PUSH_KEY), "").unwrap();
        assert_eq!(contact("").unwrap(), "mailto:rove@localhost");
        assert_eq!(contact("advertise = 'chat.example:7683'").unwrap(), "https://chat.example");
        for text in ["[push]\nkey_file = 'other.pem'", "[push.webhook]\nenabled = true"] {
            assert!(contact(text).is_some(), "{text}");
            assert_eq!(contact(&format!("{text}\n[push.web]\nenabled = false")), None, "{text}");
        }
        let cluster = "[cluster]\nname = 'a'\nca = 'a'\ncertificate = 'a'\nkey = 'a'\n\
                       peers = [{ node = 1, address = 'a:1' }";
        assert!(contact(&format!("{cluster}]")).is_some());
        assert_eq!(contact(&format!("{cluster}, {{ node = 2, address = 'b:1' }}]")), None);
    }
}
