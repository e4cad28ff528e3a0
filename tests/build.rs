//! Some tests open the databases of a server.

#[path = "../server/rpath.rs"]
mod rpath;

fn main() {
    rpath::add_shared_rocksdb();
}
