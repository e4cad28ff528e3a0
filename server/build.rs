//! Lists the files of the web chat in `page/`, so that the server embeds them. The folder is empty
//! until `make web` has run. Also keeps the demo's RocksDB out of optimised servers.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    refuse_slow_rocksdb();
    println!("cargo::rerun-if-changed=page");
    let mut list = String::from("&[\n");
    add(Path::new("page"), &mut list)?;
    let out = env::var_os("OUT_DIR").map(PathBuf::from).ok_or(io::ErrorKind::NotFound)?;
    fs::write(out.join("page.rs"), list + "]\n")
}

/// Fails a release build with the library of `scripts/bootstrap.sh --quick`.
fn refuse_slow_rocksdb() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    let quick = env::var("ROCKSDB_LIB_DIR").is_ok_and(|dir| dir.ends_with("-quick"));
    if quick && env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        println!("cargo::error=RocksDB was built without optimisation, for the demo. Run `make bootstrap` first.");
    }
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
