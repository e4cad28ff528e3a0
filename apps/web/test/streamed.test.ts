// The page in a conversation of a backend: a streamed answer, mentions and preserved messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Backend } from "../../../client-lib/web/test/support/backend.ts";
import { BROWSERS, launch, startServer, until } from "../../../client-lib/web/test/support/index.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

/** Makes the login form use a backend's token, for which the page has no field. */
function logInWith(idToken: string): void {
  const post = Reflect.get(Worker.prototype, "postMessage");
  Worker.prototype.postMessage = function (call) {
    const args = { ...call.args, handle: undefined, idToken };
    post.call(this, call.name === "logIn" ? { ...call, name: "logInWithIdToken", args } : call);
  };
}

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: the page shows what a backend writes and decides`, async (t) => {
    const step = steps(t);
    const [server, browser] = await Promise.all([startServer(t, { env }), launch(t, name)]);
    const backend = await Backend.create(server);
    await backend.call("PUT conversations/order-1", { preserve: true });
    const ria = await Tab.open(browser, server.url);
    await ria.page.evaluate(logInWith, await backend.token("ria"));
    await ria.logIn("ria");
    await ria.enter("Order");

    await step("an answer grows, is stopped, and becomes one message", async () => {
      await backend.stream({ offset: 0, text: "Your ", as: "agent" });
      await ria.sees("Sam Smith", ".streamed");
      await backend.stream({ offset: 5, text: "parcel" });
      await ria.sees("Your parcel", ".streamed");
      await ria.screenshot("streamed");
      await ria.click("Stop the answer");
      await until("the stop", async () => (await backend.stream({ offset: 11, text: "" })).stopped);
      await ria.sees("Stopping…", ".streamed");
      await backend.stream({ done: true });
      await ria.shows(["Your parcel"]);
      await ria.misses("", ".streamed");
    });

    await step("users appear with their names or ids, never with their handles", async () => {
      await backend.call("POST conversations/order-1/messages", { text: "@agent hi", mentions: ["agent"] });
      await ria.shows(["Your parcel", "@Sam Smith hi"]);
      await ria.press(".identity");
      await ria.sees("@agent", ".details");
      await ria.screenshot("users");
      assert.doesNotMatch(await ria.page.evaluate(() => document.body.innerText), /u[\da-f]{16}/);
    });

    await step("a preserved message has no edit and no deletion", async () => {
      await ria.send("A promise");
      await ria.press("[data-delivery=posted] .text", "A promise", "right");
      await ria.sees("Reply", "[role=menuitem]");
      for (const label of ["Edit", "Delete"]) await ria.misses(label, "[role=menuitem]");
    });
  });
}
