//! Writes the types and calls of `client-lib/sdk`.

fn main() -> Result<(), String> {
    println!("cargo::rerun-if-changed=build.rs");
    rove_sdk::write_rust(rove_sdk::Platform::C)
}
