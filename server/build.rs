//! Lists the files of the web chat in `page/`, so that the server embeds them. The folder is empty
//! until `make web` has run.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=page");
    let mut list = String::from("&[\n");
    add(Path::new("page"), &mut list)?;
    let out = env::var_os("OUT_DIR").map(PathBuf::from).ok_or(io::ErrorKind::NotFound)?;
    fs::write(out.join("page.rs"), list + "]\n")
}

fn add(dir: &Path, list: &mut String) -> io::Result<()> {
    let mut paths = fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    for path in paths {
        if path.is_dir() {
            add(&path, list)?;
        } else if let Some(name) = path.to_str().and_then(|path| path.strip_prefix("page"))
            && name != "/.gitignore"
        {
            _ = writeln!(
                list,
                r#"({name:?}, include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/page", {name:?}))),"#
            );
        }
    }
    Ok(())
}
