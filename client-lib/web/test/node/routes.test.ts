import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { until } from "../support/basics.ts";
import { textsUntil } from "../support/feeds.ts";
import { PASSWORD, TIMEOUT_MS, startServer } from "../support/index.ts";

test("the client replaces its connection after the machine has slept", { timeout: 2 * TIMEOUT_MS }, async (t) => {
  const server = await startServer(t);
  const alice = await Client.signUp(server.address, "alice", PASSWORD);
  t.after(() => alice.close());
  const group = await alice.createGroup("Notes", []);
  const count = async (words: string) => (await alice.trace()).filter((entry) => entry.text.includes(words)).length;
  const sessions = await count("connected to");

  const now = Date.now;
  t.mock.method(Date, "now", () => now() + 3_600_000);
  await until("a new connection", async () => (await count("connected to")) > sessions);
  await (await group.send("good morning")).posted();
  assert.deepEqual(await textsUntil(group, "good morning"), ["good morning"]);
  assert.deepEqual([await count("has slept"), await count("the network has changed")], [1, 1]);
});
