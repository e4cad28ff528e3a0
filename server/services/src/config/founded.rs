//! The file `rove.founded` beside the configuration. It says that the node has had data, so an
//! empty data directory is a fault, and not the beginning of a new server.

use std::path::PathBuf;

use rove_server_node::storage::private::write_atomically;

use super::Source;

const TEXT: &str = "This node has had data. While this file exists, it founds no new server in an empty data_dir.\n";

impl Source {
    fn mark(&self) -> Option<PathBuf> {
        self.file.as_ref().map(|file| file.with_extension("founded"))
    }

    /// Returns the file, if it exists.
    pub fn founded(&self) -> Option<PathBuf> {
        self.mark().filter(|mark| mark.exists())
    }

    /// Writes the file. A node with a read-only configuration runs without it.
    pub fn mark_founded(&self) {
        if let Some(mark) = self.mark().filter(|mark| !mark.exists())
            && let Err(error) = write_atomically(&mark, TEXT.as_bytes())
        {
            let path = mark.display();
            tracing::info!(%path, %error, "create this file, so that the node never starts with an empty data_dir");
        }
    }
}
