//! The settings of accounts, of their rights and of the login.

use super::columns::OmissionRisk::{Change, Fall, Harmless, Rise};
use super::columns::SettingScope::{Copied, Packed, Shared};
use super::columns::TakesEffect::{ReloadOrSet, Restart};
use super::columns::ValueKind::{Choice, Days, Minutes, Plain, PublicFile, SecretFile};
use super::columns::{InitTable, SettingTable, row, topic};

pub(super) const ACCOUNTS: SettingTable = SettingTable {
    name: "accounts",
    purpose: "See [accounts.md](../operating/accounts.md).",
    init: InitTable::Keys("Accounts. To change one of these keys, also remove the # before [accounts]."),
    is_presence_shared: false,
    topics: &[
        topic(
            r#"Who can create an account: "open" (everybody), "invitation" (see `rove-server admin invite`) or
               "closed"."#,
            &[row("accounts.sign_up", Choice, Shared, ReloadOrSet, Change)],
        ),
        topic(
            r#"Whether strangers must ask first: "ask", or "open" if everybody knows each other, as in a company.
               With "ask", direct messages of strangers are requests, and groups send invitations."#,
            &[row("accounts.consent", Choice, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "The hash of the signup link that `init --team` prints. The link works until the server has an admin.",
            &[row("accounts.first_admin_hash", Plain, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "Rate limits: how often an address or an account may sign up, log in, refresh, post and request. Turn
             them off only for load tests.",
            &[row("accounts.rate_limits", Plain, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "Password hashes in progress (each uses a core and 19 MiB; 0 means half of the cores), and how
             many more may wait.",
            &[
                row("accounts.hash_concurrency", Plain, Copied, ReloadOrSet, Harmless),
                row("accounts.hash_queue", Plain, Copied, ReloadOrSet, Rise),
            ],
        ),
        topic(
            "Searches of messages that scan at once. Each uses a core; 0 means a quarter of the cores, and at
             least one.",
            &[row("accounts.search_concurrency", Plain, Copied, ReloadOrSet, Harmless)],
        ),
        topic(
            "The life of tokens.",
            &[
                row("accounts.access_token_minutes", Minutes, Shared, ReloadOrSet, Rise),
                row("accounts.refresh_token_days", Days, Shared, ReloadOrSet, Rise),
            ],
        ),
        topic(
            "Days until a deleted account and its messages are erased. Until then, the deletion can be undone.",
            &[row("accounts.erase_after_days", Days, Shared, ReloadOrSet, Fall)],
        ),
    ],
};

pub(super) const POLICY: SettingTable = SettingTable {
    name: "policy",
    purpose: "What [users may do](../backend/policy.md).",
    init: InitTable::Keys(
        "What users may do; see docs/backend/policy.md.
         The keys count only if there is no # before [policy].",
    ),
    is_presence_shared: false,
    topics: &[
        topic(
            "Users may start conversations, add members, and make and use join links.",
            &[row("policy.create_conversations", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Users may look up every account. If false, they find only the members of their conversations.",
            &[row("policy.find_accounts", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Users may change their name, their avatar and their status.",
            &[row("policy.edit_profile", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Users may leave groups, and decline requests and invitations.",
            &[row("policy.leave", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic("Users may delete their account.", &[row("policy.delete_account", Plain, Shared, ReloadOrSet, Change)]),
        topic(
            "Users may block bots, such as a backend.",
            &[row("policy.block_bots", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Users may encrypt conversations end to end. A backend cannot read these.",
            &[row("policy.encryption", Plain, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Clients may send signals, such as a live location. Signals are never stored, moderated or encrypted.",
            &[row("policy.signals", Plain, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "Users of a backend may find those of other backends, and join conversations that their own does not see.",
            &[row("policy.cross_backends", Plain, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "Users may list all people, and open groups for everybody to find and join, as in a team. It needs
             find_accounts and create_conversations.",
            &[row("policy.browse", Plain, Shared, ReloadOrSet, Harmless)],
        ),
    ],
};

const OIDC_EXAMPLE: &str = r#"
Login with ID tokens of an OpenID provider. With sign_up = true, everybody who can log in at the
provider gets an account, whatever [accounts] says.
  [oidc]
  issuer = "https://id.example"
  client_ids = ["rove"]
  web_client_id = "rove"
  sign_up = true
"#;

pub(super) const OIDC: SettingTable = SettingTable {
    name: "oidc",
    purpose: "Enables single sign-on (SSO): login with the ID tokens (JWT) of an OIDC provider.",
    init: InitTable::Example(OIDC_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(
            "The URL of the provider, exactly as in the claim `iss` of its tokens.",
            &[row("oidc.issuer", Plain, Shared, Restart, Harmless)],
        ),
        topic("The ids of the apps at the provider.", &[row("oidc.client_ids", Plain, Copied, Restart, Harmless)]),
        topic(
            "Whether the first login of an identity creates an account, whatever `[accounts]` says.",
            &[row("oidc.sign_up", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "The claim that identifies a person in addition to `sub`, such as `oid` at Entra. Users must not be able
             to change it.",
            &[row("oidc.subject_claim", Plain, Shared, Restart, Change)],
        ),
        topic(
            r#"With "claim", the token decides the handle of a new account, so no user can choose that of another.
               With "app", it only proposes one."#,
            &[row("oidc.handle", Choice, Shared, Restart, Harmless)],
        ),
        topic("The claim with that handle.", &[row("oidc.handle_claim", Plain, Shared, Restart, Change)]),
        topic(
            "Your own domains, which are cut off that claim. With an empty list, only the members of an Entra
             tenant lose their domain.",
            &[row("oidc.handle_domains", Plain, Shared, Restart, Change)],
        ),
        topic(
            "The handle of the backend whose user ids are the provider's `sub`. A login through either reaches one
             account, so this backend can act as every user of the provider.",
            &[row("oidc.backend", Plain, Shared, Restart, Harmless)],
        ),
        topic(
            "More CA certificates, for a provider in a private network.",
            &[row("oidc.ca", PublicFile, Packed("oidc-ca.pem"), Restart, Harmless)],
        ),
        topic(
            "The one of `client_ids` that the web chat uses. It enables single sign-on there.",
            &[row("oidc.web_client_id", Plain, Shared, Restart, Harmless)],
        ),
        topic(
            "The file with the secret of that client, if the provider demands one.",
            &[row("oidc.web_secret_file", SecretFile, Packed("oidc-web-secret"), Restart, Harmless)],
        ),
        topic(
            "The name of the provider in the web chat. Without it, the chat shows the host of `issuer`.",
            &[row("oidc.name", Plain, Copied, Restart, Harmless)],
        ),
    ],
};
