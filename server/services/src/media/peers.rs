//! Asks other nodes about files, and answers their questions. A node asks itself in the same way.

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::{BoxFuture, join_all};
use futures::stream::FuturesUnordered;
use rove_core::apply_version::SECOND_RELEASE;
use rove_core::media::{Holding, Question, Scope, Survey, decode_answer, encode_answer};
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::{FileLane, Interconnect};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout, timeout_at};

use super::changes::Job;
use super::{Media, MediaError};

/// How long a survey waits for the other nodes after a majority has answered. 1 s: a node that
/// hangs must not stop uploads, but a busy one may have the only copy.
const STRAGGLERS: Duration = Duration::from_secs(1);
/// How long a node copies before it answers. Well below the timeout of a call.
const COPY_FOR: Duration = Duration::from_secs(2);

impl Media {
    /// Returns all nodes of the cluster, this one first.
    pub(super) fn nodes(&self) -> Vec<NodeId> {
        let peers = self.0.transport.iter().flat_map(Interconnect::peers).map(|peer| peer.node);
        std::iter::once(self.me()).chain(peers).collect()
    }

    /// Returns the answer of a node, or no bytes if it has none.
    pub(super) async fn call(&self, node: NodeId, question: Question) -> Bytes {
        let transport = if node == self.me() { None } else { self.0.transport.as_ref() };
        let Some(transport) = transport else {
            return self.clone().answer(question).await;
        };
        if self.0.node.avoids(node) {
            return Bytes::new();
        }
        let lane = match question {
            Question::Copy { .. } => FileLane::Copy,
            Question::Read { .. } => FileLane::Read,
            _ => FileLane::Query,
        };
        transport.call_about_files(node, lane, question.encode()).await.unwrap_or_default()
    }

    pub(super) async fn ask<T: DeserializeOwned>(&self, node: NodeId, question: Question) -> Option<T> {
        decode_answer(&self.call(node, question).await)
    }

    /// Asks `nodes` how much of a file of `scope` they have, until the answers are `enough`.
    pub(super) async fn survey(
        &self,
        scope: Scope,
        nodes: Vec<NodeId>,
        question: Question,
        enough: fn(&Survey) -> bool,
    ) -> Survey {
        let mut survey = Survey::new(self.voters(scope));
        let ask = |node| async move { (node, self.ask::<Holding>(node, question).await) };
        let mut answers: FuturesUnordered<_> = nodes.into_iter().map(ask).collect();
        let mut deadline = None;
        while !enough(&survey) {
            let next = match deadline {
                Some(deadline) => timeout_at(deadline, answers.next()).await.unwrap_or_default(),
                None => answers.next().await,
            };
            match next {
                Some((node, Some(holding))) => survey.note(node, holding),
                Some((_, None)) => {}
                None => break,
            }
            deadline = deadline.or(survey.stored().map(|_| Instant::now() + STRAGGLERS));
        }
        survey
    }

    /// Returns whether each of `nodes` has copied the files of the partitions in which it votes. A
    /// node is removed from the cluster only then.
    pub async fn have_settled(&self, nodes: Vec<NodeId>) -> bool {
        // A lost node must be removable before the raise. Nodes of the first release do not answer,
        // but then there are no files either.
        self.0.node.apply_version() < SECOND_RELEASE
            || join_all(nodes.into_iter().map(|node| self.ask(node, Question::Settled)))
                .await
                .into_iter()
                .all(|settled| settled == Some(true))
    }

    /// Answers a question of this or another node. The answer has no bytes if the node fails.
    pub fn answer(self, question: Question) -> BoxFuture<'static, Bytes> {
        Box::pin(async move { self.carry_out(question).await.unwrap_or_default() })
    }

    async fn carry_out(&self, question: Question) -> Result<Bytes, MediaError> {
        Ok(match question {
            Question::Size { scope, account, sha256 } => {
                encode_answer(&self.on_disk(move |disk| disk.upload_size(scope, account, sha256)).await?)
            }
            Question::Look(upload) => {
                let mut holding = self.look(upload).await?;
                if holding == Holding::Complete {
                    self.end_acknowledged_uploads(upload.scope).await?;
                    holding = self.look(upload).await?;
                }
                encode_answer(&holding)
            }
            Question::Copy { upload, from, goal } => {
                // The answer shows how far the copy has come, whatever has ended it.
                let _ = timeout(COPY_FOR, self.fetch(upload, from, goal)).await;
                encode_answer(&self.look(upload).await?)
            }
            Question::Link { upload, from } => encode_answer(
                &self.change(upload.scope, upload.file.sha256, move |disk| disk.link(upload, from)).await?,
            ),
            Question::Hold(upload) => {
                if self.on_disk(move |disk| disk.has(upload.scope, upload.file)).await? {
                    self.end_acknowledged_uploads(upload.scope).await?;
                }
                encode_answer(&self.change(upload.scope, upload.file.sha256, move |disk| disk.hold(upload)).await?)
            }
            Question::Cancel { scope, account, sha256 } => {
                self.change(scope, sha256, move |disk| disk.cancel(scope, account, sha256)).await?;
                encode_answer(&())
            }
            Question::Has { scope, file } => {
                let has = self.on_disk(move |disk| disk.has(scope, file)).await?;
                encode_answer(&if has { Holding::Complete } else { Holding::Nothing })
            }
            Question::Read { upload, offset, length } => {
                self.on_disk(self.watched(move |disk| disk.read(upload, offset, length as usize))).await?
            }
            Question::Suspect { scope, file } => {
                self.0.changes.push(Job::Hash(scope, file.sha256));
                encode_answer(&())
            }
            Question::Settled => {
                let voters = self.all_voters();
                encode_answer(&(self.0.settled.lock().as_ref() == Some(&voters)))
            }
        })
    }
}
