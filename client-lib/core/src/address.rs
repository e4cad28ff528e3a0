//! The nodes of a server's address: `rove://host:port,host2:port2?pin=…`.

use crate::error::Error;

/// The default port of a server. It is unassigned at IANA and needs no privileges.
pub const DEFAULT_PORT: u16 = 7683;

/// Limit of nodes in an address: a cluster has three to nine.
const MAX_NODES: usize = 9;

/// The parts of an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address<'a> {
    /// The first node. An IPv6 address has no brackets here.
    pub host: &'a str,
    pub port: u16,
    /// The other nodes, as `host:port`.
    pub others: Vec<String>,
    /// The part after `?`, with the pins.
    pub query: &'a str,
}

impl<'a> Address<'a> {
    pub fn parse(text: &'a str) -> Result<Self, Error> {
        let rest = text.strip_prefix("rove://").ok_or_else(|| invalid("it does not begin with rove://"))?;
        let (nodes, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut nodes = nodes.strip_suffix('/').unwrap_or(nodes).split(',').map(|one| node(one, DEFAULT_PORT));
        let (host, port) = nodes.next().unwrap_or_else(|| Err(invalid("it names no host")))?;
        let others = nodes.map(|other| other.map(|(host, port)| authority(host, port)));
        let others: Vec<String> = others.collect::<Result<_, _>>()?;
        if others.len() >= MAX_NODES {
            return Err(invalid("it names more than nine nodes"));
        }
        Ok(Self { host, port, others, query })
    }
}

/// Returns `host:port`, with brackets around an IPv6 address.
pub fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn invalid(what: &str) -> Error {
    Error::Address(what.to_owned())
}

/// Returns the host and the port of one node.
pub fn node(authority: &str, default_port: u16) -> Result<(&str, u16), Error> {
    let (host, port) = split_authority(authority, default_port)?;
    if host.is_empty() || host.contains(['/', '@', '#', '?', '\\', ' ']) {
        return Err(invalid("its host is not a name or an address"));
    }
    Ok((host, port))
}

/// Splits `host`, `host:port`, `[v6]` or `[v6]:port`.
fn split_authority(authority: &str, default_port: u16) -> Result<(&str, u16), Error> {
    let (host, port) = if let Some(rest) = authority.strip_prefix('[') {
        let (host, after) = rest.split_once(']').ok_or_else(|| invalid("a bracket is not closed"))?;
        (
            host,
            if after.is_empty() {
                None
            } else {
                Some(after.strip_prefix(':').ok_or_else(|| invalid("only `:PORT` may follow the bracket"))?)
            },
        )
    } else {
        match authority.rsplit_once(':') {
            Some((host, _)) if host.contains(':') => return Err(invalid("an IPv6 address needs brackets")),
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        }
    };
    match port.map(str::parse::<u16>) {
        None => Ok((host, default_port)),
        Some(Ok(port)) if port > 0 => Ok((host, port)),
        Some(_) => Err(invalid("its port is not a number from 1 to 65535")),
    }
}
