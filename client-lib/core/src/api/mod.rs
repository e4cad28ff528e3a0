//! The calls of an app. Each is written once, for native apps, browsers and the simulator.
//!
//! A call gives [commands](Command) to the client, and turns their answers into a typed result. It
//! reaches the client only through a [`Shell`], so it has no I/O and needs no runtime.
//!
//! - A call of one command returns a [`Reply`]. The client has the command when the call returns.
//! - A call of several steps is an `async fn`, which does nothing until it is polled.
//!
//! Every future may be dropped. The client completes a command that it has, and later steps do not
//! happen. A future is `Send` if the shell and its futures are.
//!
//! | module | calls |
//! |---|---|
//! | `account` | login, devices, passwords, push |
//! | `unsent` | the posts and drafts that only this device has |
//! | `export` | the export of the account |
//! | `people` | accounts, profiles, blocks, privacy |
//! | `users`, `user_log_in` | users and conversations by the ids of a backend |
//! | `typed_names` | names that may be a user id or a handle |
//! | `reports` | reports to the operators |
//! | `conversations` | creating and joining, members, settings, preferences |
//! | `data` | the data of conversations, signals, streamed messages, the policy |
//! | `encryption` | keys, encrypted conversations, safety numbers |
//! | `key_changes` | a reset of the keys, and warnings about other devices |
//! | `linking` | linking a device, the history code |
//! | `messages` | reading, feeds, threads, read positions |
//! | `posts` | composing and cancelling posts |
//! | `forwarding` | copies of messages |
//! | `files` | the limits of a message with files |
//! | `search` | the search in the whole history |
//! | `join_links` | the group of a join link |
//! | `team` | all people and the open groups, admins, signup links |
//! | `threads` | the list of followed threads |

mod account;
mod conversations;
mod data;
mod encryption;
mod export;
mod files;
mod forwarding;
mod join_links;
mod key_changes;
mod linking;
mod messages;
mod opened;
mod people;
mod posts;
mod reply;
mod reports;
mod search;
mod team;
mod threads;
mod typed_names;
mod unsent;
mod user_log_in;
mod users;
mod waits;

use rove_protocol::message::RequestBody;

pub use self::messages::FileLocation;
pub use self::reply::Reply;
use crate::client::{Answer, Client, Command};
use crate::error::Error;

/// The operations that a platform provides to the calls.
pub trait Shell {
    /// The answer to a command. Dropping it does not cancel the command.
    type Pending: Future<Output = Result<Answer, Error>> + Unpin;
    type Sleep: Future<Output = ()>;

    /// Gives a command to the client before it returns.
    fn call(&self, command: Command) -> Self::Pending;

    /// Reads the client, which may be locked meanwhile. `look` must not use the shell.
    fn look<T>(&self, look: impl FnOnce(&Client) -> T) -> T;

    /// Returns a future that is ready `ms` milliseconds from now.
    fn sleep(&self, ms: u64) -> Self::Sleep;

    /// Returns bytes that nobody can guess.
    fn random(&self) -> [u8; 16];
}

/// The calls of an app, on the client of a shell.
#[derive(Debug, Clone)]
pub struct Api<S>(pub S);

impl<S: Shell> Api<S> {
    /// Gives a command to the client, unless its arguments were refused.
    fn ask<T>(&self, command: Result<Command, Error>, read: reply::Read<T>) -> Reply<S::Pending, T> {
        Reply::new(command.map(|command| self.0.call(command)), read)
    }

    /// Gives the client a command that has no result.
    fn run(&self, command: Command) -> Reply<S::Pending, ()> {
        self.ask(Ok(command), reply::done)
    }

    /// Makes a request, and returns the result of its method.
    fn request<R: RequestBody>(&self, body: &R) -> Reply<S::Pending, R::Result> {
        self.ask(Ok(request(body)), reply::response)
    }

    /// Makes a request whose response does not matter to the caller.
    fn change(&self, request: Result<Command, Error>) -> Reply<S::Pending, ()> {
        self.ask(request, |answer| reply::body(answer).map(drop))
    }
}

/// Returns the command for a request to the server. The client repeats a request whose session is
/// lost, because every method is idempotent.
fn request<R: RequestBody>(body: &R) -> Command {
    Command::Request(R::METHOD, body.encode_body().into())
}
