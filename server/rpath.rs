//! A part of each build script whose programs link RocksDB.

use std::env;

/// Lets the programs find a shared RocksDB outside of the system's directories, such as conda's.
pub(crate) fn add_shared_rocksdb() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_STATIC");
    if let Ok(dir) = env::var("ROCKSDB_LIB_DIR")
        && env::var_os("ROCKSDB_STATIC").is_none()
    {
        println!("cargo::rustc-link-arg=-Wl,-rpath,{dir}");
    }
}
