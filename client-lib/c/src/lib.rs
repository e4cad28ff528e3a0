//! The Rove client for C. `include/rove.h` is the contract, and React Native builds on it.
//!
//! This crate has no logic of a chat: it maps calls by name to `rove-client`. The code that reads
//! their arguments and shows their results is generated from `client-lib/sdk`.
//!
//! | module | contents |
//! |---|---|
//! | `exports` | the four functions, and all unsafe code |
//! | `worker` | the thread of one client, and its queue of calls |
//! | `port` | login and logout; passes other calls to the session |
//! | `session` | the calls of an account that is logged in, its handles, posts and files |
//! | `feeds` | the feeds of `rove-client`, as changes of values |
//! | `store`, `device` | what the clients of one store share |
//! | `value`, `json`, `fields`, `failure`, `types` | arguments, results and errors |

mod device;
mod exports;
#[path = "../../sdk/dynamic/failure.rs"]
mod failure;
mod feeds;
mod fields;
mod json;
mod port;
mod session;
mod store;
mod types;
#[path = "../../sdk/dynamic/value.rs"]
mod value;
mod worker;

pub use store::AppPhone;
