"""A bot that repeats each message that addresses it. docs/sdk/bots.md explains how to run it."""
import hmac, http.server, json, os, ssl, time, urllib.request

ROVE, TOKEN, SECRET = (os.environ[name] for name in ("ROVE", "BOT_TOKEN", "BOT_SECRET"))

class Bot(http.server.BaseHTTPRequestHandler):
    timeout = 10

    def do_POST(self):
        body = self.rfile.read(min(abs(int(self.headers["Content-Length"])), 200_000))
        sent, _, signature = self.headers.get("Rove-Signature", "")[2:].partition(",v1=")
        expected = hmac.new(SECRET.encode(), sent.encode() + b"." + body, "sha256").hexdigest()
        if not hmac.compare_digest(expected, signature) or abs(time.time() - int(sent)) > 300:
            return self.send_error(403)
        call = json.loads(body)
        message = call["content"]
        answer = {"text": "You said: " + message["text"][:1000], "reply_to": message["seq"], "thread": message["thread"]}
        # After an exception, Rove calls again with the same id. So the answer is posted once.
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json", "Idempotency-Key": call["id"]}
        url = f"{ROVE}/v1/conversations/{message['conversation']}/messages"
        urllib.request.urlopen(urllib.request.Request(url, json.dumps(answer).encode(), headers), timeout=8).close()
        self.send_response(204)
        self.end_headers()

tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("cert.pem", "key.pem")
server = http.server.ThreadingHTTPServer(("", int(os.environ.get("BOT_PORT", 8443))), Bot)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
print("listening on port", server.server_port, flush=True)
server.serve_forever()
