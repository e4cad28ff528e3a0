//! A cluster, and the people who call it.

use std::path::Path;

use http::Method;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::message::{Body as _, ChangeMembers, ConversationInfo, GetConversation, MemberChange};
use rove_protocol::registry::{ErrorCode, Method as RpcMethod, Role};
use rove_tests::person::Person;
use rove_tests::{Cluster, http3, until};
use serde_json::json;

/// Posted after the former member has left.
pub(super) const SECRET: &str = "for members only";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Who {
    /// Sends no `Hello` and no token.
    Nobody,
    /// Names a device of another account, with an invented secret.
    Impostor,
    /// Has an account, but was never in the conversation.
    Stranger,
    FormerMember,
    /// A member that may only read.
    ReadOnly,
    /// A device of a member.
    RevokedDevice,
    /// A member whose account is suspended.
    Suspended,
}

impl Who {
    pub(super) const ALL: [Self; 7] = [
        Self::Nobody,
        Self::Impostor,
        Self::Stranger,
        Self::FormerMember,
        Self::ReadOnly,
        Self::RevokedDevice,
        Self::Suspended,
    ];

    /// Returns whether the server lets them in.
    pub(super) fn has_session(self) -> bool {
        matches!(self, Self::Stranger | Self::FormerMember | Self::ReadOnly)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Which {
    Own,
    /// Belongs to Alice.
    Others,
    Missing,
}

impl Which {
    pub(super) const ALL: [Self; 3] = [Self::Own, Self::Others, Self::Missing];
}

/// Somebody who calls, with a group of their own.
pub(super) struct Caller {
    pub(super) person: Person,
    /// The token for `GET /v1/notification`.
    pub(super) reader_token: String,
    group: ConversationId,
}

pub(super) struct Cast {
    pub(super) cluster: Cluster,
    pub(super) alice: Person,
    /// Alice's group.
    group: ConversationId,
    callers: Vec<Caller>,
}

impl Cast {
    pub(super) async fn start(dir: &Path) -> Self {
        let key = dir.join("push.pem");
        std::fs::write(&key, rove_tests::certificates::private_key()).expect("a file");
        let push = format!("\n[push]\nkey_file = '{}'\n[push.web]\ncontact = 'mailto:a@chat.example'\n", key.display());
        let cluster = tokio::task::block_in_place(|| Cluster::start_with(dir, 3, &push));
        let node = cluster.node(1);
        let alice = Person::sign_up(node, "alice").await;
        let mut callers = Vec::new();
        for who in Who::ALL {
            let person = Person::sign_up(node, &format!("{who:?}")).await;
            let reader_token = person.register(node, &registration()).await;
            let group = person.connect(node).await.group(1, "Own", &[]).await;
            callers.push(Caller { person, reader_token, group });
        }
        let account = |who: Who| callers[who as usize].person.account();
        let members = [Who::FormerMember, Who::ReadOnly, Who::RevokedDevice, Who::Suspended].map(account);
        let mut session = alice.connect(node).await;
        let group = session.group(1, "Alice's", &members).await;
        session.remove(group, account(Who::FormerMember)).await;
        let changes = vec![MemberChange { account: account(Who::ReadOnly), role: Role::ReadOnly }].into();
        let change = ChangeMembers { conversation: group, changes };
        assert_eq!(session.request(RpcMethod::ChangeMembers, change.encode_body()).await.code, ErrorCode::None);
        session.say(group, SECRET, &[]).await;
        drop(session);
        let cast = Self { cluster, alice, group, callers };
        cast.exclude().await;
        cast
    }

    /// Revokes the device and suspends the account that must be refused. Waits until all nodes know
    /// it: a node that lags knows it later.
    async fn exclude(&self) {
        let node = self.cluster.node(1);
        let revoked = &self.caller(Who::RevokedDevice).person.token;
        assert_eq!(http3::call(node, Method::POST, "/v1/log-out", revoked, None).await.0, 204);
        let suspend = ["account", "suspend", "Suspended"];
        let (code, _, error) = tokio::task::block_in_place(|| node.admin(&suspend));
        assert_eq!(code, Some(0), "{error}");
        for node in self.cluster.ids() {
            let status = async |who| {
                let token = &self.caller(who).person.token;
                http3::call(self.cluster.node(node), Method::GET, "/v1/devices", token, None).await.0
            };
            until("all nodes knowing who is excluded", async || {
                (status(Who::RevokedDevice).await, status(Who::Suspended).await) == (401, 403)
            })
            .await;
        }
    }

    /// Returns Alice's group as she sees it: the end of its log, and its members with their roles.
    pub(super) async fn alices_group(&self) -> ConversationInfo {
        let get = GetConversation { conversation: self.group, after: AccountId(0) }.encode_body();
        let response = self.alice.connect(self.cluster.node(1)).await.request(RpcMethod::GetConversation, get).await;
        ConversationInfo::decode_body(response.body).expect("a conversation")
    }

    pub(super) fn caller(&self, who: Who) -> &Caller {
        &self.callers[who as usize]
    }

    pub(super) fn conversation(&self, who: Who, which: Which) -> ConversationId {
        match which {
            Which::Own => self.caller(who).group,
            Which::Others => self.group,
            Which::Missing => ConversationId([0xab; 16]),
        }
    }

    pub(super) fn device(&self, who: Who, which: Which) -> DeviceId {
        match which {
            Which::Own => self.caller(who).person.credentials.device,
            Which::Others => self.alice.credentials.device,
            Which::Missing => DeviceId(1_000_000),
        }
    }

    /// Returns an account that the caller may find, or one that does not exist.
    pub(super) fn account(&self, which: Which) -> AccountId {
        if which == Which::Missing { AccountId(1_000_000) } else { self.alice.account() }
    }
}

/// Returns a registration for push notifications. No push arrives: the address does not exist.
fn registration() -> serde_json::Value {
    json!({ "target": {
        "service": "webpush",
        "endpoint": "https://push.invalid/1",
        "auth": "BTBZMqHH6r4Tts7J_aSIgg",
        "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
    } })
}
