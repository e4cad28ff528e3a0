//! The decisions of a server node, without I/O.
//!
//! Nothing here has a clock, a socket, a disk, a thread or randomness. Events go in, outputs come
//! out, and the time is an argument. So the simulator runs the same code as the server, and the
//! same log gives the same state on every replica (decision "Closed apply").
//!
//! - [`command`] defines log entries and their commands. [`conversation`] applies them to the
//!   conversations of a partition, and [`directory`] to accounts, devices and tokens.
//! - [`store`] is the interface between [`conversation`] and its database. [`versioned`] is the
//!   format of log entries and rows. [`apply_version`] changes how entries are applied, on all
//!   replicas at the same index.
//! - [`raft`] is one replica of a partition's Raft group. [`partition`] sends commands to the
//!   leader, which batches them into entries. [`node`] contains all partitions of a node; the
//!   server and the simulator run this object.
//! - [`cluster`] forms a cluster from empty nodes, changes its membership, places partitions, and
//!   decides which nodes lead and serve.
//! - [`thin`] lets the replicas without a vote drop the history of their partition.
//! - [`fanout`] decides which sessions receive an event, [`presence`] which accounts are online,
//!   and [`push`] which members get a push notification.
//! - [`streams`] decides what the conversation streams and the fetch streams of a session send.
//! - [`request`] turns the requests of a session into commands.
//! - [`marks`] gathers read positions and receipts.
//! - [`inbox`] decides when a session gets an entry for its list of conversations, and reads it.
//! - [`policy`] decides what users may do, and which accounts they find.
//! - [`events`] decides which events the backend of an app gets next.
//! - [`media`] decides where files are kept.
//! - [`audit_queue`] holds the records of a node until they are in the audit log.
//! - [`backup`] cuts a state into the chunks of a backup, and corrects a restored state.

pub mod apply_version;
pub mod audit_queue;
pub mod backup;
pub mod cluster;
pub mod command;
pub mod conversation;
pub mod delays;
pub mod directory;
pub mod events;
pub mod fanout;
pub mod inbox;
pub mod marks;
pub mod media;
pub mod node;
pub mod partition;
pub mod policy;
pub mod presence;
pub mod push;
pub mod raft;
pub mod request;
pub mod sketch;
pub mod store;
pub mod streamed;
pub mod streams;
pub mod thin;
pub mod versioned;
