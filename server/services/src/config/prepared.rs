//! The table `[cluster]` that `rove-server init` prepares: `rove.cluster.toml` beside `rove.toml`.
//!
//! It has a file of its own because operators and scripts append a `[cluster]` to `rove.toml`, and
//! TOML allows each table once. A configuration that names a cluster ignores the file.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;
use toml::{Table, Value};

use super::{ClusterSection, ConfigError, Source, edit, spelling};

/// The directory beside the configuration with the files of the cluster's authority.
pub const AUTHORITY: &str = "cluster-ca";
const MAY_FOUND: &str = "cluster.may_found";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Prepared {
    cluster: ClusterSection,
}

/// Returns the path of the file that belongs to the configuration `config`.
pub fn path(config: &Path) -> PathBuf {
    config.with_extension("cluster.toml")
}

/// Returns the text of the file.
pub fn text(name: &str, listen: SocketAddr, address: Option<&str>) -> String {
    let address = address.map_or_else(
        || format!("# address = \"chat1.example:{}\"", listen.port()),
        |address| format!("address = {}", Value::from(address)),
    );
    format!(
        r#"# The cluster of this node. `rove-server cluster invite` lets other machines join it.
#
# Keys of [cluster] in rove.toml override these. If it has a name, this file is not read.
[cluster]
name = "{name}"

# The UDP port for other nodes. It is closed until the first `rove-server cluster invite`.
listen = "{listen}"

# The host:port at which other nodes reach this port.
{address}

# The node signs its own certificate with this authority.
ca = "{AUTHORITY}/ca.pem"
ca_key = "{AUTHORITY}/ca.key"

# Whether an empty data directory begins a new cluster. The first invitation sets this to false.
may_found = true
"#
    )
}

impl Source {
    /// Adds the prepared keys that `table` lacks. Returns whether the file is in use.
    pub(super) fn add_prepared(&self, table: &mut Table) -> Result<bool, ConfigError> {
        let names_cluster = table.get("cluster").is_some_and(|own| !own.is_table() || own.get("name").is_some());
        if names_cluster {
            return Ok(false);
        }
        let Some(path) = self.file.as_deref().map(path) else { return Ok(false) };
        // A script may give a node only the files that it needs alone. A member of a larger cluster
        // then refuses to start.
        let text = match super::read(&path) {
            Ok(text) => text,
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) => {
                return Ok(false);
            }
            Err(source) => return Err(ConfigError::Read { path, source }),
        };
        let wrong = |(source, hint)| ConfigError::Parse { path: path.clone(), source: Box::new(source), hint };
        let mut prepared: Table = spelling::parse(&text).map_err(wrong)?;
        spelling::clean(&mut prepared, self.dir())?;
        // Only an error in the text has a line.
        let located = |error| wrong((toml::from_str::<Prepared>(&text).err().unwrap_or(error), ""));
        let Prepared { cluster } = prepared.try_into().map_err(located)?;
        let is_readable = |file: &PathBuf| fs::File::open(self.dir().join(file)).is_ok();
        if cluster.is_alone() && !cluster.ca_key.iter().chain([&cluster.ca]).all(is_readable) {
            return Ok(false);
        }
        let mut keys = Table::try_from(cluster).unwrap_or_default();
        if let Some(Value::Table(own)) = table.remove("cluster") {
            keys.extend(own);
        }
        table.insert("cluster".to_owned(), keys.into());
        Ok(true)
    }

    /// Writes `may_found = false` to the file that has `[cluster]`.
    pub(crate) fn stop_founding(&self) -> Result<(), String> {
        let founding = || self.read().map(|config| config.cluster.filter(ClusterSection::is_alone));
        let write = || -> Result<(), Box<dyn std::error::Error>> {
            let Some(cluster) = founding()? else { return Ok(()) };
            if cluster.is_prepared
                && let Some(path) = self.file.as_deref().map(path)
            {
                let text = edit::with_value(&super::read(&path)?, MAY_FOUND, &false.into())?;
                edit::replace(&path, &text).map_err(|error| format!("{}: {error}", path.display()))?;
            }
            if founding()?.is_some() { edit::set_value(self, MAY_FOUND, &false.into()) } else { Ok(()) }
        };
        write().map_err(|error| {
            format!("the node cannot set {MAY_FOUND} = false in its configuration ({error}); set it, and try again")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_server_node::interconnect::pki;

    fn prepared(config: &str) -> (tempfile::TempDir, Source) {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("rove.toml");
        pki::make_authority(&dir.path().join(AUTHORITY), "first").unwrap();
        fs::write(path(&file), text("first", "127.0.0.1:9".parse().unwrap(), None)).unwrap();
        fs::write(&file, config).unwrap();
        (dir, Source { file: Some(file), ..Source::default() })
    }

    #[test]
    fn the_configuration_overrides_keys_or_replaces_the_whole_table() {
        let (_dir, source) = prepared("[cluster]\nkeep_log = 5\n");
        let cluster = source.load().unwrap().cluster.unwrap();
        assert_eq!((cluster.name.as_str(), cluster.keep_log, cluster.is_alone()), ("first", 5, true));

        let (_dir, source) = prepared("[cluster]\nname = \"own\"\nca = \"a\"\ncertificate = \"b\"\nkey = \"c\"\n");
        let cluster = source.read().unwrap().cluster.unwrap();
        assert_eq!((cluster.name.as_str(), cluster.ca_key, cluster.listen.port()), ("own", None, 7_684));
    }

    #[test]
    fn only_a_node_that_never_invited_runs_without_its_authority() {
        for has_invited in [false, true] {
            let (dir, source) = prepared("");
            if has_invited {
                source.stop_founding().unwrap();
            }
            fs::remove_dir_all(dir.path().join(AUTHORITY)).unwrap();
            assert_eq!(source.load().map(|config| config.cluster).ok(), (!has_invited).then_some(None));
        }
    }
}
