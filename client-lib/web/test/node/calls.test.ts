// Makes most calls of the API once, and checks their effect on another client.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Client, type Conversation, type TimelineItem } from "rove-client";
import { first, textsOf } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, type Server, startCluster, temporaryDirectory } from "../support/index.ts";

describe("the calls", { timeout: 2 * TIMEOUT_MS }, () => {
  const cleanUps: (() => unknown)[] = [];
  let server: Server;
  let accounts = 0;
  before(async () => {
    [server] = (await startCluster({ after: (cleanUp) => cleanUps.push(cleanUp) }, { nodes: 1, accounts: "" })) as [
      Server,
    ];
  });
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  const kept = (client: Client) => (cleanUps.push(() => client.close()), client);
  const signUp = (store?: string) => Client.signUp(server.address, `user${++accounts}`, PASSWORD, { store }).then(kept);
  const item = async (chat: Conversation, accepts: (item: TimelineItem) => unknown) =>
    (await first(chat.timeline(), (items) => items.some(accepts))).find(accepts)!;
  const call = (name: string, body: () => Promise<void>) => test(name, { timeout: TIMEOUT_MS / 2 }, body);

  /** Returns two accounts, after the second has accepted the request of the first. */
  async function contacts() {
    const [alice, bob] = await Promise.all([signUp(), signUp()]);
    const mine = await alice.createDirect(bob.handle);
    await mine.send("hello");
    await first(bob.conversations("requests"), (list) => list[0]?.askedBy?.handle === alice.handle);
    await bob.accept(mine.id);
    return { alice, bob, mine, theirs: await bob.conversation(mine.id) };
  }

  call("a request to a stranger arrives without the preview of its link", async () => {
    const [alice, bob] = await Promise.all([signUp(), signUp()]);
    const [mine, url] = [await alice.createDirect(bob.handle), "https://lunch.example/"];
    const page = { data: new Blob([]), name: "Menu", described: { kind: "link", url } } as const;
    await (await mine.sendFiles([page], { caption: `See ${url}` })).posted();
    const arrived = await item(await bob.conversation(mine.id), ({ kind }) => kind === "message");
    assert.deepEqual([arrived.text, arrived.files], [`See ${url}`, []]);
  });

  call("sendQueued sends texts and files, and reports what is left", async () => {
    const { alice, bob, mine, theirs } = await contacts();
    await mine.sendFiles([new File([new Uint8Array(2_000_000)], "boat.bin")], { caption: "a file" });
    await mine.send("a text");
    const nothing = { posts: 0, files: 0, bytes: 0, isEmpty: true };
    assert.deepEqual([await alice.sendQueued(TIMEOUT_MS), await alice.unsent()], [nothing, nothing]);
    await alice.close();
    for (const sent of ["a file", "a text"]) await item(theirs, ({ text }) => text === sent);

    await server.kill();
    try {
      await theirs.sendFiles([new File([new Uint8Array(1_000)], "late.bin")]);
      const left = await bob.sendQueued(100);
      assert.deepEqual([left.posts, left.files, left.bytes >= 1_000, left.isEmpty], [1, 1, true, false]);
    } finally {
      await server.start();
    }
  });

  call("a conversation has the calls and fields of the native SDKs", async () => {
    const alice = await signUp();
    const group = await alice.createGroup("Lunch");
    assert.deepEqual([await group.link(), await group.picture()], [undefined, undefined]);
    const link = await group.createLink();
    await group.setRight("post", "admin");
    await group.saveDraft("soup");
    const { settings, mentions } = await group.summary();
    assert.deepEqual([await group.link(), await group.draft(), await group.can("post")], [link, "soup", true]);
    assert.deepEqual([settings.mayPost, settings.rights.post, mentions], ["admin", "admin", 0]);
    assert.equal(await alice.refusedMessages(group.id), 0);
  });

  call("messages are edited, answered, read, found and deleted", async () => {
    const { alice, bob, mine, theirs } = await contacts();
    const post = await mine.send("a **boat**", { formatted: true });
    const position = await post.posted();
    const seen = await item(theirs, (item) => item.spans.some((span) => span.isBold));
    assert.deepEqual([seen.position, seen.author, seen.isMine], [position, alice.account, false]);
    await mine.edit(post.item, "a boathouse");
    await theirs.react(seen.id, "👍");
    await theirs.send("where?", { replyTo: seen.id });
    await item(mine, (item) => item.id === post.item && item.isEdited && item.reactions[0]?.text === "👍");
    await item(mine, (item) => item.replyTo === position);
    await item(theirs, (item) => item.isEdited);
    assert.equal((await theirs.message(position))?.text, "a boathouse");
    assert.equal((await bob.search("boat"))[0]?.item.position, position);
    const { preview, next } = await bob.searchHistory("boat");
    const { messages, percent } = await bob.searchHistory("boat", { after: next });
    assert.deepEqual([preview[0]?.item.position, messages[0]?.item.position, percent], [position, position, 100]);
    assert.deepEqual((await bob.searchHistory("boat", { after: next, files: true })).messages, []);
    assert.equal(await theirs.positionAt(0), 1);

    await theirs.markRead(seen.id);
    theirs.setTyping(true);
    await first(mine.people(), ([person]) => person?.isTyping && person.read >= position);
    assert.deepEqual(await mine.readBy(post.item), [bob.account]);
    await theirs.send("in a thread", { thread: position });
    await first(mine.thread(position), (items) => textsOf(items).includes("in a thread"));
    assert.equal(await mine.followsThread(position), true);
    await mine.forward(seen);
    await item(theirs, (item) => item.isForwarded);
    assert.equal(await mine.cancel(post.item), "tooLate");
    await mine.delete(post.item);
    await item(theirs, (item) => item.kind === "deleted");
    await assert.rejects(mine.send(""), { name: "RoveError", kind: "invalidInput" });
  });

  call("a new device scrolls back through the history", async () => {
    const alice = await signUp();
    const notes = await alice.notes();
    const texts = Array.from({ length: 30 }, (_, index) => `note ${index}`);
    await (await Promise.all(texts.map((text) => notes.send(text)))).at(-1)!.posted();
    const second = kept(await Client.logIn(server.address, alice.handle, PASSWORD));
    const timeline = (await second.notes()).timeline(5);
    for await (const items of timeline) {
      if (textsOf(items).length === texts.length) break;
      if (items.length > 0) await timeline.older(10);
    }
    assert.deepEqual(textsOf(timeline.items), texts);
  });

  call("a group has settings, pins, a link and members", async () => {
    const [alice, bob] = await Promise.all([signUp(), signUp()]);
    const group = await alice.createGroupWith("Lunch", [], "all");
    const post = await group.send("pin me");
    const position = await post.posted();
    await group.setTitle("Dinner");
    await group.setTopic("at eight");
    await group.pin(post.item);
    await group.setRight("edit", "owner");
    assert.equal((await bob.join(await group.createLink({ approval: true }))).asked, true);
    await first(group.summaries(), ({ asking }) => asking[0]?.id === bob.account);
    await group.approve(bob.account);
    await group.changeMembers([{ account: bob.account, role: "admin" }]);
    await first(bob.conversations(), (list) => list[0]?.standing === "normal");
    const theirs = await bob.conversation(group.id);
    const { title, settings, can } = await first(theirs.summaries(), (it) => it.role === "admin" && it.settings.topic);
    assert.deepEqual([title, settings.topic, settings.pins, can.edit], ["Dinner", "at eight", [position], false]);
    await assert.rejects(theirs.setTopic("at nine"), { kind: "refused", code: "forbidden" });
    assert.equal((await group.members()).count, 2);

    await group.saveDraft("unsent");
    await alice.setNotify(group.id, "muted");
    await alice.setFlag(group.id, "archived", true);
    await first(alice.conversations("archived"), ([it]) => it?.draft === "unsent" && it.notify === "muted");
  });

  call("names, presence, privacy, reports and blocks", async () => {
    const { alice, bob, mine } = await contacts();
    await alice.setName("Alice");
    await alice.setStatus("at lunch");
    const { account, status } = await bob.profile(alice.account);
    assert.deepEqual([account.name, status?.text], ["Alice", "at lunch"]);
    await first(bob.presence([alice.account]), ([it]) => it?.isOnline);
    await alice.setPrivacy({ presence: "nobody", activity: false });
    assert.deepEqual(await alice.privacy(), { presence: "nobody", activity: false });
    await bob.report({ conversation: mine.id, account: alice.account, reason: "spam" });
    await bob.block(alice.account);
    await first(bob.conversations("anyStanding"), ([it]) => it?.standing === "blocked");
    assert.equal((await bob.blocked())[0]?.id, alice.account);
    await bob.unblock(alice.account);
    assert.ok((await bob.trace()).length > 0);
  });

  call("a revoked device closes, and a log-out empties its store", async () => {
    const store = temporaryDirectory();
    const old = await signUp(store);
    await old.connected();
    const logIn = (password: string) => Client.logIn(server.address, old.handle, password, { deviceName: "new" });
    await assert.rejects(logIn("a wrong password"), { kind: "refused", code: "unauthenticated" });
    const next = kept(await logIn(PASSWORD));
    const devices = await next.devices();
    assert.equal(devices.find((device) => device.isThis)?.name, "new");
    await next.revokeDevice(devices.find((device) => !device.isThis)!.id);
    assert.equal((await first(old.states(), ({ status }) => status === "closed")).code, "revoked");
    await old.logOut();
    await assert.rejects(Client.open({ store }), { kind: "loggedOut" });
  });

  call("an account is recovered, exported and deleted", async () => {
    const alice = await signUp();
    kept(await Client.logIn(server.address, alice.handle, PASSWORD));
    await alice.changePassword(PASSWORD, PASSWORD, { logOutOthers: false });
    assert.equal((await alice.devices()).length, 2);
    await alice.changePassword(PASSWORD, "the second password");
    assert.equal((await alice.devices()).length, 1);
    const [code] = await alice.recoveryCodes("the second password");
    assert.equal(await Client.resetPassword(server.address, code!, "the third password"), alice.handle);
    const again = kept(await Client.logIn(server.address, alice.handle, "the third password"));
    assert.match((await again.exportAccount()).lines, new RegExp(alice.handle));
    assert.ok((await again.deleteAccount({ password: "the third password" })) > Date.now());
    await assert.rejects(again.devices(), { kind: "closed" });
  });
});
