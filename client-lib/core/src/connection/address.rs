//! The nodes of a server's address: `rove://host:port,host2:port2?pin=…`.

use crate::error::Error;

/// The default port of a server. It is unassigned at IANA and needs no privileges.
pub const DEFAULT_PORT: u16 = 7683;

const HTTPS_PORT: u16 = 443;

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

/// Rewrites an address as people type and paste it in the form that [`Address::parse`] reads.
///
/// The scheme may be missing or `https://`. The default port of `https://` is 443, as in a browser.
pub fn canonical(typed: &str) -> Result<String, Error> {
    let text = rove_text::unquote(typed);
    let (scheme, rest) = text.split_once("://").unwrap_or(("rove", text));
    let (default_port, rest) = match scheme.to_ascii_lowercase().as_str() {
        "rove" => (DEFAULT_PORT, rest),
        // The address bar of the web chat has the open page after `#`.
        "https" => (HTTPS_PORT, rest.split_once('#').map_or(rest, |(before, _)| before)),
        _ => return Err(invalid("it begins with neither rove:// nor https://")),
    };
    let (nodes, query) = rest.split_once('?').unwrap_or((rest, ""));
    let mut text = String::from("rove://");
    for (index, one) in nodes.trim_end().trim_end_matches('/').split(',').enumerate() {
        let (host, port) = node(one.trim(), default_port)?;
        // The name of a network interface, after `%`, has a case.
        let (name, zone) = host.split_at(host.find('%').unwrap_or(host.len()));
        text.push_str(if index == 0 { "" } else { "," });
        text.push_str(&authority(&(name.to_ascii_lowercase() + zone), port));
    }
    // Terminals and mail programs break long lines.
    let query: String = query.split_whitespace().collect();
    for (index, pair) in query.split('&').filter(|pair| !pair.is_empty()).enumerate() {
        text.push(if index == 0 { '?' } else { '&' });
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        if key.eq_ignore_ascii_case("pin") {
            text.push_str("pin=");
            text.push_str(&rove_text::bare_pin(value));
        } else {
            text.push_str(pair);
        }
    }
    Ok(text)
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
    if authority.split_once('/').is_some_and(|(host, path)| !host.is_empty() && !path.is_empty()) {
        return Err(invalid("it has a path, but Rove cannot run under a sub-path; give only the host and the port"));
    }
    let (host, port) = split_authority(authority, default_port)?;
    if host.is_empty() || host.contains(|c: char| "/@#?\\".contains(c) || c.is_whitespace()) {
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
