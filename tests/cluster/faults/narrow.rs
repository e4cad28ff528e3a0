//! F27c: the path between a client and its node drops datagrams of more than 1,200 bytes without
//! notice.
//!
//! The client has one QUIC connection and no other way to the node. So both ends must find the
//! smaller size themselves, and send the lost data again.

use std::time::Duration;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{ConversationDown, Message as _, Open, Post};
use rove_protocol::registry::{ContentType, EventKind, Method};
use rove_protocol::transport::SendStream as _;
use rove_tests::session::{Lost, Session, Stream};
use tokio::time::{Instant, timeout};

use super::links::NARROW;
use super::{Fired, Tally};
use crate::arena::{Arena, group, send_until_success};
use crate::mesh::CLIENT;
use crate::nodes::NODES;

/// Several datagrams in each direction.
const BODY_BYTES: usize = 8_000;
/// Posts before the fault and during it. After the first ones, both ends use large datagrams.
const POSTS: u64 = 5;
/// Each end needs a few losses and probe timeouts to notice the fault.
const ARRIVES_WITHIN: Duration = Duration::from_secs(20);

pub(super) async fn client_paths(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(["an established connection", "a new connection"]);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let node = arena.rng.pick(&NODES).unwrap_or(1);
        let turn = fired.turn(round);
        let before = arena.mesh.counts().too_large;
        if turn == 1 {
            arena.mesh.set_both(CLIENT, node, NARROW);
        }
        let (_session, mut stream) = open(arena, node, round).await?;
        for number in 1..=2 * POSTS {
            if number > POSTS {
                arena.mesh.set_both(CLIENT, node, NARROW);
            }
            let echoed = timeout(ARRIVES_WITHIN, echo(&mut stream, PostNo(number))).await;
            echoed.map_err(|_| format!("post {number} does not return on a narrow path to node {node}"))??;
        }
        fired.count(turn, arena.mesh.counts().too_large > before);
        arena.mesh.heal();
        arena.pass(Duration::from_secs(1)).await;
        round += 1;
    }
    Ok(Fired::Each(fired))
}

/// Connects through the relay, and opens a new group.
async fn open(arena: &Arena, node: u64, round: u64) -> Result<(Session, Stream), String> {
    let who = &arena.readers[0];
    let tls = &arena.world.tls;
    // The groups of the other clients have lower numbers.
    let body = group(who.account, (PartitionId(1), arena.nodes.partitions), (round + 1) * 10_000, &[]);
    let address = arena.nodes.home(node).clients;
    let conversation = send_until_success(address, tls, who, Method::CreateGroup, body).await?;
    let session = Session::welcomed(arena.mesh.front(CLIENT, node), tls, who).await?;
    let mut stream = session.open(&Open::new(conversation, Seq(0), Seq(0), WriterId([0x27; 16]))).await?;
    stream.opened().await?;
    Ok((session, stream))
}

/// Posts a large message, and waits for its event.
async fn echo(stream: &mut Stream, post_no: PostNo) -> Result<(), Lost> {
    let body = Bytes::from(format!("{:.<BODY_BYTES$}", post_no.0));
    let post = Post {
        post_no,
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::default(),
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: body.clone(),
        extensions: Extensions::default(),
    };
    stream.send.write(post.to_frame().into()).await.map_err(Lost::from_read_error)?;
    loop {
        let frame = stream.frames.next().await.map_err(Lost::from_read_error)?.ok_or("the stream ended")?;
        match ConversationDown::decode(frame).map_err(Lost::from_read_error)? {
            Some(ConversationDown::Event(event)) if event.body == body => return Ok(()),
            // A partition may have no leader for a moment.
            Some(ConversationDown::Refused(_)) => {
                tokio::time::sleep(Duration::from_millis(100)).await;
                stream.send.write(post.to_frame().into()).await.map_err(Lost::from_read_error)?;
            }
            _ => {}
        }
    }
}
