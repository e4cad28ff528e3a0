import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { first } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, startServer } from "../support/index.ts";

test("data, signals and the total arrive as values", { timeout: TIMEOUT_MS }, async (t) => {
  const server = await startServer(t, { env: { ROVE_POLICY_SIGNALS: "true" } });
  const alice = await Client.signUp(server.address, "alice", PASSWORD);
  const bob = await Client.signUp(server.address, "bob", PASSWORD);
  t.after(() => Promise.all([alice.close(), bob.close()]));
  const hers = await alice.createGroup("Ride", [bob.account]);
  const his = await bob.conversation(hers.id);
  const data = { at: [-52.5, 13.4], note: "🚕\n", none: null };

  const post = await hers.send("here", { dataType: "place", data });
  await post.posted();
  await (await hers.sendFiles([new Blob(["x"])], { dataType: "flag", data: false })).posted();
  await hers.setData(data);
  assert.deepEqual((await first(his.summaries(), (summary) => summary.data)).data, data);
  const [place, flag] = (await first(his.timeline(), (items) => items.at(-1)?.dataType === "flag")).slice(-2);
  assert.deepEqual([place?.dataType, place?.data, place?.isFromBot, flag?.data], ["place", data, false, false]);
  await hers.edit(post.item, "here", { dataType: "place", data: "gone" });
  await first(his.timeline(), (items) => items.at(-2)?.data === "gone");
  assert.equal((await his.message(place!.position!))?.data, "gone");
  for (const [text, options, expected] of [
    ["kept", {}, "gone"],
    ["removed", { data: null }, undefined],
  ] as const) {
    await hers.edit(post.item, text, options);
    assert.equal((await first(his.timeline(), (items) => items.at(-2)?.text === text)).at(-2)?.data, expected);
  }
  await hers.setData();
  assert.equal((await hers.summary()).data, undefined);

  const totals = bob.totalUnread()[Symbol.asyncIterator]();
  assert.deepEqual((await totals.next()).value, [
    { messages: 2, mentions: 0, conversations: 1, unmuted: 1, requests: 0 },
  ]);
  await his.markRead(flag!.id);
  await first(totals, ([total]) => total?.conversations === 0);

  // A WebSocket loses no datagram. The next call returns after the loop has begun to listen.
  const signal = first(his.signals());
  assert.equal((await bob.policy())?.signals, true);
  const longest = { dataType: "t".repeat(64), data: "x".repeat(998) };
  assert.equal(await hers.signal(longest.dataType, longest.data), true);
  assert.deepEqual(await signal, { account: alice.account, ...longest });

  for (const call of [
    () => hers.send("x", { data }),
    () => hers.send("x", { dataType: "place" }),
    () => hers.setData("x".repeat(511)),
    () => hers.signal("at", "x".repeat(999)),
    () => hers.signal("at", undefined),
    () => hers.signal("", 1),
  ]) {
    await assert.rejects(call, { kind: "invalidInput" }, String(call));
  }
});
