// The page in a conversation of a backend: a streamed answer, mentions and preserved messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Backend, admin } from "../../../client-lib/web/test/support/backend.ts";
import { BROWSERS, launch, startServer, until } from "../../../client-lib/web/test/support/index.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: the page shows what a backend writes and decides`, async (t) => {
    const step = steps(t);
    const [server, browser] = await Promise.all([startServer(t, { env }), launch(t, name)]);
    const backend = await Backend.create(server);
    const alice = await Tab.open(browser, server.url);
    await alice.signUp("alice");
    const { id } = await backend.call("PUT conversations/order-1", { preserve: true });
    await admin(server, "group", "take-over", `${id}`, "alice");
    await alice.enter("Order");

    await step("an answer grows, is stopped, and becomes one message", async () => {
      await backend.stream({ offset: 0, text: "Your ", as: "agent" });
      await alice.sees("Sam Smith", ".streamed");
      await backend.stream({ offset: 5, text: "parcel" });
      await alice.sees("Your parcel", ".streamed");
      await alice.screenshot("streamed");
      await alice.click("Stop the answer");
      await until("the stop", async () => (await backend.stream({ offset: 11, text: "" })).stopped);
      await alice.sees("Stopping…", ".streamed");
      await backend.stream({ done: true });
      await alice.shows(["Your parcel"]);
      await alice.misses("", ".streamed");
    });

    await step("users appear with their names or ids, never with their handles", async () => {
      await backend.call("POST conversations/order-1/messages", { text: "@agent hi", mentions: ["agent"], as: "ria" });
      await alice.shows(["Your parcel", "@Sam Smith hi"]);
      await alice.press(".identity");
      await alice.sees("ria", ".details");
      assert.doesNotMatch(await alice.page.evaluate(() => document.body.innerText), /u[\da-f]{16}/);
    });

    await step("a preserved message has no edit and no deletion", async () => {
      await alice.send("A promise");
      await alice.press(".text", "A promise", "right");
      await alice.sees("Reply", "button");
      for (const label of ["Edit", "Delete"]) await alice.misses(label, "[role=menuitem]");
    });
  });
}
