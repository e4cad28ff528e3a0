// The life of an app on a phone: another network, a reload, a kill, and another user.

import assert from "node:assert/strict";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Backend } from "../../../web/test/support/backend.ts";
import { PASSWORD, TIMEOUT_MS, temporaryDirectory, until } from "../../../web/test/support/basics.ts";
import { startRelay } from "../../../web/test/support/relay.ts";
import { startServer } from "../../../web/test/support/servers.ts";
import { Terminal } from "../../../web/test/support/terminal.ts";
import { App, bundle } from "../support/app.ts";

const timeout = 2 * TIMEOUT_MS;
const code = await bundle();
const numbered = (name: string, count: number) => Array.from({ length: count }, (_, index) => `${name} ${index}`);

/** Starts a server, Bob in a terminal, and Alice in an app that reaches the server through a relay. */
async function setUp(t: TestContext) {
  const server = await startServer(t);
  const relay = await startRelay(t, server);
  const bob = await Terminal.signUp(server, "bob");
  const store = join(temporaryDirectory(), "chat.db");
  const app = App.start(t, code, store);
  await app.run(
    async ({ rove, host, kept }, address, password) => {
      host.setNetwork(true);
      host.setOnScreen(true);
      kept.client = await rove.Client.signUp(address, "alice", password);
      kept.chat = await kept.client.createDirect("bob");
      await (await kept.chat.send("first")).posted();
    },
    `rove://${new URL(relay.url).host}?pin=${server.pin}`,
    PASSWORD,
  );
  return { server, relay, bob, store, app };
}

/** Returns when the texts are stored on the device. */
const send = (app: App, texts: string[]) =>
  app.run(({ kept }, texts) => Promise.all(texts.map((text) => kept.chat.send(text))), texts);

const textsUntil = (app: App, last: string) =>
  app.run(({ kept, textsUntil }, last) => textsUntil(kept.chat, last), last);

const reopen = (app: App) =>
  app.run(async ({ rove, kept, first }) => {
    kept.client = await rove.Client.open();
    const [summary] = await first(kept.client.conversations());
    kept.chat = await kept.client.conversation(summary!.id);
  });

async function sessionsOf(app: App): Promise<string[]> {
  const trace = await app.run(({ kept }) => kept.client.trace());
  return trace.map(({ text }) => text).filter((text) => text.startsWith("connected to"));
}

test("a session moves to another network, and loses nothing", { timeout }, async (t) => {
  const { relay, bob, app } = await setUp(t);
  await app.run(({ kept, first }) => first(kept.client.states(), ({ carrier }) => carrier === "webtransport"));
  const sessions = await sessionsOf(app);
  const texts = ["first"];
  for (const network of ["LTE", "Wi-Fi", "LTE again"]) {
    // The old network drops all packets from here on.
    relay.network += 1;
    await app.run(({ host }) => host.setNetwork(true));
    await send(app, numbered(network, 10));
    await textsUntil(app, `${network} 9`);
    await bob.send("alice", `heard you on ${network}`);
    texts.push(...numbered(network, 10), `heard you on ${network}`);
    assert.deepEqual(await textsUntil(app, texts.at(-1)!), texts);
  }
  assert.deepEqual(await bob.texts("alice"), texts);
  assert.deepEqual(await sessionsOf(app), sessions);
});

test("a reload keeps the session and the posts, and frees the rest", { timeout }, async (t) => {
  const { bob, app } = await setUp(t);
  const sessions = await sessionsOf(app);
  const threads = () => fs.readdirSync(`/proc/${app.pid}/task`).map((id) => `/proc/${app.pid}/task/${id}/comm`);
  const clients = () => threads().filter((path) => nameIn(path).startsWith("rove-calls")).length;
  const texts = ["first"];
  for (const round of numbered("round", 5)) {
    texts.push(...numbered(round, 5));
    await app.run(({ kept, first }, texts) => {
      void first(kept.chat.timeline(), () => false);
      for (const text of texts) void kept.chat.send(text);
    }, texts.slice(-5));
    await app.reload();
    await reopen(app);
    assert.deepEqual(await textsUntil(app, texts.at(-1)!), texts);
  }
  assert.deepEqual(await bob.texts("alice"), texts);
  assert.deepEqual(await sessionsOf(app), sessions);
  await until("the end of the earlier clients", () => clients() === 1);
});

/** A thread may end at any time. */
function nameIn(path: string): string {
  try {
    return fs.readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

test("queued posts survive a kill, and a job sends them without JavaScript", { timeout }, async (t) => {
  const { server, bob, store, app } = await setUp(t);
  // A post leaves the outbox with its event, which may come after its answer, but before Bob's.
  await bob.send("alice", "second");
  await textsUntil(app, "second");
  await server.kill();
  await send(app, numbered("queued", 20));
  await app.run(({ host }) => host.setOnScreen(false));
  await until("the request for a job", () => app.run(({ host }) => host.isJobScheduled()));
  await app.kill();

  const offline = App.start(t, code, store);
  await offline.run(({ host }) => host.setOnScreen(true));
  await reopen(offline);
  assert.equal((await offline.run(({ kept }) => kept.client.unsent())).posts, 20);
  await send(offline, ["last"]);
  await offline.kill();

  await server.start();
  const job = App.start(t, code, store);
  assert.equal(await job.run(({ host }, ms) => host.runJob(ms), TIMEOUT_MS), 0);
  assert.deepEqual(await bob.texts("alice"), ["first", "second", ...numbered("queued", 20), "last"]);
});

test("a message from the background wakes the client, and is sent", { timeout }, async (t) => {
  const { bob, app } = await setUp(t);
  await app.run(async ({ host, kept, first }) => {
    host.setOnScreen(false);
    await first(kept.client.states(), ({ status }) => status !== "connected");
    await (await kept.chat.send("from the background")).posted();
  });
  assert.deepEqual(await bob.texts("alice"), ["first", "from the background"]);
});

test("a reload during a slow logout leaves the store empty, and not busy", { timeout }, async (t) => {
  const { server, app } = await setUp(t);
  server.signal("SIGSTOP");
  await app.run(async ({ kept }) => {
    void kept.client.logOut();
    await kept.client.hasMarks("").catch(() => {});
  });
  await app.reload();
  await assert.rejects(reopen(app), { kind: "loggedOut" });
});

test("files travel by their paths, and leave no copies", { timeout }, async (t) => {
  const { store, app } = await setUp(t);
  const original = join(temporaryDirectory(), "my 100% pïcture.png");
  fs.copyFileSync("../../docs/web-chat.png", original);
  const seen = await app.run(async ({ kept, first }, uri) => {
    const { client, chat } = kept;
    await (await chat.sendFiles([await client.prepare({ uri }), { uri, name: "exact", asFile: true }])).posted();
    const [picture, exact] = (await first(chat.timeline(), (items) => items.at(-1)?.files.length)).at(-1)!.files;
    const reports: number[] = [];
    kept.copy = await client.fileUrl(exact!, { onProgress: (done) => reports.push(done) });
    await client.setAvatar({ uri });
    const { avatar } = (await client.profile(client.account)).account;
    const aborting = new AbortController();
    const aborted = client.fileUrl(picture!, { signal: aborting.signal }).catch((error: Error) => error.name);
    aborting.abort();
    return {
      picture: [picture!.name, picture!.kind, picture!.sketch instanceof Uint8Array && picture!.sketch.length > 0],
      urls: [(await client.previewUrl(picture!)).url, (await client.avatarUrl(avatar!)).url],
      blobs: [(await client.preview(picture!)).type, (await client.download(exact!)).size],
      missing: await chat.sendFiles([{ uri: "file:///missing" }]).catch((error: Error) => error.message),
      refused: await Promise.all(
        [{ uri: "content://missing" }, "a text"].map((file) =>
          chat.sendFiles([file as never]).catch((error: { kind: string }) => error.kind),
        ),
      ),
      tooLarge: await chat.sendFiles([{ uri: "content://video", size: 2 ** 31 }]).catch(({ code }) => code),
      copy: kept.copy as { url: string; type: string },
      aborted: await aborted,
      reports,
    };
  }, pathToFileURL(original).href);

  const { size } = fs.statSync(original);
  assert.deepEqual(seen.picture, ["my 100% pïcture.png", "picture", true]);
  for (const url of seen.urls) assert.match(url, /^data:image\/jpeg;base64,\/9j\//);
  assert.deepEqual([seen.blobs, seen.reports.at(-1), seen.copy.type], [["image/jpeg", size], size, "image/png"]);
  assert.deepEqual(fs.readFileSync(fileURLToPath(seen.copy.url)), fs.readFileSync(original));
  assert.match(seen.missing as string, /missing cannot be read/);
  assert.equal(seen.aborted, "AbortError");
  assert.deepEqual(seen.refused, ["invalidInput", "invalidInput"]);
  assert.equal(seen.tooLarge, "bodyTooLarge", "the file is refused before it is read");
  const copies = dirname(dirname(fileURLToPath(seen.copy.url)));
  await until("the removal of the other copies", () => fs.readdirSync(copies).length === 1);

  await app.kill();
  await reopen(App.start(t, code, store));
  assert.equal(fs.existsSync(`${store}.copies`), false);
});

test("texts and data arrive as they are, and bad arguments are errors", { timeout }, async (t) => {
  const { app } = await setUp(t);
  const data = { base64: "AAAA", nested: [{ base64: "" }] };
  const seen = await app.run(async ({ rove, kept }, data) => {
    const { chat } = kept;
    await chat.send(`${"👋".slice(0, 1)} \\ud83d {"base64":""} 👋`, { dataType: "test", data });
    const { text, data: received } = (await chat.items()).at(-1)!;
    const failing = [chat.items(NaN), chat.items(-1), chat.items(1n as never), rove.Client.open({ store: "chat" })];
    const kinds = await Promise.all(failing.map((call) => call.catch((error: { kind: string }) => error.kind)));
    return { text, received, kinds };
  }, data);
  assert.deepEqual([seen.text, seen.received], ['\ufffd \\ud83d {"base64":""} 👋', data]);
  assert.deepEqual(seen.kinds, Array(4).fill("invalidInput"));

  const withoutAdapter = App.start(t, code).run(({ rove }) => rove.Client.open());
  await assert.rejects(withoutAdapter, { kind: "invalidInput", message: /RoveApp\.open/ });
});

async function withBackend(t: TestContext) {
  const server = await startServer(t);
  const backend = await Backend.create(server);
  const token = (userId: string) => backend.token(userId);
  const app = App.start(t, code, join(temporaryDirectory(), "chat.db"), { token });
  await app.run(({ host }) => host.setOnScreen(true));
  return { server, backend, app };
}

test("the previous user can neither read nor log out the next one", { timeout }, async (t) => {
  const { server, app } = await withBackend(t);
  const seen = await app.run(async ({ rove, peer, first }, address) => {
    const token = (userId: string) => () => peer.call("token", userId) as Promise<string>;
    const kindOf = (call: Promise<unknown>) => call.then(String, (error: { kind: string }) => error.kind);
    let giveToken: ((token: string) => void) | undefined;
    const late = rove.Client.logInAsUser(address, "ria", () => new Promise((resolve) => (giveToken = resolve)));
    while (!giveToken) await peer.call("sleep", 10);
    const agent = await rove.Client.logInAsUser(address, "agent", token("agent"));
    giveToken(await token("ria")());
    const lateLogin = await kindOf(late);
    const chat = await agent.conversationByKey("order-1");

    await (await chat.sendFiles([new Blob(["secret"])])).posted();
    const { url } = await agent.fileUrl((await chat.items()).at(-1)!.files[0]!);
    const ria = await rove.Client.logInAsUser(address, "ria", token("ria"));
    while (await peer.call("read", url).catch(() => false)) await peer.call("sleep", 10);
    await first(agent.states(), ({ status }) => status === "closed");
    const stale = [await kindOf(chat.items()), await kindOf(agent.logOut())];
    return { lateLogin, stale, devices: (await ria.devices()).length, isLoggedOut: await ria.logOut() };
  }, server.address);
  assert.deepEqual(seen, { lateLogin: "closed", stale: ["closed", "loggedOut"], devices: 1, isLoggedOut: true });
});

test("the hooks chat in StrictMode, and across a switch of users", { timeout }, async (t) => {
  const { server, app } = await withBackend(t);
  await app.run(({ rove, React, renderer, peer, kept }, server) => {
    function Screen(): null {
      const userId = rove.useClient()?.userId;
      const { conversation } = rove.useConversation({ key: "order-1" });
      const { items } = rove.useTimeline(conversation);
      kept.composer = rove.useComposer(conversation);
      const rows = items
        .filter(({ kind }) => kind === "message")
        .map((it) => `${it.isMine ? "me" : "peer"}: ${it.text}`);
      kept.screen = `${userId}, ${rove.useConnection().status}, ${conversation ? rows.join() || "empty" : "loading"}`;
      return null;
    }
    function tree(userId: string) {
      const fetchToken = () => peer.call("token", userId) as Promise<string>;
      const provider = React.createElement(
        rove.RoveProvider,
        { server, userId, fetchToken },
        React.createElement(Screen),
      );
      return React.createElement(React.StrictMode, null, provider);
    }
    const root = renderer.create(tree("ria"));
    kept.switchTo = (userId: string) => root.update(tree(userId));
  }, server.address);
  const shows = (screen: string) => until(screen, async () => (await app.run(({ kept }) => kept.screen)) === screen);

  await shows("ria, connected, empty");
  await app.run(async ({ kept }) => {
    const composer = kept.composer as { setText(text: string): void; send(): Promise<unknown> };
    composer.setText("hello");
    await composer.send();
  });
  await shows("ria, connected, me: hello");
  await app.run(({ kept }) => (kept.switchTo as (userId: string) => void)("agent"));
  await shows("agent, connected, peer: hello");
});
