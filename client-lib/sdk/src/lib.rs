//! Generates the code of the SDKs from the definitions in this folder. `README.md` describes them.
//!
//! | module | contents |
//! |---|---|
//! | `lines` | selects the lines of one platform |
//! | `definition` | parses them |
//! | `docs` | writes their documentation for one language |
//! | `rust` | the code for the three shells, whose build scripts call [`write_rust`] |
//! | `client`, `typescript` | the committed code of `rove-client` and of the npm package, which the program of this crate writes |

mod client;
mod definition;
mod docs;
mod lines;
mod rust;
mod typescript;

use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::definition::Definition;
pub use crate::lines::Platform;

/// An error is a text for the developer.
pub type Result<T> = std::result::Result<T, String>;

fn definition(platform: Platform) -> Result<Definition> {
    let mut definition = Definition::new(platform);
    let shell = if platform == Platform::C { Platform::Native } else { platform };
    definition.add("types.rove", include_str!("../types.rove"), platform.family(), false)?;
    definition.add("calls.rove", include_str!("../calls.rove"), shell, false)?;
    match platform {
        Platform::Native => {}
        Platform::Web | Platform::C => {
            definition.add("engine.rove", include_str!("../engine.rove"), platform, true)?;
            if platform == Platform::Web {
                definition.add("wasm.rove", include_str!("../wasm.rove"), platform, true)?;
            } else {
                definition.add("c.rove", include_str!("../c.rove"), platform, true)?;
            }
        }
        Platform::Rust => {
            definition.add("rust.rove", include_str!("../rust.rove"), platform, false)?;
            // Any type of Rust may occur here, so only the compiler can check them.
            return Ok(definition);
        }
    }
    definition.check()?;
    Ok(definition)
}

/// Writes `types.rs`, and a file for each group of calls, into the directory of a build script.
pub fn write_rust(platform: Platform) -> Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("only a build script can write the Rust code")?);
    rust::files(&definition(platform)?).iter().try_for_each(|(name, code)| write(&out.join(name), code))
}

/// Returns the names of the generated methods of `Client` or `Conversation`, as in TypeScript.
pub fn methods(platform: Platform, class: &str) -> Result<Vec<String>> {
    Ok(definition(platform)?.item(class).members.iter().map(|call| lines::camel(&call.name)).collect())
}

/// The committed files with generated code, below `client-lib`.
const COMMITTED: [&str; 6] = [
    "src/client/calls.rs",
    "web/src/types.ts",
    "web/src/calls.ts",
    "web/src/client.ts",
    "web/src/conversation.ts",
    "c/calls.d.ts",
];

/// Returns the committed files below `folder` that differ from the definitions, with their new
/// texts.
pub fn stale_files(folder: &Path) -> Result<Vec<(PathBuf, String)>> {
    let web = definition(Platform::Web)?;
    let mut stale = Vec::new();
    for name in COMMITTED {
        let path = folder.join(name);
        // Git may have changed the ends of the lines.
        let old = fs::read_to_string(&path).unwrap_or_default().replace("\r\n", "\n");
        let new = match name {
            "src/client/calls.rs" => Ok(client::calls(&definition(Platform::Rust)?)),
            "web/src/types.ts" => Ok(typescript::types(&web)),
            "web/src/calls.ts" => Ok(typescript::calls(&web)),
            "web/src/client.ts" => typescript::with_methods(&web, "Client", &old),
            "web/src/conversation.ts" => typescript::with_methods(&web, "Conversation", &old),
            _ => Ok(typescript::calls(&definition(Platform::C)?)),
        };
        let new = new.map_err(|error| format!("{}: {error}", path.display()))?;
        if new != old {
            stale.push((path, new));
        }
    }
    Ok(stale)
}

/// Writes a file, with its path in an error.
pub fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).map_err(|error| format!("could not write {}: {error}", path.display()))
}
