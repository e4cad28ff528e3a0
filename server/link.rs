//! The build script of the crates whose tests link RocksDB.

mod rpath;

fn main() {
    rpath::add_shared_rocksdb();
}
