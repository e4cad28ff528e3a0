//! End-to-end tests: the real binaries over loopback.

mod backend;
mod backup;
mod bots;
mod cli;
mod encryption;
mod files;
mod fixtures;
mod imports;
mod lasting;
mod messages;
mod networks;
mod nodes;
mod operating;
mod phone;
mod push;
mod releases;
mod sdk;
mod store;
mod terminal;
mod users;
mod visibility;
mod wire;
