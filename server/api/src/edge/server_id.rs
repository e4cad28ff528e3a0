//! Connection ids that name their node, so that a load balancer keeps a moving client there.
//!
//! They have the layout of QUIC-LB (draft-ietf-quic-load-balancers) without encryption:
//!
//! | bytes | content |
//! |---|---|
//! | 1 | configuration 0 in the upper three bits, and the length of the rest in the lower five |
//! | 8 | the server id |
//! | 8 | the nonce: an ordinary id of this node, whose keyed tag allows stateless resets |

use std::time::Duration;

use quinn_proto::{ConnectionId, ConnectionIdGenerator, HashedConnectionIdGenerator, InvalidCid};

/// The length of the server id and of the nonce together.
const FIRST_BYTE: u8 = 16;

pub(super) struct Routable {
    prefix: Vec<u8>,
    nonces: HashedConnectionIdGenerator,
}

impl Routable {
    pub(super) fn new(server_id: [u8; 8], nonces: HashedConnectionIdGenerator) -> Self {
        Self { prefix: [&[FIRST_BYTE][..], &server_id].concat(), nonces }
    }
}

impl ConnectionIdGenerator for Routable {
    fn generate_cid(&mut self) -> ConnectionId {
        ConnectionId::new(&[&self.prefix[..], &self.nonces.generate_cid()].concat())
    }

    fn validate(&self, id: &ConnectionId) -> Result<(), InvalidCid> {
        let nonce = id.strip_prefix(&self.prefix[..]).filter(|nonce| nonce.len() == self.nonces.cid_len());
        self.nonces.validate(&ConnectionId::new(nonce.ok_or(InvalidCid)?))
    }

    fn cid_len(&self) -> usize {
        self.prefix.len() + self.nonces.cid_len()
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        self.nonces.cid_lifetime()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(server: u8, key: u64) -> Routable {
        Routable::new([server; 8], HashedConnectionIdGenerator::from_key(key))
    }

    #[test]
    fn an_id_names_its_length_and_its_server() {
        let id = ids(7, 1).generate_cid();
        assert_eq!((id.len(), usize::from(id[0]) + 1, &id[1..9]), (ids(7, 1).cid_len(), id.len(), &[7; 8][..]));
    }

    #[test]
    fn only_the_same_node_recognizes_an_id_after_a_restart() {
        let id = ids(7, 1).generate_cid();
        assert!(ids(7, 1).validate(&id).is_ok());
        assert!(ids(8, 1).validate(&id).is_err() && ids(7, 2).validate(&id).is_err());
        for length in 0..id.len() {
            assert!(ids(7, 1).validate(&ConnectionId::new(&id[..length])).is_err());
        }
    }
}
