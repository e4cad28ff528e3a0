//! Typed calls of one node to all others. A node of an earlier release answers with no bytes.

use bytes::Bytes;
use futures::future::join_all;
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::Interconnect;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The first byte of each call and answer, as for a report.
const VERSION: u8 = 1;

/// The request of a call.
pub trait PeerCall: Serialize + DeserializeOwned + Sync {
    /// The second byte. It differs from those of all other calls.
    const TAG: u8;
    type Answer: Serialize + DeserializeOwned;

    /// Returns `None` for a request of another type.
    fn decode(request: &[u8]) -> Option<Self> {
        postcard::from_bytes(request.strip_prefix(&[VERSION, Self::TAG])?).ok()
    }

    fn encode_answer(answer: &Self::Answer) -> Bytes {
        // Writing to a vector cannot fail.
        postcard::to_extend(answer, vec![VERSION]).unwrap_or_default().into()
    }
}

/// Calls all peers at once. Takes up to 5 s.
pub async fn call_peers<C: PeerCall>(transport: Option<&Interconnect>, call: &C) -> Vec<(NodeId, Option<C::Answer>)> {
    let Some(transport) = transport else { return Vec::new() };
    let request = Bytes::from(postcard::to_extend(call, vec![VERSION, C::TAG]).unwrap_or_default());
    let ask = async |node| {
        let answer = transport.call(node, request.clone()).await.unwrap_or_default();
        (node, answer.strip_prefix(&[VERSION]).and_then(|body| postcard::from_bytes(body).ok()))
    };
    join_all(transport.peers().into_iter().map(|peer| ask(peer.node))).await
}
