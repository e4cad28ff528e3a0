//! Finds `data_dir` in a configuration that has errors, so that commands still reach its node.

use std::path::PathBuf;

use super::{Config, Source};

const KEY: &str = "data_dir";

impl Source {
    /// Returns `data_dir`, whatever is wrong with the other keys. `None` if the file cannot be
    /// read, or if the error is in this key.
    pub fn data_dir_despite_errors(&self) -> Option<PathBuf> {
        let text = self.file.as_deref().map_or(Ok(String::new()), super::read).ok()?;
        let dir = self.environment.value(KEY).map(PathBuf::from).or_else(|| find(&text))?;
        Some(self.dir().join(rove_input::path_from(self.dir(), &dir).ok()?))
    }
}

fn find(text: &str) -> Option<PathBuf> {
    let table = toml::from_str::<toml::Table>(text).or_else(|_| {
        // The file is not TOML, but the one line may be.
        let lines = text.lines().map(rove_input::trim);
        let line = lines.take_while(|line| !line.starts_with('[')).find(|line| line.starts_with(KEY));
        toml::from_str(line.unwrap_or_default())
    });
    match table.ok()?.get(KEY) {
        Some(value) => value.as_str().map(PathBuf::from),
        None => Some(Config::default().data_dir),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_dir_is_found_unless_its_own_line_is_wrong() {
        for (text, dir) in [
            ("drain_z = 5\ndata_dir = 'a b'", Some("a b")),
            ("\u{feff}  data_dir = \"/a\" # here\r\nregion = \"north\r\n", Some("/a")),
            ("region = north\n[media]\ndata_dir = 'a'", Some("data")),
            ("data_dir = \"/a", None),
            ("data_dir = 7", None),
        ] {
            assert_eq!(find(text), dir.map(PathBuf::from), "{text}");
        }
    }
}
