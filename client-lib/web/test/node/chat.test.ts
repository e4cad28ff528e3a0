import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Client } from "rove-client";
import { first, textsUntil } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, Terminal, startCluster, startServer, temporaryDirectory } from "../support/index.ts";

const timeout = 2 * TIMEOUT_MS;

async function closedAfter(t: TestContext, opening: Promise<Client>): Promise<Client> {
  const client = await opening;
  t.after(() => client.close());
  return client;
}

test("two clients and the terminal chat in a group", { timeout }, async (t) => {
  const server = await startServer(t);
  const alice = await closedAfter(t, Client.signUp(server.address, "alice", PASSWORD));
  const bob = await closedAfter(t, Client.signUp(server.url, "bob", PASSWORD));
  const carla = await Terminal.signUp(server, "carla");
  const others = (await alice.findAccounts(["bob", "carla"])).map((account) => account.id);
  const group = await alice.createGroup("Lunch", others);

  // Together they exceed the windows of a stream, in both directions.
  const long = Array.from({ length: 20 }, (_, index) => `${index}`.padEnd(16_000, "x"));
  const posts = await Promise.all(long.map((text) => group.send(text)));
  await posts.at(-1)!.posted();
  await first(bob.conversations(), (list) => list[0]?.unread === long.length);
  await (await (await bob.conversation(group.id)).send("Grüße 👋")).posted();
  await carla.send("#Lunch", "from the terminal");

  const all = [...long, "Grüße 👋", "from the terminal"];
  assert.deepEqual(await textsUntil(group, "from the terminal"), all);
  assert.deepEqual(await textsUntil(await bob.conversation(group.id), "from the terminal"), all);
  assert.deepEqual(await carla.texts("#Lunch"), all);
  assert.equal(alice.state.carrier, "websocket");
});

test("a screen gets its ticks, its first unread message and its syntax from the client", { timeout }, async (t) => {
  const server = await startServer(t);
  const alice = await closedAfter(t, Client.signUp(server.address, "alice", PASSWORD));
  const bob = await closedAfter(t, Client.signUp(server.address, "bob", PASSWORD));
  const group = await alice.createGroup("Crew", [bob.account]);
  await (await group.send("one")).posted();
  await first(bob.conversations(), (list) => list[0]?.unread === 1);
  const atBob = await bob.conversation(group.id);
  const feed = atBob.unreadTimeline();
  await first(feed, (items) => items.at(-1)?.text === "one" && items[0]?.kind === "created");
  assert.deepEqual([feed.firstUnread, feed.hasOlder], [feed.items.at(-1)!.id, false]);
  await atBob.markRead(feed.firstUnread!);
  await first(group.timeline(), (items) => items.at(-1)?.tick === "read");

  assert.equal(await alice.findAuthor("me"), alice.account);
  assert.deepEqual(await alice.parseSearchDate("31.01.2025", 0, 0), { timeMs: Date.UTC(2025, 0, 31), isLocal: true });
  assert.deepEqual([await alice.hasMarks("ls *cache*"), await alice.hasMarks("2*3*4")], [true, false]);
});

test("a server with another key or an unknown issuer is refused", { timeout }, async (t) => {
  const server = await startServer(t);
  const addresses = [
    `rove://${server.place}?pin=${"A".repeat(43)}`,
    `rove://${server.place}`,
    `https://${server.place}`,
  ];
  await Promise.all(
    addresses.map((address) => assert.rejects(Client.signUp(address, "alice", PASSWORD), /pin|certificate/)),
  );
  // So no request has reached the server.
  await closedAfter(t, Client.signUp(server.address, "alice", PASSWORD));
});

test("a closed store follows the change to the spare key", { timeout }, async (t) => {
  const server = (await startCluster(t, { nodes: 1 }))[0]!;
  await server.operate("cluster rotate spare --out spare.key");
  const store = temporaryDirectory();
  const before = await closedAfter(t, Client.signUp(server.address, "alice", PASSWORD, { store }));
  await (await (await before.createGroup("Before", [])).send("old key")).posted();
  await before.close();
  await server.operate("cluster rotate tls --key spare.key");
  await assert.rejects(Client.signUp(server.address, "bob", PASSWORD), /pin|certificate/);

  const after = await closedAfter(t, Client.open({ store }));
  await (await (await after.createGroup("After", [])).send("new key")).posted();
  assert.equal((await after.devices()).length, 1);
});

test("a message that was queued offline is sent after reopening", { timeout }, async (t) => {
  const server = await startServer(t);
  const bob = await Terminal.signUp(server, "bob");
  const store = temporaryDirectory();
  await assert.rejects(Client.open({ store }), { kind: "loggedOut" });
  const before = await closedAfter(t, Client.signUp(server.address, "alice", PASSWORD, { store }));
  const chat = await before.createDirect("bob");
  await (await chat.send("online")).posted();
  await server.kill();
  const { item } = await chat.send("offline");
  await before.close();

  const after = await closedAfter(t, Client.open({ store }));
  const reopened = await after.conversation(chat.id);
  const last = (await reopened.items()).at(-1);
  assert.deepEqual([last?.id, last?.text, last?.position], [item, "offline", undefined]);
  await server.start();
  after.networkChanged();
  assert.deepEqual(await textsUntil(reopened, "offline"), ["online", "offline"]);
  assert.deepEqual(await bob.texts("alice"), ["online", "offline"]);
});

test("nothing is lost or doubled when each node is killed in turn", { timeout }, async (t) => {
  const nodes = await startCluster(t);
  const address = `rove://${nodes.map((node) => node.place)}?pin=${nodes[0]!.pin}`;
  const alice = await closedAfter(t, Client.signUp(address, "alice", PASSWORD, { store: temporaryDirectory() }));
  const bob = await closedAfter(t, Client.signUp(nodes[1]!.address, "bob", PASSWORD));
  const [sending, receiving] = [await alice.createDirect("bob"), await bob.createDirect("alice")];

  const texts: string[] = [];
  const send = () => sending.send(texts[texts.push(`message ${texts.length}`) - 1]!);
  for (const node of nodes) {
    for (let count = 0; count < 10; count++) await send();
    await node.kill();
    await (await send()).posted();
    assert.deepEqual(await textsUntil(receiving, texts.at(-1)!), texts);
    await node.start();
  }
  assert.deepEqual(await textsUntil(sending, texts.at(-1)!), texts);
});
