// Alice sees which messages to doubt, and who reads hers. The others use Node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

const MARKED = ".content:has(> .caution) .text";

test("chromium: marks and warnings about encryption", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const step = steps(t);
  const [[server], browser] = await Promise.all([startCluster(t, { nodes: 1, env }), launch(t, "chromium")]);
  async function keyed(handle: string) {
    const client = await Client.signUp(server!.address, handle, PASSWORD);
    t.after(() => client.close());
    await client.enableEncryption();
    return client;
  }
  const [alice, bob, eve] = await Promise.all([Tab.open(browser, server!.url), keyed("bob"), keyed("eve")]);
  await alice.signUp("alice");
  await alice.click("Settings", "Turn on encryption");
  await alice.press("dialog button", "Turn on");
  await alice.sees("Create a history code", "h2");
  await alice.click("Cancel");
  await alice.element("[data-status=on]");
  const direct = await bob.createDirect("alice");

  await step("the switch marks a plain message, also in a quote, a pin and a search", async () => {
    const plain = await direct.send("meet at the quay");
    await plain.posted();
    await alice.enter("bob");
    await alice.shows(["meet at the quay"]);
    await alice.misses("", ".caution");
    await direct.pin(plain.item);
    await direct.encrypt();
    await direct.send("Not encrypted", { replyTo: plain.item });
    await alice.sees("Not encrypted", ".quote .caution");
    await alice.sees("meet at the quay", MARKED);
    await alice.misses("Not encrypted", MARKED);
    await alice.sees("Messages are encrypted for you and @bob", ".event:not(.warning)");
    await alice.fill({ Search: "quay" });
    await alice.sees("Not encrypted", ".found .caution");
    await alice.fill({ Search: "" });
    await alice.click("Pinned messages");
    await alice.sees("Not encrypted", ".pin .caution");
    await alice.click("Close panel");
  });

  await step("a post waits for a new reader of a verified group, also after a reload", async () => {
    await alice.click("Conversation options", "Safety number", "Mark as verified");
    await alice.sees("Remove verification", "button");
    await alice.click("Close", "New chat");
    await alice.sees("Verified", ".choices .tag");
    await alice.click("Close");
    const group = await bob.createEncryptedGroup("Plans", [(await direct.summary()).peer!.id]);
    await group.send("only us");
    await alice.enter("Plans");
    await alice.shows(["only us"]);
    await eve.setName("Bob");
    await group.changeMembers([{ account: eve.account, role: "member" }]);
    await alice.send("the code is 4711");
    await alice.sees("is a new reader of this conversation", ".event.warning");
    await alice.page.reload();
    await alice.connected();
    await group.send("are you there?");
    await alice.shows(["only us", "are you there?"]);
    await alice.sees("@eve (Bob) is a new reader", ".banner");
    await inspect(alice, "encryption-reader");
    await alice.press(".banner button", "Accept");
    await alice.submit("Accept");
    await alice.shows(["only us", "are you there?", "the code is 4711"]);
    await alice.misses("new reader", ".banner");
  });

  await step("a member without a device is named, and other keys mark a message", async () => {
    await eve.logOut({ accept: "historyLoss" });
    await alice.send("come at eight");
    await alice.sees("@eve (Bob) had no device", ".banner");
    await bob.resetEncryptionWithPassword(PASSWORD);
    await direct.send("it is still me");
    await alice.sees("Unverified keys", ".row .caution");
    await alice.enter("bob");
    await alice.sees("it is still me", MARKED);
    await inspect(alice, "encryption-marks");
    assert.deepEqual(alice.problems, []);
  });
});
