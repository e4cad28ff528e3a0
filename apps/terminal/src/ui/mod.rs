//! The terminal chat.
//!
//! 1. [`State`] has the contents of the screen, and handles each key.
//! 2. [`render`](render::render) draws them.
//! 3. [`run`] connects both with the terminal and a client.
//!
//! The first two get all data as arguments. Their tests need no terminal and no server.

mod app;
pub mod command;
pub mod input;
mod keyboard;
pub mod layout;
mod overlay;
mod paths;
pub mod picture;
pub mod render;
pub mod rich;
mod screen;
pub mod state;
pub mod view;

pub use app::{Look, UiError, now_ms, run};
pub use state::State;

#[cfg(test)]
mod golden;
