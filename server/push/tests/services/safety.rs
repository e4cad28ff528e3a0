//! Users supply the URLs of endpoints. These tests check that such URLs do no harm.

use std::time::Duration;

use rove_push::{Limits, Target, Verdict};
use rove_push_fakes::{Fault, Http, Webhook};
use tokio_util::sync::CancellationToken;

use crate::{hasty, message, parse, push, reason, start};

#[tokio::test]
async fn private_addresses_are_rejected_unless_they_are_allowed() {
    let receiver = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("push.pem"), rove_push::PushKey::generate().unwrap()).unwrap();
    let start = |allow: &str| {
        let text = format!("[push]\nkey_file = \"push.pem\"\nallow = [{allow}]\n{}", receiver.section(dir.path()));
        let gateways = parse(&dir, &text).unwrap();
        rove_push::Sender::start(&gateways, &hasty(), &CancellationToken::new())
    };
    let port = receiver.server.port();
    let closed = start("");
    let refused = "not a public address";
    // The resolver turns the last two into 127.0.0.1.
    let no_name = "not a valid name for a certificate";
    for (host, why) in [
        ("127.0.0.1", refused),
        ("localhost", refused),
        ("[::ffff:127.0.0.1]", refused),
        ("2130706433", no_name),
        ("0x7f.1", no_name),
    ] {
        let target = Target::webhook(&format!("https://{host}:{port}/hook"), receiver.secret()).unwrap();
        let reason = reason(push(&closed, &target, message()).await);
        assert!(reason.contains(why), "{host}: {reason}");
    }
    assert_eq!(receiver.server.connections(), 0);
    let open = start("\"localhost\"");
    let target = Target::webhook(&format!("https://localhost:{port}/hook"), receiver.secret()).unwrap();
    assert_eq!(push(&open, &target, message()).await, Verdict::Delivered);
}

#[tokio::test]
async fn other_ports_are_refused() {
    let receiver = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[receiver.section(dir.path())], &hasty());
    let target = Target::webhook("https://127.0.0.1:22/", receiver.secret()).unwrap();
    assert!(sender.accepts(&target).unwrap_err().contains("port 22"));
    assert!(reason(push(&sender, &target, message()).await).contains("port 22"));
}

#[tokio::test]
async fn redirects_are_not_followed() {
    let receiver = Webhook::start(Http::Any).await;
    let other = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[receiver.section(dir.path())], &hasty());
    let target = Target::webhook(&receiver.url(), receiver.secret()).unwrap();
    receiver.server.next(Fault::Redirect(other.url()));
    assert!(reason(push(&sender, &target, message()).await).contains("redirects are not followed"));
    assert_eq!(other.server.connections(), 0);
}

#[tokio::test]
async fn an_endless_body_is_cut_off() {
    for http in [Http::Any, Http::One] {
        let receiver = Webhook::start(http).await;
        let dir = tempfile::tempdir().unwrap();
        let sender = start(&[receiver.section(dir.path())], &hasty());
        let target = Target::webhook(&receiver.url(), receiver.secret()).unwrap();
        receiver.server.next(Fault::EndlessBody);
        assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
        assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    }
}

#[tokio::test]
async fn requests_are_retried_if_the_receiver_hangs_up_or_is_silent() {
    for http in [Http::Any, Http::One] {
        let receiver = Webhook::start(http).await;
        let dir = tempfile::tempdir().unwrap();
        let limits = Limits { attempt: Duration::from_millis(500), ..hasty() };
        let sender = start(&[receiver.section(dir.path())], &limits);
        let target = Target::webhook(&receiver.url(), receiver.secret()).unwrap();
        for fault in [Fault::Hangup, Fault::Silence, Fault::Hangup] {
            receiver.server.next(fault);
        }
        assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
        assert!(!receiver.calls.is_empty());
    }
}

#[tokio::test]
async fn an_untrusted_certificate_is_rejected() {
    let receiver = Webhook::start(Http::Any).await;
    let other = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    // The section trusts only the certificate of the other receiver.
    let section =
        other.section(dir.path()).replace(&other.server.port().to_string(), &receiver.server.port().to_string());
    let sender = start(&[section], &hasty());
    let target = Target::webhook(&receiver.url(), receiver.secret()).unwrap();
    let outcome = format!("{:?}", sender.attempt(&target, &message()).await);
    assert!(outcome.contains("TLS"), "{outcome}");
    assert_eq!(receiver.server.requests(), 0);
}

#[tokio::test]
async fn loopback_is_rejected_in_each_notation_that_a_url_parser_knows() {
    let receiver = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("push.pem"), rove_push::PushKey::generate().unwrap()).unwrap();
    let gateways = parse(&dir, &format!("[push]\nkey_file = \"push.pem\"\n{}", receiver.section(dir.path()))).unwrap();
    let sender = rove_push::Sender::start(&gateways, &hasty(), &CancellationToken::new());
    for host in ["0x7f000001", "127.0.0.0x1", "127.0.0.1.", "0177.0.0.1", "127.1", "[::ffff:7f00:1]", "LOCALHOST"] {
        let url = format!("https://{host}:{}/hook", receiver.server.port());
        let verdict = push(&sender, &Target::webhook(&url, receiver.secret()).unwrap(), message()).await;
        assert!(matches!(verdict, Verdict::Rejected(_)), "{host}: {verdict:?}");
    }
    assert_eq!(receiver.server.connections(), 0);
}

#[tokio::test]
async fn a_failure_names_its_cause_and_not_the_path_of_the_url() {
    let receiver = Webhook::start(Http::Any).await;
    let other = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    // The section allows both ports, and trusts only the first certificate.
    let ports = format!("ports = [{}, ", other.server.port());
    let sender = start(&[receiver.section(dir.path()).replace("ports = [", &ports)], &hasty());
    receiver.server.always(Some(Fault::Hangup));
    for (server, cause) in [(&receiver.server, "no answer"), (&other.server, "ca_file")] {
        let target = Target::webhook(&format!("{}/secret", server.url()), receiver.secret()).unwrap();
        let outcome = format!("{:?}", sender.attempt(&target, &message()).await);
        assert!(outcome.contains(cause) && !outcome.contains("secret"), "{outcome}");
    }
}
