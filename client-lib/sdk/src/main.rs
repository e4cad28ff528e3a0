//! Writes the generated code that is committed: `sdkgen [--check] [FOLDER]`. With `--check`, it
//! changes nothing, and fails if a file differs from the definitions.

use std::path::Path;
use std::process::ExitCode;

fn run(arguments: &[&str]) -> rove_sdk::Result<()> {
    let (is_check, rest) = arguments.strip_prefix(&["--check"]).map_or((false, arguments), |rest| (true, rest));
    let folder = match rest {
        [] => concat!(env!("CARGO_MANIFEST_DIR"), "/.."),
        [folder] if !folder.starts_with('-') => folder,
        _ => return Err("usage: sdkgen [--check] [FOLDER]".to_owned()),
    };
    for (path, text) in rove_sdk::stale_files(Path::new(folder))? {
        if is_check {
            let path = path.display();
            return Err(format!("{path} differs from the definitions in client-lib/sdk; run `cargo run -p rove-sdk`"));
        }
        rove_sdk::write(&path, &text)?;
    }
    Ok(())
}

#[allow(clippy::print_stderr, reason = "a tool for developers")]
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let result = run(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    result.inspect_err(|error| eprintln!("{error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}
