//! Slow links, portals and proxies.

mod causes;
mod changes;
mod client_proxy;
mod nginx;
mod notices;
mod outgoing;
mod portals;
mod slow;
mod slow_http;
mod transfers;
