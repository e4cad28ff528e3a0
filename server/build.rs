//! Builds the web chat for `cargo install --git`, where no `make web` has filled `page/`. Also
//! keeps the demo's RocksDB out of optimised servers, and makes its writes durable on macOS.

mod rpath;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const WASM: &str = "wasm32-unknown-unknown";

fn main() -> io::Result<()> {
    refuse_slow_rocksdb();
    rpath::add_shared_rocksdb();
    link_full_fsync();
    let out = env::var_os("OUT_DIR").map(PathBuf::from).ok_or(io::ErrorKind::NotFound)?;
    // Cargo puts this file into its checkouts of git repositories.
    let is_installed = Path::new("../.cargo-ok").exists();
    if is_installed && build_web_chat(&out)? {
        // For `rove_embed::page!`.
        println!("cargo::rustc-env=EMBEDDED_PAGE_DIR={}", out.join("page").display());
    }
    Ok(())
}

/// Fails a release build with the library of `scripts/bootstrap.sh --quick`.
fn refuse_slow_rocksdb() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    let quick = env::var("ROCKSDB_LIB_DIR").is_ok_and(|dir| dir.ends_with("-quick"));
    if quick && env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        println!("cargo::error=RocksDB was built without optimisation, for the demo. Run `make bootstrap` first.");
    }
}

/// Links `full_fsync.c` as an object file, so that it takes precedence over the C library.
fn link_full_fsync() {
    if env::var("CARGO_CFG_TARGET_VENDOR").is_ok_and(|vendor| vendor == "apple") {
        println!("cargo::rerun-if-changed=full_fsync.c");
        for object in cc::Build::new().file("full_fsync.c").compile_intermediates() {
            println!("cargo::rustc-link-arg={}", object.display());
        }
    }
}

/// Builds the web chat into `out/page`, and returns whether that has worked. A server without the
/// web chat is still useful, and names the remedy at its start.
fn build_web_chat(out: &Path) -> io::Result<bool> {
    // A build script may write only to `out`, so the build runs in a copy of the sources.
    let copy = out.join("sources");
    let page = out.join("page");
    for old in [&copy, &page].into_iter().filter(|dir| dir.exists()) {
        fs::remove_dir_all(old)?;
    }
    let result = check_wasm_target()
        .and_then(|()| copy_dir(Path::new(".."), &copy))
        .and_then(|()| run_web_script(&copy))
        .and_then(|()| fs::rename(copy.join("server/page"), page));
    _ = fs::remove_dir_all(copy);
    if let Err(error) = &result {
        println!("cargo::warning=The server is built without the web chat: {error}");
        // This path does not exist, so the next build tries again.
        println!("cargo::rerun-if-changed={}", out.join("page").display());
    }
    Ok(result.is_ok())
}

/// `scripts/web.sh` would add a missing target, but a build must not change the user's toolchain.
fn check_wasm_target() -> io::Result<()> {
    let rustc = env::var_os("RUSTC").ok_or(io::ErrorKind::NotFound)?;
    let output = Command::new(rustc).args(["--print", "target-libdir", "--target", WASM]).output()?;
    if Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_dir() {
        return Ok(());
    }
    Err(io::Error::other(format!("run `rustup target add {WASM}` first")))
}

fn run_web_script(root: &Path) -> io::Result<()> {
    let target = root.join("target");
    let output = Command::new(root.join("scripts/web.sh"))
        // The outer cargo has locked its own directories, and its flags are for another target.
        .env("CARGO_TARGET_DIR", &target)
        .env("CARGO_BUILD_BUILD_DIR", &target)
        .env_remove("CARGO_ENCODED_RUSTFLAGS")
        .output()?;
    if output.status.success() {
        return Ok(());
    }
    // A warning has one line.
    Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().replace('\n', " | ")))
}

/// Copies a directory, without hidden files and without the output of builds.
fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let name = entry.file_name();
        if name.to_string_lossy().starts_with('.') || name == "target" {
            continue;
        }
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &to.join(name))?;
        } else {
            fs::copy(entry.path(), to.join(name))?;
        }
    }
    Ok(())
}
