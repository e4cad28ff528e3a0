import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Client, type Consent, type Conversation, type Risk, configure } from "rove-client";
import { first, textsUntil } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, type Server, startServer, temporaryDirectory } from "../support/index.ts";

const timeout = 2 * TIMEOUT_MS;

async function closedAfter(t: TestContext, opening: Promise<Client>): Promise<Client> {
  const client = await opening;
  t.after(() => client.close());
  return client;
}

async function withKeys(t: TestContext, server: Server, handle: string, store?: string): Promise<Client> {
  const client = await closedAfter(t, Client.signUp(server.address, handle, PASSWORD, { store }));
  await client.enableEncryption();
  return client;
}

const say = async (chat: Conversation, text: string) => (await chat.send(text)).posted();

// The process keeps the module once it is loaded, so this test must be the first.
test("only a call that needs keys loads the larger wasm, and nothing else notices", { timeout }, async (t) => {
  const server = await startServer(t);
  const encryptionWasm = join(temporaryDirectory(), "later.wasm");
  configure({ encryptionWasm });
  const store = temporaryDirectory();
  await (await Client.signUp(server.address, "alice", PASSWORD, { store })).close();
  const alice = await closedAfter(t, Client.open({ store }));
  const notes = await alice.notes();
  await say(notes, "plain");
  assert.equal(await alice.encryptionStatus(), "off");
  assert.deepEqual(await alice.changedIdentities(), []);

  await assert.rejects(alice.enableEncryption(), { kind: "internal", message: /later.wasm cannot be loaded/ });
  await say(notes, "after the failure");

  fs.copyFileSync("dist/rove-encryption.wasm", encryptionWasm);
  const isOn = first(alice.encryption(), ([state]) => state?.status === "on");
  const timeline = textsUntil(notes, "last");
  let isEnabled = false;
  const enabling = alice.enableEncryption().finally(() => (isEnabled = true));
  const texts = ["plain", "after the failure"];
  const send = () => notes.send(texts[texts.push(`message ${texts.length}`) - 1]!);
  while (texts.length < 100) {
    for (const post of await Promise.all([send(), send()])) await post.posted();
    if (isEnabled) break;
  }
  await Promise.all([enabling, isOn, say(notes, "last")]);
  assert.deepEqual(await timeline, [...texts, "last"]);
});

test("a direct conversation and a group are encrypted, also after reopening", { timeout }, async (t) => {
  const server = await startServer(t);
  const store = temporaryDirectory();
  const [before, bob] = await Promise.all([withKeys(t, server, "alice", store), withKeys(t, server, "bob")]);
  const [direct, group] = [await before.createDirect("bob"), await before.createEncryptedGroup("Plans", [bob.account])];
  assert.equal((await direct.summary()).isEncrypted, false);
  await direct.encrypt();
  for (const chat of [direct, group]) await say(chat, "the first secret");
  await before.close();

  const alice = await closedAfter(t, Client.open({ store }));
  assert.equal(await alice.encryptionStatus(), "on");
  for (const { id } of [direct, group]) {
    const [mine, his] = [await alice.conversation(id), await bob.conversation(id)];
    await textsUntil(his, "the first secret");
    await say(his, "the second secret");
    assert.deepEqual(await textsUntil(mine, "the second secret"), ["the first secret", "the second secret"]);
    assert.equal((await his.summary()).isEncrypted, true);
  }

  const { digits } = await bob.safetyNumber(alice.account);
  await assert.rejects(alice.verifyIdentity(bob.account, "12345"), { kind: "invalidInput" });
  await alice.verifyIdentity(bob.account, digits);
  assert.deepEqual(await alice.safetyNumber(bob.account), { digits, isVerified: true, hasChanged: false });
  await bob.resetEncryptionWithPassword(PASSWORD);
  await say(await bob.conversation(direct.id), "new keys");
  await first(alice.encryption(), ([state]) => state?.changedIdentities.includes(bob.account));
  const timeline = (await alice.conversation(direct.id)).timeline();
  await first(timeline, (items) => items.some(({ notice }) => notice?.changed.includes(bob.account)));
});

test("a new device reads nothing until a code gives it the keys and the history", { timeout }, async (t) => {
  const server = await startServer(t);
  const [phone, bob] = await Promise.all([withKeys(t, server, "alice"), withKeys(t, server, "bob")]);
  const group = await phone.createEncryptedGroup("Plans", [bob.account]);
  await say(group, "before the link");

  const laptop = await closedAfter(t, Client.logIn(server.address, "alice", PASSWORD));
  assert.equal(await laptop.encryptionStatus(), "needsLink");
  const chat = await laptop.conversation(group.id);
  const closed = await first(chat.timeline(), (items) => items.at(-1)?.notice?.kind === "notOpened");
  assert.deepEqual([closed.at(-1)!.kind, closed.at(-1)!.summary], ["unknown", "Encrypted message"]);
  await assert.rejects(say(chat, "without keys"), { code: "forbidden", lacksKeys: true, message: /no keys/ });
  await assert.rejects(laptop.useCode("no code"), { kind: "invalidInput" });

  const code = await phone.createLinkCode();
  const [, received] = await Promise.all([phone.sendHistory(code), laptop.useCode(code)]);
  assert.deepEqual([received.conversations, received.isComplete], [1, true]);
  await say(chat, "after the link");
  for (const each of [chat, await bob.conversation(group.id)]) {
    assert.deepEqual(await textsUntil(each, "after the link"), ["before the link", "after the link"]);
  }
});

test("a new device asks about a reader that the account has not accepted", { timeout }, async (t) => {
  const server = await startServer(t);
  const [phone, bob, eve] = [
    await withKeys(t, server, "alice"),
    await withKeys(t, server, "bob"),
    await withKeys(t, server, "eve"),
  ];
  const group = await bob.createEncryptedGroup("Family", [phone.account]);
  await say(group, "hello");
  const atPhone = await phone.conversation(group.id);
  await textsUntil(atPhone, "hello");
  await phone.verifyIdentity(bob.account, (await bob.safetyNumber(phone.account)).digits);
  async function link(readsFirst: boolean): Promise<Conversation> {
    const device = await closedAfter(t, Client.logIn(server.address, "alice", PASSWORD));
    if (readsFirst) {
      const items = (await device.conversation(group.id)).timeline();
      await first(items, (items) => items.length > 0);
    }
    const code = await phone.createLinkCode();
    await Promise.all([phone.sendHistory(code), device.useCode(code)]);
    return device.conversation(group.id);
  }

  const early = await link(false);
  await group.changeMembers([{ account: eve.account, role: "member" }]);
  for (const [name, chat] of Object.entries({ early, late: await link(false), reading: await link(true) })) {
    await assert.rejects(say(chat, "okapi"), { kind: "needsConsent", risk: "newReader" }, name);
  }
  // More events than a device loads at first.
  for (let count = 0; count < 300; count++) await group.send(`${count}`);
  await say(group, "last");
  await textsUntil(atPhone, "last");
  await atPhone.markRead((await atPhone.items()).at(-1)!.id);
  await assert.rejects(say(await link(true), "okapi"), { kind: "needsConsent", risk: "newReader" });

  await first(atPhone.summaries(), ({ readers }) => readers?.unaccepted.length === 1);
  await atPhone.acceptReaders([eve.account]);
  await say(atPhone, "welcome");
  await say(await link(false), "tapir");
});

test("a revoked store stays for its account, and a log-out saves it", { timeout }, async (t) => {
  const server = await startServer(t);
  const store = temporaryDirectory();
  const [old, bob] = await Promise.all([withKeys(t, server, "alice", store), withKeys(t, server, "bob")]);
  const code = await old.createRecoveryCode();
  const group = await bob.createEncryptedGroup("Plans", [old.account]);
  await say(group, "one");
  await textsUntil(await old.conversation(group.id), "one");
  await Client.resetPassword(server.address, (await old.recoveryCodes(PASSWORD))[0]!, PASSWORD);
  await first(old.states(), ({ status }) => status === "closed");
  const { conversations, reason } = await old.prepareLogOut();
  assert.deepEqual([await old.isLoggedIn(), conversations, reason], [false, 1, "loggedOut"]);
  await old.close();

  const logIn = (handle: string, password = PASSWORD) =>
    closedAfter(t, Client.logIn(server.address, handle, password, { store }));
  await assert.rejects(logIn("alice", "a wrong password"), { code: "unauthenticated" });
  await assert.rejects(Client.logInAgain(server.address, "bob", { password: PASSWORD }, { store }), {
    code: "forbidden",
  });
  const alice = await logIn("alice");
  await say(group, "two");
  assert.deepEqual(await textsUntil(await alice.conversation(group.id), "two"), ["one", "two"]);
  await alice.logOut();
  assert.equal((await (await logIn("alice")).useCode(code)).messages, 2);
});

test("a call that discloses or destroys encrypted messages needs consent", { timeout }, async (t) => {
  const server = await startServer(t);
  const [alice, bob] = [await withKeys(t, server, "alice"), await withKeys(t, server, "bob")];
  const group = await alice.createEncryptedGroup("Family", [bob.account]);
  const position = await say(group, "okapi");
  const theirs = await bob.conversation(group.id);
  await textsUntil(theirs, "okapi");
  const item = (await theirs.message(position))!;
  const notes = await bob.notes();
  const report = { conversation: group.id, account: alice.account, reason: "spam", positions: [position] } as const;
  const calls: [Risk, (consent: Consent) => Promise<unknown>][] = [
    ["disclosure", (consent) => notes.forward(item, consent)],
    ["disclosure", (consent) => notes.forward({ text: item.text, isFormatted: false }, consent)],
    ["disclosure", (consent) => bob.report(report, consent)],
    ["disclosure", (consent) => bob.searchHistory("okapi", consent)],
    ["historyLoss", (consent) => alice.deleteAccount({ password: PASSWORD }, consent)],
    ["historyLoss", (consent) => bob.logOut(consent)],
  ];
  await notes.forward({ text: "soup", isFormatted: false });
  for (const [risk, call] of calls) {
    await assert.rejects(call({}), { kind: "needsConsent", risk });
    await call({ accept: risk });
  }
});
