import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Client } from "rove-client";
import { textsUntil } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, startServer, temporaryDirectory, until } from "../support/index.ts";

test("erased texts leave the store of a running former member", { timeout: 3 * TIMEOUT_MS }, async (t) => {
  const [server, store] = [await startServer(t), temporaryDirectory()];
  const alice = await Client.signUp(server.address, "alice", PASSWORD);
  // The first secrets of a store also cause a new log, so they must be in an earlier run.
  await (await Client.signUp(server.address, "bob", PASSWORD, { store })).close();
  const bob = await Client.open({ store });
  t.after(() => Promise.all([alice.close(), bob.close()]));
  const hers = await alice.createGroup("Crew", [bob.account]);
  const [deleted, edited] = [await hers.send("kumquat"), await hers.send("jujube")];
  await (await hers.send("quince")).posted();
  const his = await bob.conversation(hers.id);
  await textsUntil(his, "quince");
  await his.changeMembers([{ account: bob.account, role: "none" }]);
  const stored = () =>
    ["kumquat", "jujube", "lychee", "quince"].filter((it) => readFileSync(join(store, "log")).includes(it));
  await until("the stored texts", () => stored().length === 3);

  await (await hers.delete(deleted.item)).posted();
  await (await hers.edit(edited.item, "lychee")).posted();
  await until("the erasure", () => stored().length <= 1);
  assert.deepEqual(stored(), ["quince"]);
});

test("a watched message follows its edit and its deletion", { timeout: 3 * TIMEOUT_MS }, async (t) => {
  const server = await startServer(t);
  const alice = await Client.signUp(server.address, "alice", PASSWORD);
  t.after(() => alice.close());
  const notes = await alice.notes();
  const post = await notes.send("kumquat");
  const feed = alice.watchMessages([{ conversation: notes.id, id: post.item, hasCopy: false }]);
  const versions = feed[Symbol.asyncIterator]();
  async function shows(text: string): Promise<void> {
    while (feed.items[0]?.item?.text !== text) assert.ok(!(await versions.next()).done);
  }
  await shows("kumquat");
  await post.posted();
  await notes.edit(post.item, "lychee");
  await shows("lychee");
  await notes.delete(post.item);
  await shows("");
});
