//! Prints an export of the admin API as JSON Lines, and saves its files.

use std::path::PathBuf;

use clap::Args;
use http::Method;
use rove_server_api::admin::client::{AdminError, ask_for_bytes};
use rove_server_node::output::Progress;
use rove_server_services::readable::DescribedFile;
use serde::Deserialize;

use super::account::escaped;
use super::admin::{AdminCliError, runtime};
use super::report::{SaveError, decrypt};
use super::{ConfigArgs, print, say};

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    /// Also decrypt the files into this directory. Each is named by its hash
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    files: Option<PathBuf>,
    #[command(flatten)]
    config: ConfigArgs,
}

/// The parts of a line that the command itself reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Line {
    after: Option<String>,
    conversation: String,
    files: Vec<DescribedFile>,
}

impl ExportArgs {
    pub(super) fn run(&self, route: &str) -> Result<(), AdminCliError> {
        let data_dir = self.config.data_dir()?;
        let runtime = runtime()?;
        let get = |path: &str| runtime.block_on(ask_for_bytes(&data_dir, Method::GET, path, None::<&()>));
        let mut progress = Progress::default();
        let mut count = 0_u64;
        let mut next = Some(route.to_owned());
        while let Some(path) = next.take() {
            for text in String::from_utf8_lossy(&get(&path)?).lines().filter(|text| !text.is_empty()) {
                let line: Line = serde_json::from_str(text).map_err(|error| AdminError::Strange(error.to_string()))?;
                if let Some(after) = line.after {
                    next = Some(format!("{route}?after={}", escaped(&after)));
                    continue;
                }
                print(text);
                count += 1;
                let Some(directory) = &self.files else { continue };
                for file in &line.files {
                    std::fs::create_dir_all(directory).map_err(|error| SaveError::Write(directory.clone(), error))?;
                    let base = format!("/v1/groups/{}/files/{}/{}", line.conversation, file.sha256, file.sealed_size);
                    let segment = |index| Ok(get(&format!("{base}/{index}"))?.into());
                    if !decrypt(file, segment, &directory.join(&file.sha256))? {
                        say(&format!("warning: {} is incomplete, because the sender's key does not fit", file.sha256));
                    }
                }
            }
            progress.show(format_args!("exported {count} lines"));
        }
        Ok(())
    }
}
