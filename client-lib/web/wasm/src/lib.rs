//! The client for browsers and Node. This crate decides, and TypeScript does the I/O.
//!
//! `web/src/engine.ts` gives one input at a time to [`Engine::step`]: a call of a tab, an event of
//! the network, or the result of an operation. It gets back a list of actions.
//!
//! | module | contents |
//! |---|---|
//! | `engine` | inputs, and the loop that runs all tasks |
//! | `io` | actions, and the futures that wait for their results |
//! | `value`, `encoding`, `failure`, `outage` | the values and the errors that cross the boundary |
//! | `tabs` | which tab has which client; login and log-out |
//! | `client`, `origin` | drives the client core, and names its server |
//! | `encryption`, `random` | the difference of the two builds, and the random numbers of MLS |
//! | `transfers` | the uploads of the core, and its other actions on files |
//! | `calls` | the calls of the public API |
//! | `feeds`, `handles` | the feeds and conversations that tabs hold open |
//! | `types` | the core's types as an app sees them |
//! | `store` | the core's rows in an ordered map of bytes |

mod calls;
mod client;
mod encoding;
mod encryption;
mod engine;
#[cfg(target_arch = "wasm32")]
mod exports;
#[path = "../../../sdk/dynamic/failure.rs"]
mod failure;
mod feeds;
mod handles;
mod io;
mod origin;
mod outage;
#[cfg(all(target_arch = "wasm32", feature = "encryption"))]
mod random;
mod store;
mod tabs;
#[cfg(test)]
mod tests;
mod transfers;
mod types;
#[path = "../../../sdk/dynamic/value.rs"]
mod value;

pub use engine::Engine;
