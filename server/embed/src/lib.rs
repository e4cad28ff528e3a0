//! Macros that put the commit and the web chat into a program.
//!
//! Both change often. After a build script, cargo would compile the whole package again, with its
//! library and its tests. A macro in `main.rs` causes only a new link.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use proc_macro::{Literal, TokenStream};

/// The length of the hashes in the changelog.
const HASH_CHARS: usize = 8;
/// The file that `scripts/web.sh` touches when it has changed the page.
const PAGE_MARKER: &str = ".gitignore";

/// Expands to the short hash of the checked-out commit, or to `"unknown"`. If `ROVE_BUILD_COMMIT`
/// names the commit, the build needs no git, and a new commit causes no new link.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let given = env::var("ROVE_BUILD_COMMIT").ok().filter(|hash| !hash.trim().is_empty());
    let files = if given.is_some() { Vec::new() } else { files_of_head() };
    let hash = given.or_else(|| git(&["rev-parse", "HEAD"])).unwrap_or_else(|| "unknown".to_owned());
    let short: String = hash.trim().chars().take(HASH_CHARS).collect();
    let inputs: String = files.iter().map(|file| depend_on(file)).collect();
    let variable = r#"const _: Option<&str> = option_env!("ROVE_BUILD_COMMIT");"#;
    expression(&format!("{inputs} {variable} {short:?}"))
}

/// Expands to a `&[(&str, &[u8])]` with the files of the web chat, by their paths in URLs. They are
/// in `page/`, unless the server's build script names another directory.
#[proc_macro]
pub fn page(_: TokenStream) -> TokenStream {
    let dir = package_dir().join(env::var_os("EMBEDDED_PAGE_DIR").unwrap_or_else(|| "page".into()));
    let mut files = String::new();
    match list_files(&dir, "", &mut files) {
        Ok(()) => expression(&format!("{} &[{files}]", depend_on(&dir.join(PAGE_MARKER)))),
        Err(error) => expression(&format!("compile_error!({:?})", format!("{}: {error}", dir.display()))),
    }
}

fn package_dir() -> PathBuf {
    env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default().into()
}

/// Runs git in Rove's own repository, and not in another one that contains a copy of the sources.
fn git(arguments: &[&str]) -> Option<String> {
    let package = package_dir();
    let root = package.ancestors().find(|dir| dir.join("Cargo.lock").exists())?;
    let output = Command::new("git").arg("--git-dir").arg(root.join(".git")).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns the files of which a commit or a checkout changes at least one.
fn files_of_head() -> Vec<PathBuf> {
    let branch = git(&["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    names.filter_map(|name| git(&["rev-parse", "--git-path", name])).map(PathBuf::from).collect()
}

/// Returns an unused item that makes cargo expand the macro again when `file` changes.
fn depend_on(file: &Path) -> String {
    if file.is_file() { format!("const _: &[u8] = {};", content_of(file)) } else { String::new() }
}

fn content_of(file: &Path) -> String {
    format!("include_bytes!({})", Literal::string(&file.to_string_lossy()))
}

fn list_files(dir: &Path, prefix: &str, list: &mut String) -> io::Result<()> {
    let mut names = fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.sort();
    for name in names.iter().filter_map(|name| name.to_str()).filter(|name| *name != PAGE_MARKER) {
        let file = dir.join(name);
        let url = format!("{prefix}/{name}");
        if file.is_dir() {
            list_files(&file, &url, list)?;
        } else {
            _ = write!(list, "({url:?}, {}),", content_of(&file));
        }
    }
    Ok(())
}

#[allow(clippy::expect_used, reason = "all names in the code are escaped")]
fn expression(code: &str) -> TokenStream {
    format!("{{ {code} }}").parse().expect("the code is valid")
}
