//! Addresses without a pin, with a verifier that hangs until the test answers. The tests share one
//! thread with client and server, so a check that blocks the runtime never gets its answer.

use std::sync::Arc;

use futures::FutureExt as _;
use tokio::sync::{mpsc, oneshot};

use super::https::Https;
use super::*;
use crate::CertificateVerdict::{Expired, Trusted, UnknownIssuer};
use crate::trust::{ChainChecks, OF_TEST};
use crate::{
    CertificateVerdict, CertificateVerifier, NotificationAccess, NotificationSource, Trust, read_notification,
};

/// The verifier panics if the test drops its question.
type Question = oneshot::Sender<CertificateVerdict>;

struct AskingVerifier(mpsc::Sender<Question>);

impl CertificateVerifier for AskingVerifier {
    fn verify(&self, _: &str, _: &[&[u8]]) -> CertificateVerdict {
        let (question, answer) = oneshot::channel();
        self.0.blocking_send(question).unwrap();
        answer.blocking_recv().unwrap()
    }
}

/// The calls of this test's verifier.
pub(crate) struct Questions(mpsc::Receiver<Question>);

impl Questions {
    pub(crate) fn install() -> Self {
        let (sender, questions) = mpsc::channel(1);
        OF_TEST.set(Some(ChainChecks::new(Some(Arc::new(AskingVerifier(sender))))));
        Self(questions)
    }

    async fn next(&mut self) -> Question {
        soon(self.0.recv()).await.unwrap()
    }

    /// Runs `work` until it asks the verifier.
    pub(crate) async fn asked_by(&mut self, work: impl Future) -> Question {
        tokio::select! {
            question = self.next() => question,
            _ = work => panic!("it has ended without a check"),
        }
    }

    /// Gives the same answer until `work` ends.
    pub(crate) async fn always<T>(&mut self, verdict: CertificateVerdict, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(soon(work));
        loop {
            tokio::select! {
                question = self.next() => question.send(verdict.clone()).unwrap(),
                done = &mut work => return done,
            }
        }
    }
}

fn without_pin(port: u16) -> ServerAddress {
    format!("rove://127.0.0.1:{port}").parse().unwrap()
}

/// Lets another client chat. That takes more round trips than a ticket or a leaked `Hello` needs.
pub(crate) async fn others_chat() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    post_all(&room(&client).await, 1, 3).await;
}

async fn connected(fake: &Fake, questions: &mut Questions) -> (Client, Conversation) {
    let client = in_memory(&without_pin(fake.address.port)).await;
    let room = room(&client).await;
    questions.always(Trusted, post_all(&room, 1, 1)).await;
    (client, room)
}

#[tokio::test]
async fn a_check_costs_no_second_handshake_and_keeps_early_data() {
    let mut questions = Questions::install();
    let fake = Fake::start();
    let (client, room) = connected(&fake, &mut questions).await;
    assert_eq!(fake.world.lock().connections, 1);
    ChainChecks::current().shift_results(-3_600);
    for round in 1..=3 {
        early::break_connection(&client, || fake.hang_up()).await;
        post_all(&room, round + 1, round + 1).await;
        early::wait_until_connected(&client).await;
        assert_eq!(client.inner.network.early_data(), (u64::from(round), 0));
        // The third round needs a ticket of a resumed connection.
        others_chat().await;
    }
    early::break_connection(&client, || fake.restart()).await;
    questions.always(Trusted, post_all(&room, 5, 5)).await;
    assert_eq!(client.inner.network.early_data(), (3, 1));
    assert_eq!(fake.world.lock().connections, 5);
}

#[tokio::test]
async fn a_restarted_host_gets_nothing_before_its_check_has_passed() {
    for has_new_certificate in [false, true] {
        let mut questions = Questions::install();
        let fake = Fake::start();
        let other = Fake::start();
        let (client, room) = connected(&fake, &mut questions).await;
        ChainChecks::current().shift_results(-3_600);
        early::break_connection(&client, || fake.restart_as(if has_new_certificate { &other } else { &fake })).await;
        let post = room.post("2").await.unwrap();
        for verdict in [Expired, UnknownIssuer, Trusted] {
            let question = questions.next().await;
            others_chat().await;
            assert_eq!(fake.world.lock().sessions, 1);
            assert_eq!(fake.world.lock().texts(), ["1"]);
            question.send(verdict).unwrap();
        }
        assert!(matches!(soon(post.outcome()).await.unwrap(), Outcome::Posted { .. }));
    }
}

#[tokio::test]
async fn early_data_never_continues_with_another_certificate() {
    let mut questions = Questions::install();
    let fake = Fake::start();
    let server = without_pin(fake.address.port);
    let at = fake.socket_address().to_string();
    let network = Network::new(&Trust::System, None).unwrap();
    let _first = questions.always(Trusted, network.connect(&server, &at, false, &|_| {})).await.unwrap();
    others_chat().await;
    fake.restart_as(&Fake::start());
    let second = network.connect(&server, &at, true, &|_| {}).await.unwrap();
    let end = soon(second.connection.quinn().unwrap().closed()).await;
    assert!(matches!(end, quinn::ConnectionError::TransportError(_)), "{end}");
    assert!(second.early.unwrap().retry_for_certificate().is_some());
}

#[tokio::test]
async fn the_ticket_of_an_unverified_host_skips_no_check() {
    let mut questions = Questions::install();
    let known = Fake::start();
    let stranger = Fake::start();
    let server = without_pin(known.address.port);
    let network = Network::new(&Trust::System, None).unwrap();
    let connect = async |node: &Fake| {
        Box::pin(network.connect(&server, &node.socket_address().to_string(), true, &|_| {})).await.map(drop)
    };
    questions.always(Trusted, connect(&known)).await.unwrap();
    // A refusal, and a panic.
    for verdict in [Some(UnknownIssuer), None] {
        let mut first = connect(&stranger).boxed_local();
        let question = questions.asked_by(&mut first).await;
        others_chat().await;
        tokio::select! {
            _ = connect(&stranger) => panic!("a second connection has not waited"),
            () = others_chat() => {}
        }
        match verdict {
            Some(verdict) => question.send(verdict).unwrap(),
            None => drop(question),
        }
        assert!(matches!(soon(first).await, Err(Error::Tls(_))));
    }
    assert!(questions.always(UnknownIssuer, connect(&stranger)).await.is_err());
}

#[tokio::test]
async fn another_verifier_ends_the_trust_in_old_tickets() {
    let fake = Fake::start();
    let (client, _room) = connected(&fake, &mut Questions::install()).await;
    let mut questions = Questions::install();
    fake.hang_up();
    let _hanging = questions.next().await;
    soon(client.close()).await;
    assert_eq!(fake.world.lock().sessions, 1);
}

#[tokio::test]
async fn a_timeout_fires_during_a_check_whose_result_serves_the_next_call() {
    let mut questions = Questions::install();
    let server = Https::start(notification::ANSWER);
    let access = NotificationAccess::new(without_pin(server.port), "reader".to_owned());
    let folder = tempfile::tempdir().unwrap();
    let payload = notification::payload(12, "");
    let read = |time| read_notification(&access, &payload, folder.path(), time).boxed_local();
    let question = questions.asked_by(read(TIMEOUT)).await;
    let late = soon(read(Duration::from_millis(200))).await;
    assert!(!late.is_ok_and(|shown| shown.source == NotificationSource::Server));
    assert_eq!(server.state.lock().unwrap().requests, []);
    question.send(Trusted).unwrap();
    assert_eq!(soon(read(TIMEOUT)).await.unwrap().source, NotificationSource::Server);
}

#[tokio::test]
async fn the_system_refuses_a_certificate_of_an_unknown_issuer() {
    let fake = Fake::start();
    let server = without_pin(fake.address.port);
    let network = Network::new(&Trust::System, None).unwrap();
    let refused = soon(network.connect(&server, &fake.socket_address().to_string(), true, &|_| {})).await.map(drop);
    assert!(matches!(&refused, Err(Error::Tls(why)) if why.to_string().contains("rcgen")), "{refused:?}");
}
