//! Tests of the core through its public items. Most run a whole client with a scripted server and
//! disk, for orders of events that are rare in practice.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test may panic")]

mod accounts;
mod api;
mod blocks;
mod carriers;
mod clocks;
mod connections;
mod consent;
mod counts;
mod data;
mod decisions;
mod deleted;
mod deliveries;
mod drafts;
mod erasures;
mod expiry;
mod feeds;
mod files;
mod group;
mod handover;
mod healing;
mod http;
mod inbox;
mod journeys;
mod jumps;
mod last_messages;
mod leaving;
mod lists;
mod many;
mod marks;
mod mutations;
mod outages;
mod outbox;
mod outbox_sim;
mod paths;
mod pauses;
mod profiles;
mod quotas;
mod read_back;
mod reading;
mod removals;
mod replacements;
mod resolving;
mod restored;
mod roaming;
mod room;
mod runs;
mod search_dates;
mod seen;
mod shell;
mod stalls;
mod streams;
mod text;
mod ticks;
mod tokens;
mod trace;
mod unknown_codes;
mod unread;
mod uploads;
mod watches;
mod witness;
mod writes;

use shell::{BOB, ROOM, hello, rows};
