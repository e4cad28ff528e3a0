//! Generates the Kotlin, Swift and Python code that calls `rove-ffi`. `scripts/sdk.sh` runs it.

use std::error::Error;

use uniffi_bindgen::bindings::{GenerateOptions, TargetLanguage, generate};

const USAGE: &str = "usage: rove-bindgen kotlin|python|swift LIBRARY DIRECTORY";

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [language, library, directory] = arguments.as_slice() else { return Err(USAGE.into()) };
    let language = match language.as_str() {
        "kotlin" => TargetLanguage::Kotlin,
        "python" => TargetLanguage::Python,
        "swift" => TargetLanguage::Swift,
        _ => return Err(USAGE.into()),
    };
    Ok(generate(GenerateOptions {
        languages: vec![language],
        source: library.into(),
        out_dir: directory.into(),
        metadata_no_deps: true,
        ..GenerateOptions::default()
    })?)
}
