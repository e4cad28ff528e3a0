//! Conversations and their messages, from the post to the erasure.

pub(crate) mod chat;
mod chitchat;
mod counts;
mod erasure;
mod groups;
pub(crate) mod healing;
mod newcomers;
pub(crate) mod notifications;
mod pull;
mod replay;
mod retention;
mod search;
mod timeline;
