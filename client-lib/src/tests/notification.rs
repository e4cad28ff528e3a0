//! Notifications in a separate process.

use rove_protocol::ids::AccountId;

use super::https::Https;
use super::*;
use crate::registry::ConversationKind;
use crate::{Notification, NotificationAccess, NotificationSource, read_notification};

pub(super) const ANSWER: &str = r#"{"conversation":"07070707070707070707070707070707","kind":"Group","title":"Lunch","unread":7,"badge":9,
    "muted":false,"messages":[{"seq":11,"author":2,"from":"Bob","text":"noon?","time_ms":5},
    {"seq":12,"author":3,"from":"Zoë","text":"yes","time_ms":6,"new":[]}],"thread":null}"#;

pub(super) fn payload(seq: u64, more: &str) -> Vec<u8> {
    format!(r#"{{"content":{{"conversation":"{ROOM}","seq":{seq},"push":"p-1"}}{more}}}"#).into_bytes()
}

fn access(port: u16, pin: [u8; 32]) -> NotificationAccess {
    NotificationAccess::new(ServerAddress::pinned("127.0.0.1", port, vec![pin]), "reader".to_owned())
}

async fn read(access: &NotificationAccess, payload: &[u8], dir: &Path) -> Notification {
    soon(read_notification(access, payload, dir, TIMEOUT)).await.unwrap()
}

fn shown(notification: &Notification) -> Vec<(u64, &str)> {
    notification.messages.iter().map(|message| (message.seq.0, message.text.as_str())).collect()
}

#[tokio::test]
async fn a_push_is_turned_into_the_messages_that_were_not_shown_before() {
    let server = Https::start(ANSWER);
    let access = access(server.port, server.pin);
    let dir = tempfile::tempdir().unwrap();
    let first = read(&access, &payload(12, ""), dir.path()).await;
    assert_eq!((first.conversation, first.kind, first.title.as_str()), (ROOM, ConversationKind::Group, "Lunch"));
    assert_eq!(
        (first.unread, first.badge, first.muted, first.source),
        (Some(7), Some(9), false, NotificationSource::Server)
    );
    assert_eq!(shown(&first), [(11, "noon?"), (12, "yes")]);
    assert_eq!((first.messages[1].author, first.messages[1].from.as_str()), (AccountId(3), "Zoë"));
    let again = read(&access, &payload(12, ""), dir.path()).await;
    assert_eq!((shown(&again), again.badge), (vec![], Some(9)));
    let requests = server.state.lock().unwrap().requests.clone();
    let path = "/v1/notification?conversation=07070707070707070707070707070707&seq=12&push=p-1";
    assert_eq!(
        requests,
        [(path.to_owned(), "Bearer reader".to_owned()), (path.to_owned(), "Bearer reader".to_owned())]
    );
}

#[tokio::test]
async fn the_preview_is_shown_once_if_the_server_does_not_answer() {
    // A socket that never answers.
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let access = access(port, [0; 32]);
    let dir = tempfile::tempdir().unwrap();
    let preview = payload(3, r#","badge":2,"title":"Bob · Lunch","body":"noon?""#);
    let hurried = || read_notification(&access, &preview, dir.path(), Duration::from_millis(100));
    let first = soon(hurried()).await.unwrap();
    assert_eq!((first.source, first.badge, first.title.as_str()), (NotificationSource::Push, Some(2), "Bob · Lunch"));
    assert_eq!(shown(&first), [(3, "noon?")]);
    assert_eq!(shown(&soon(hurried()).await.unwrap()), []);
    assert!(matches!(
        read_notification(&access, b"{}", dir.path(), Duration::from_millis(100)).await,
        Err(Error::InvalidArgument(_))
    ));
}

#[tokio::test]
async fn a_push_for_another_account_loses_its_preview() {
    use crate::registry::ErrorCode;
    for (status, code) in [(404, ErrorCode::NotFound), (401, ErrorCode::Unauthenticated)] {
        let error = serde_json::json!({ "code": "", "number": code.0, "message": "", "retry_after_ms": 0 });
        let server = Https::start(&serde_json::json!({ "error": error }).to_string());
        server.state.lock().unwrap().status = status.try_into().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let preview = payload(3, r#","badge":2,"title":"Bob","body":"door code 4711""#);
        let read = read(&access(server.port, server.pin), &preview, dir.path()).await;
        assert_eq!((read.title.as_str(), shown(&read), read.badge), ("", vec![(3, "")], None));
    }
}
