"""Stories of programs that use only the server: a bot, and the scripts of an operator."""

import json
import ssl
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from ports import HOST
from programs import PASSWORD, PATIENCE

from .stage import Stage

JSON = {"content-type": "application/json"}
# curl declares this type for every body.
FORM = {"content-type": "application/x-www-form-urlencoded"}
SAMPLES = Path(__file__).resolve().parents[3] / "server/import/samples"


def bot(stage: Stage) -> None:
    stage.acquaint()
    token = stage.operate("admin bot create ci --name Builder")
    group = stage.rove("alice", "new-group Builds ci")

    def post(body: str, headers: dict[str, str], *codes: int) -> None:
        route = f"POST /v1/conversations/{group}/messages"
        stage.http(f"post {body}", route, body, {"authorization": f"Bearer {token}", **headers}, *codes)

    once = {**FORM, "idempotency-key": "build-4711"}
    post("Build 4711 has failed.", once, 201)
    stage.midway()
    post("Build 4711 has failed.", once, 201)
    post("Another text", once, 409)
    post('{"text": "@alice **green**", "format": true, "mentions": ["alice"], "reply_to": 2, "thread": 2}', JSON, 201)
    for body in ("coverage=93%", "a + b & c", '{"status": "failed"}', '{"text": "undeclared"}', "text=form"):
        post(body, FORM, 201)
    post("a=1&b=2", {"content-type": "text/plain"}, 201)
    post("{", JSON, 400)
    post("A wrong token", {"authorization": "Bearer wrong"}, 401)
    stage.rove("alice", "history #Builds --json", shows="a=1&b=2")
    stage.rove("alice", "profile ci --json")
    webhook(stage)
    post("job=nightly&status=failed", FORM, 201)
    post("job=nightly&token=secret", FORM, 400)
    stage.operate("admin bot token ci")
    post("A replaced token", FORM, 401)
    stage.operate("admin bot list --json")
    stage.operate("admin bot remove ci")


def webhook(stage: Stage) -> None:
    calls: list[Any] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            calls.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response_only(204)
            self.end_headers()

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(stage.folder / "cert.pem", stage.folder / "key.pem")
    with HTTPServer((HOST, stage.node.webhook_port), Handler) as listener:
        listener.socket = tls.wrap_socket(listener.socket, server_side=True)
        listener.timeout = PATIENCE
        stage.operate("admin bot webhook ci https://{}:{}/", HOST, stage.node.webhook_port)
        stage.rove("alice", "send #Builds '@ci retry' --json")
        listener.handle_request()
    if not calls:
        raise TimeoutError("waited in vain for the call of the webhook")
    stage.record("the call of the webhook", calls)


def tokens(stage: Stage) -> None:
    account = json.dumps({"handle": "dora", "password": PASSWORD})
    device = stage.http("sign up", "POST /v1/sign-up", account, JSON, 201)
    stage.midway()
    stage.http("sign up again", "POST /v1/sign-up", account, JSON, 409)
    stage.http("log in", "POST /v1/log-in", account, JSON, 200)
    refresh = json.dumps({"refresh_token": device["refresh_token"]})
    stage.http("refresh", "POST /v1/refresh", refresh, JSON, 200)
    stage.http("devices", "GET /v1/devices", None, {"authorization": f"Bearer {device['access_token']}"}, 200)


def operator(stage: Stage) -> None:
    operate = stage.operate
    stage.acquaint("bob")
    stage.rove("bob", "report alice spam --comment Again")
    operate("backup init backups")
    operate("backup run")
    stage.midway()
    operate("admin report list --json")
    operate("admin account quota bob 5MB")
    for action in ("show", "suspend", "restore", "reset-password", "delete"):
        operate(f"admin account {action} bob --json")
    operate("admin account show nobody --json", codes=(1,))
    operate("admin account list --json")
    operate("reload --json")
    operate("admin set accounts.sign_up invitation")
    stage.rove("carla", "sign-up carla", codes=(5,))
    stage.rove("carla", "sign-up carla --invitation {}", operate("admin invite"))
    operate("admin import irc rove '{}/irc/2024-05-31.log' --source irc --time-zone UTC --rename-taken --json", SAMPLES)
    operate("admin import slack '{}/slack' --source slack --rename-taken --json", SAMPLES)
    for line in ("admin purge --before 2000-01-01 --yes", "media check", "cluster wait"):
        operate(f"{line} --json")
    for line in ("backup run", "backup list", "backup verify --read", "cluster status", "admin metrics"):
        operate(line)
