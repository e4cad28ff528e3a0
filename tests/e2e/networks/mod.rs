//! Slow links, roaming, firewalls, portals, proxies and load balancers.

mod balancers;
mod blocked_udp;
mod causes;
mod changes;
mod client_proxy;
mod nginx;
mod notices;
mod outgoing;
pub(crate) mod portals;
mod refusals;
mod roaming;
mod slow;
mod slow_http;
mod transfers;
