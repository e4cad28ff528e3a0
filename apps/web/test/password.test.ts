// A change of the password ends the access of a thief.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { Tab, env } from "./tab.ts";

test("chromium: a new password logs out the other devices", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const starting = startCluster(t, { nodes: 1, accounts: "", env });
  const [server, browser] = await Promise.all([starting.then(([it]) => it!), launch(t, "chromium")]);
  const alice = await Tab.open(browser, server.url);
  await alice.signUp("alice");
  const thief = await Client.logIn(server.address, "alice", PASSWORD);
  t.after(() => thief.close());
  await alice.click("Settings", "Change password");
  await alice.submit("Change password", { "Current password": PASSWORD, "New password": "a second password" });
  await assert.rejects(thief.devices());
});
