import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Client, type FetchToken } from "rove-client";
import { Backend } from "../support/backend.ts";
import { first, textsUntil } from "../support/feeds.ts";
import { TIMEOUT_MS, startServer, temporaryDirectory, until } from "../support/index.ts";

const timeout = TIMEOUT_MS;
const noToken = () => assert.fail("no token is needed");
const deviceOf = async (client: Client) => (await client.devices()).find(({ isThis }) => isThis)!.id;

async function setUp(t: TestContext) {
  const server = await startServer(t);
  const backend = await Backend.create(server);
  const store = join(temporaryDirectory(), "chat");
  async function enter(userId: string, fetchToken: FetchToken = () => backend.token(userId)) {
    const client = await Client.logInAsUser(server.address, userId, fetchToken, { store });
    t.after(() => client.close());
    return client;
  }
  return { server, backend, store, enter };
}

test("users share a place, and open their stores without a server", { timeout }, async (t) => {
  const { server, enter } = await setUp(t);
  const [ria, twin] = await Promise.all([enter("ria"), enter("ria", noToken)]);
  assert.deepEqual([twin.userId, await deviceOf(twin)], ["ria", await deviceOf(ria)]);
  await twin.close();
  const chat = await ria.conversationByKey("order-1");
  await first(chat.summaries(), ({ key }) => key === "order-1");
  await assert.rejects(ria.conversationByKey("order-2"), { kind: "notFound" });
  await (await enter("agent")).close();
  await server.kill();
  await chat.send("unsent");
  await ria.close();

  assert.equal((await enter("agent", noToken)).userId, "agent");
  const again = await enter("ria", noToken);
  const reopened = await again.conversationByKey("order-1");
  await server.start();
  assert.deepEqual(await textsUntil(reopened, "unsent"), ["unsent"]);
});

test("the next login finishes a logout that had no server", { timeout }, async (t) => {
  const { server, enter } = await setUp(t);
  const ria = await enter("ria");
  await server.kill();
  assert.equal(await ria.logOut(), false);
  await assert.rejects(
    enter("ria", () => "token"),
    { kind: "offline" },
  );
  await server.start();
  assert.equal((await (await enter("ria")).devices()).length, 1);
});

test("a new account with the same user id needs consent to delete unsent posts", { timeout }, async (t) => {
  const { server, backend, store, enter } = await setUp(t);
  const ria = await enter("ria");
  const chat = await ria.conversationByKey("order-1");
  await server.kill();
  await chat.send("unsent");
  await ria.close();
  await server.start();
  await backend.erase(ria.handle);
  await until("a new account", () => backend.call("PUT users/ria", {}).then(Boolean, () => false));

  await assert.rejects(enter("ria"), { kind: "needsConsent", risk: "historyLoss" });
  const next = await Client.logInAsUser(server.address, "ria", () => backend.token("ria"), {
    store,
    accept: "historyLoss",
  });
  t.after(() => next.close());
  assert.notEqual(next.account, ria.account);
});

test("a wrong token is refused, and a stale one is replaced once", { timeout }, async (t) => {
  const { backend, enter } = await setUp(t);
  await assert.rejects(
    enter("ria", () => backend.token("agent")),
    { kind: "invalidInput" },
  );
  assert.equal((await (await enter("agent")).devices()).length, 1);
  const tokens = ["rove_token_stale", "rove_token_stale", "rove_token_stale", await backend.token("ria")];
  const next = () => tokens.shift()!;
  await assert.rejects(enter("ria", next), { code: "unauthenticated" });
  assert.equal((await enter("ria", next)).userId, "ria");
});

test("an earlier store is adopted, also after its device was revoked", { timeout }, async (t) => {
  const { server, backend, store, enter } = await setUp(t);
  const earlier = await Client.logInWithIdToken(server.address, await backend.token("ria"), { store });
  const chat = await earlier.conversationByKey("order-1");
  await (await chat.send("first")).posted();
  const device = await deviceOf(earlier);
  await earlier.close();
  await (await enter("agent")).close();
  const adopted = await enter("ria", noToken);
  assert.equal(await deviceOf(adopted), device);
  const reopened = await adopted.conversationByKey("order-1");
  await server.kill();
  await reopened.send("unsent");
  await adopted.close();
  await server.start();

  const other = await Client.logInWithIdToken(server.address, await backend.token("ria"));
  await other.revokeDevice(device);
  await other.close();
  const ria = await enter("ria");
  assert.notEqual(await deviceOf(ria), device);
  assert.deepEqual(await textsUntil(await ria.conversationByKey("order-1"), "unsent"), ["first", "unsent"]);
});

test("a message is read when the people have read it, without the backend's bot", { timeout }, async (t) => {
  const { server, backend, enter } = await setUp(t);
  // The timeline then has no event of the bot, which would load its profile.
  for (let count = 0; count < 60; count++) {
    await backend.call("POST conversations/order-1/messages", { text: `earlier ${count}`, as: "agent" });
  }
  const chat = await (await enter("ria")).conversationByKey("order-1");
  const agent = await Client.logInWithIdToken(server.address, await backend.token("agent"));
  t.after(() => agent.close());
  const position = await (await chat.send("hello")).posted();
  const theirs = await agent.conversationByKey("order-1");
  await first(chat.timeline(5), (items) => items.at(-1)?.tick === "delivered");
  await textsUntil(theirs, "hello");
  await theirs.markRead((await theirs.message(position))!.id);
  await first(chat.timeline(5), (items) => items.at(-1)?.tick === "read");
});

test("a user mentions by the id, and stops a streamed answer", { timeout }, async (t) => {
  const { backend, enter } = await setUp(t);
  const ria = await enter("ria");
  const chat = await ria.conversationByKey("order-1");
  const [agent] = await ria.findUsers(["agent", "nobody"]);
  assert.equal(agent?.mention, "@agent");
  await (await chat.send("@agent help")).posted();
  await first(chat.timeline(), (items) => items.at(-1)?.spans[0]?.text === "@Sam Smith");

  await backend.stream({ offset: 0, text: "**Yes**", format: true, as: "agent" });
  const feed = chat.streamedMessages()[Symbol.asyncIterator]();
  const message = await until("the answer", async () => {
    const [message] = (await feed.next()).value ?? [];
    return message?.text && message.authorName && message;
  });
  assert.ok(message);
  assert.deepEqual([message.authorUserId, message.spans[0]?.text], ["agent", "Yes"]);
  await chat.stopStreamed(message.id);
  await until("the stop", async () => (await backend.stream({ offset: 7, text: "" })).stopped);
  await backend.stream({ done: true });
  await first(feed, (messages) => messages.length === 0);
  assert.deepEqual(await textsUntil(chat, "**Yes**"), ["@agent help", "**Yes**"]);
});
