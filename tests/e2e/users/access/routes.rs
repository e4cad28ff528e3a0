//! The routes of the HTTP API, from the server's own description.

use http::Method;
use rove_tests::{Server, http3};
use serde_json::{Value, json};

use super::cast::{Cast, Which, Who};

/// The routes that everybody may call. Their answers depend on a password, a code, a refresh
/// token or the secret of a device, or tell nothing about people.
const PUBLIC: [&str; 15] = [
    "GET /healthz",
    "GET /j",
    "GET /readyz",
    "GET /v1/discovery",
    "GET /v1/push",
    "GET /v1/session",
    "GET /v1/sign-on",
    "GET /v1/sign-on/provider",
    "POST /v1/finish-log-out",
    "POST /v1/log-in",
    "POST /v1/log-in/oidc",
    "POST /v1/refresh",
    "POST /v1/reset-password",
    "POST /v1/sign-on/token",
    "POST /v1/sign-up",
];

/// The one route with a token of its own.
const NOTIFICATION: &str = "/v1/notification";

const MESSAGES: &str = "/v1/conversations/{id}/messages";
const UPLOAD: &str = "/v1/uploads/{conversation}/{sha256}";

pub(super) struct Route {
    pub(super) method: Method,
    pub(super) path: String,
    /// Whether the route needs a token.
    pub(super) is_protected: bool,
    /// The parameters in the path and the query.
    parameters: Vec<String>,
}

/// Returns all routes in the OpenAPI document of a server.
pub(super) async fn all(server: &Server) -> Vec<Route> {
    let (status, document) = http3::get(server, "/openapi.json").await;
    assert_eq!(status, 200);
    let mut routes = Vec::new();
    let paths = document["paths"].as_object().expect("paths");
    // `crate::backend::scopes` tries the routes for backends, and `crate::operating::closed` the
    // metrics.
    for (path, methods) in paths.iter().filter(|(path, _)| !path.starts_with("/v1/app/") && *path != "/metrics") {
        for (method, operation) in methods.as_object().expect("methods") {
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            // `after` continues an export. It names no resource.
            let named = parameters.filter(|parameter| parameter["in"] != "header" && parameter["name"] != "after");
            routes.push(Route {
                method: method.to_uppercase().parse().expect("a method"),
                path: path.clone(),
                is_protected: operation["security"].as_array().is_some_and(|needed| !needed.is_empty()),
                parameters: named.map(|parameter| parameter["name"].as_str().expect("a name").to_owned()).collect(),
            });
        }
    }
    let mut public: Vec<_> = routes.iter().filter(|route| !route.is_protected).map(Route::name).collect();
    public.sort();
    assert_eq!(public, PUBLIC, "a route without a token must be listed");
    routes
}

impl Route {
    fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    pub(super) fn names_resource(&self) -> bool {
        !self.parameters.is_empty()
    }

    /// Returns whether the route names a file. The tests in `crate::files` have files that exist.
    pub(super) fn names_file(&self) -> bool {
        self.parameters.iter().any(|name| name == "sha256" || name == "avatar")
    }

    /// Returns the status with which the server must refuse a call, or `None` if the caller may
    /// make it for Alice's resource.
    pub(super) fn refusal(&self, who: Who, which: Which) -> Option<u16> {
        match who {
            Who::ReadOnly if self.path == NOTIFICATION => None,
            Who::FormerMember | Who::ReadOnly if self.path == MESSAGES && which == Which::Others => Some(403),
            Who::FormerMember | Who::ReadOnly if self.path == UPLOAD && which == Which::Others => {
                (self.method != Method::DELETE).then_some(403)
            }
            Who::Stranger | Who::FormerMember | Who::ReadOnly => self.names_resource().then_some(404),
            // An access token is valid again when the account is restored.
            Who::Suspended if self.path != NOTIFICATION => Some(403),
            _ => Some(401),
        }
    }

    /// Returns the status with which the server must refuse a bot that is in no conversation.
    pub(super) fn refusal_of_bot(&self) -> Option<u16> {
        match self.path.as_str() {
            "/v1/notifications" => None,
            NOTIFICATION => Some(401),
            MESSAGES => Some(404),
            _ => Some(403),
        }
    }

    /// Sends a request. Only a post has a body: other refusals must not depend on one.
    pub(super) async fn call(&self, cast: &Cast, node: u64, who: Who, which: Which) -> (u16, Value) {
        let caller = cast.caller(who);
        let token = match who {
            Who::Nobody => "",
            Who::Impostor => "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
            _ if self.path == NOTIFICATION => &caller.reader_token,
            _ => &caller.person.token,
        };
        self.call_with(token, cast, node, who, which).await
    }

    /// Sends the request of `who` with this token.
    pub(super) async fn call_with(&self, token: &str, cast: &Cast, node: u64, who: Who, which: Which) -> (u16, Value) {
        let hash = "ab".repeat(32);
        let path = match self.parameters.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [] => self.path.clone(),
            ["id"] if self.path == MESSAGES => self.path.replace("{id}", &cast.conversation(who, which).to_string()),
            ["id"] => self.path.replace("{id}", &cast.device(who, which).to_string()),
            ["conversation", "push"] => format!("{}?conversation={}", self.path, cast.conversation(who, which)),
            ["conversation", "sha256"] => format!("/v1/uploads/{}/{hash}", cast.conversation(who, which)),
            ["conversation", "seq", "sha256"] => format!("/v1/files/{}/1/{hash}", cast.conversation(who, which)),
            ["account", "avatar"] => format!("/v1/avatars/{}/{}", cast.account(which).0, &hash[..16]),
            _ => panic!("{} has new parameters: add what they name", self.name()),
        };
        let body = (self.path == MESSAGES).then(|| json!({ "text": "hello" }));
        http3::call(cast.cluster.node(node), self.method.clone(), &path, token, body.as_ref()).await
    }
}
