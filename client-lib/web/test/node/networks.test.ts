// Portals, foreign certificates and outgoing proxies between Node and a server.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as net from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import * as tls from "node:tls";
import { inspect } from "node:util";
import { Client, type Outage, type RoveError } from "rove-client";
import { firstOf } from "../../src/node/socket.ts";
import { unlessSilent } from "../../src/silence.ts";
import { isInstalled } from "../support/browsers.ts";
import { textsUntil } from "../support/feeds.ts";
import { PASSWORD, reservePort, startCluster, temporaryDirectory, until } from "../support/index.ts";
import { FOREIGN_JSON, PAGES, type Page, page } from "../support/portal.ts";
import { HOST } from "../support/ports.ts";
import { PROXY_PASSWORD, PROXY_SOURCE, PROXY_USER, startTinyproxy } from "../support/tinyproxy.ts";

type Path = (socket: net.Socket) => unknown;

/** Returns a path that ends TLS with the certificate in `dir`, and answers each request itself. */
function portal(dir: string, { text }: Page, heard: string[] = [], more: tls.TlsOptions = {}): Path {
  const [key, cert] = ["key.pem", "cert.pem"].map((name) => readFileSync(join(dir, name)));
  const server = tls.createServer({ key, cert, ...more }, (socket) =>
    socket.on("error", () => {}).once("data", (request) => (heard.push(`${request}`), socket.end(text))),
  );
  return (socket) => server.emit("connection", socket);
}

async function outageOf(call: Promise<unknown>): Promise<Outage> {
  const error: RoveError = await call.then(
    () => assert.fail("the call has succeeded"),
    (thrown) => thrown,
  );
  assert.deepEqual([error.kind, error.code], ["offline", "unavailable"], error.message);
  assert.ok(error.outage && error.message.includes(error.outage.text), error.message);
  assert.ok(!inspect(error).includes(PROXY_PASSWORD));
  return error.outage;
}

test("Node behind portals and proxies", { skip: !isInstalled("openssl") }, async (t) => {
  const port = await reservePort();
  const node = (await startCluster(t, { nodes: 1, advertise: async () => `${HOST}:${port}` }))[0]!;
  const address = `rove://${HOST}:${port}?pin=${node.pin}`;
  const open: Path = (socket) =>
    pipeline(socket, net.connect(Number(node.place.split(":")[1]), HOST), socket, () => {});
  let path = open;
  const sockets: net.Socket[] = [];
  const gate = net.createServer((socket) => (sockets.push(socket.on("error", () => {})), path(socket)));
  const use = (next: Path) => ((path = next), sockets.splice(0).forEach((socket) => socket.destroy()));
  await once(gate.listen(port, HOST), "listening");
  const alice = await Client.signUp(address, "alice", PASSWORD);
  t.after(() => alice.close().then(() => (use(open), gate.close())));
  const notes = await alice.notes();
  const logIn = (server = address, proxy?: string) => Client.logIn(server, "alice", PASSWORD, { proxy });
  const sees = (client: Client, words: string) =>
    until(`an outage with "${words}"`, () => client.state.outage?.text.includes(words));

  await t.test("requests share a connection", async () => {
    await alice.devices();
    const before = sockets.length;
    await alice.devices();
    assert.equal(sockets.length, before);
  });

  await t.test("a foreign page is an outage with its status, and posts wait", async () => {
    const [heard, sent]: [string[], string[]] = [[], []];
    for (const answer of [...PAGES, FOREIGN_JSON]) {
      use(portal(node.dir, answer, heard));
      await notes.send(`${sent.length}`);
      sent.push(`${sent.length}`);
      for (const outage of await Promise.all([logIn(), alice.devices()].map(outageOf))) {
        if (answer !== FOREIGN_JSON) assert.equal(outage.status, answer.status);
        assert.equal(outage.mayNeedNetworkLogIn, ![404, 502].includes(answer.status));
      }
      alice.networkChanged();
      await sees(alice, `WebSocket has HTTP status ${answer.status}`);
    }
    assert.ok(!heard.join().includes("/portal"));
    use(open);
    alice.networkChanged();
    assert.deepEqual(await textsUntil(notes, sent.at(-1)!), sent);
    await until("the outage is over", () => !alice.state.outage);
  });

  await t.test("a foreign certificate is named, and gets no request", async () => {
    const [cwd, heard] = [temporaryDirectory(), []];
    const words = `req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=hotel -addext subjectAltName=IP:${HOST}`;
    execFileSync("openssl", words.split(" "), { cwd, stdio: "ignore" });
    use(portal(cwd, page(200), heard));
    assert.match((await outageOf(logIn())).text, /certificate.*pin.*CN=hotel.*may need a log-in/);
    assert.match((await outageOf(logIn(`https://${HOST}:${port}`))).text, /certificate.*SELF_SIGNED.*CN=hotel/);
    await sees(alice, "CN=hotel");
    const proxy = `https://${PROXY_USER}:${PROXY_PASSWORD}@${HOST}:${port}`;
    assert.match((await outageOf(logIn(`rove://${HOST}:${await reservePort()}`, proxy))).text, /proxy.*SELF_SIGNED/);
    assert.deepEqual([heard, await alice.isLoggedIn()], [[], true]);
  });

  await t.test("a trusted root counts only with the right name", () => {
    const servers = [node.url, node.url.replace(HOST, "localhost")];
    const script = `import { Client } from "rove-client";
      for (const server of ${JSON.stringify(servers)}) {
        await Client.logIn(server, "alice", "not the password").catch((it) => console.log(it.outage?.text ?? it.kind));
      }`;
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: join(node.dir, "cert.pem") };
    const printed = execFileSync(process.execPath, ["--input-type=module", "-e", script], { env, encoding: "utf8" });
    assert.match(printed, /^refused\n.*certificate.*ALTNAME/);
  });

  await t.test("a closed port, and a port without TLS 1.3 are named", async () => {
    const closed = `${HOST}:${await reservePort()}`;
    assert.equal((await outageOf(logIn(`rove://${closed}`))).text, `the TCP port is closed at ${closed}`);
    use((socket) => socket.end(page(200).text));
    assert.equal((await outageOf(logIn())).cause, "noTls");
    use(portal(node.dir, page(200), [], { maxVersion: "TLSv1.2" }));
    assert.match((await outageOf(logIn())).text, /TLS 1\.3/);
  });

  await t.test("log-in, session and files pass tinyproxy", { skip: !isInstalled("tinyproxy") }, async (t) => {
    const proxy = await startTinyproxy(t);
    const url = (password: string, at = proxy) => `http://${PROXY_USER}:${password}@${at}`;
    use((socket) => (socket.remoteAddress === PROXY_SOURCE ? open(socket) : socket.destroy()));
    const store = temporaryDirectory();
    const bob = await Client.signUp(address, "bob", PASSWORD, {
      store,
      proxy: url(PROXY_PASSWORD.replace("7", "%37")),
    });
    t.after(() => bob.close());
    const [chat, content] = [await bob.notes(), "x".repeat(300_000)];
    await (await chat.sendFiles([{ data: new Blob([content]), name: "x.txt" }])).posted();
    // The device reads its own copy until it has stored the message.
    await (await chat.send("bye")).posted();
    assert.equal(await (await bob.download((await chat.items()).at(-2)!.files[0]!)).text(), content);
    await bob.close();

    assert.equal((await outageOf(logIn(address, proxy))).status, 407);
    assert.match((await outageOf(logIn(address, url(`${PROXY_PASSWORD}x`)))).text, /proxy's user name and password/);
    const gone = url(PROXY_PASSWORD, `${HOST}:${await reservePort()}`);
    assert.equal((await outageOf(logIn(address, gone))).cause, "proxyUnreachable");

    // A silent direct path hides no refusal, and an open one is used.
    use(() => {});
    const refused = await Client.open({ store, proxy });
    t.after(() => refused.close());
    await sees(refused, "407");
    use(open);
    await refused.connected();
  });

  await t.test("a proxy's trusted page hides no direct path", { skip: !isInstalled("tinyproxy") }, async (t) => {
    const proxy = `http://${PROXY_USER}:${PROXY_PASSWORD}@${await startTinyproxy(t)}`;
    const [filter, store] = [portal(node.dir, page(403)), temporaryDirectory()];
    use((socket) => (socket.remoteAddress === PROXY_SOURCE ? filter : open)(socket));
    await (await Client.signUp(address, "carol", PASSWORD, { store, proxy })).close();
    const carol = await Client.open({ store, proxy });
    t.after(() => carol.close());
    await until("a session", () => carol.state.status === "connected");
  });

  await t.test("an invalid proxy is refused without its password", async () => {
    const invalid = [
      `socks5://u:secret@${HOST}:1`,
      `http://u:secret/x@${HOST}`,
      `http://${HOST}:1#secret@${HOST}`,
      "u:secret",
    ];
    for (const proxy of invalid) {
      await assert.rejects(
        logIn(address, proxy),
        (error: RoveError) => error.kind === "invalidInput" && !inspect(error).includes("secret"),
      );
    }
  });
});

test("a slow address goes on beside the next one", async () => {
  const socket = new net.Socket();
  let answer: () => void;
  const slow = (signal: AbortSignal) =>
    new Promise<net.Socket>((resolve, reject) => (answer = () => (signal.aborted ? reject() : resolve(socket))));
  const unreachable = () => (setImmediate(answer), Promise.reject(new Error("no route")));
  assert.equal(await firstOf([slow, unreachable], 1, new AbortController().signal), socket);
});

test("a request ends after silence, and not after a duration", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const controller = new AbortController();
  await unlessSilent(1_000, controller, async (progress) => {
    for (let step = 0; step < 5; step++) {
      t.mock.timers.tick(999);
      progress();
    }
    assert.equal(controller.signal.aborted, false);
    t.mock.timers.tick(1_000);
    assert.equal(controller.signal.aborted, true);
  });
});
