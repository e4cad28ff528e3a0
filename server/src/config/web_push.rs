//! Web Push for a node whose configuration has no `[push]`.
//!
//! `rove-server init` writes only the key. A `[push]` table in its file would collide with the one
//! that operators and their scripts add at the end.

use std::path::Path;

use toml::{Table, Value};

use super::environment::set;

/// The name of the key, beside the configuration file.
pub const WEB_PUSH_KEY: &str = "web-push.pem";

/// Adds the settings of Web Push to those of a file without `[push]`, if `dir` has the key. `table`
/// has the variables of the environment already, which keep their values. `is_prepared` means that
/// the node has the authority of its `init`, so its peers have joined it.
pub(super) fn add_default(table: &mut Table, dir: &Path, is_prepared: bool) {
    let get = |key: &str| {
        let (first, rest) = key.split_once('.').unwrap_or((key, ""));
        rest.split_terminator('.').try_fold(table.get(first)?, |outer, name| outer.get(name))
    };
    // Fixed peers have each run `init`, so their keys differ. `join` copies the first node's key.
    let has_fixed_peers = get("cluster.peers").and_then(Value::as_array).is_some_and(|peers| peers.len() > 1);
    if (has_fixed_peers && !is_prepared) || get("push.key_file").is_some() || !dir.join(WEB_PUSH_KEY).exists() {
        return;
    }
    let own = || rove_push::Web::default_contact(get("advertise").and_then(Value::as_str).unwrap_or_default()).into();
    let contact = get("push.web.contact").cloned().unwrap_or_else(own);
    set(table, "push.key_file", WEB_PUSH_KEY.into());
    set(table, "push.web.contact", contact);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Source;

    #[test]
    fn the_key_of_init_enables_web_push_unless_the_file_decides() {
        let dir = tempfile::tempdir().unwrap();
        let source = Source { file: Some(dir.path().join("rove.toml")), ..Source::default() };
        let contact = |text: &str| Some(source.parse(text).unwrap().push?.web?.contact);
        assert_eq!(contact(""), None, "a node of an earlier release has no key");
        std::fs::write(dir.path().join(WEB_PUSH_KEY), "").unwrap();
        assert_eq!(contact("").unwrap(), "mailto:rove@localhost");
        assert_eq!(contact("advertise = 'chat.example:7683'").unwrap(), "https://chat.example");
        assert_eq!(contact("[push]\nkey_file = 'other.pem'"), None);
        let cluster = "[cluster]\nname = 'a'\nca = 'a'\ncertificate = 'a'\nkey = 'a'\n\
                       peers = [{ node = 1, address = 'a:1' }";
        assert!(contact(&format!("{cluster}]")).is_some());
        assert_eq!(contact(&format!("{cluster}, {{ node = 2, address = 'b:1' }}]")), None);
    }
}
