// A person in the browser chats with one in the terminal, through everything that can interrupt it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import {
  BROWSERS,
  PASSWORD,
  Terminal,
  launch,
  startCluster,
  startServer,
  until,
  withoutUdp,
} from "../../../client-lib/web/test/support/index.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

/** Runs in the page: notes when the first message is on the screen. */
function watchFirstMessage(): void {
  const observer = new MutationObserver(() => {
    if (!document.querySelector(".message")) return;
    performance.mark("first-message");
    observer.disconnect();
  });
  observer.observe(document, { childList: true, subtree: true });
}

function timeOf(tab: Tab, name: string): Promise<number> {
  return tab.until(name, () =>
    tab.page.evaluate((it) => Math.ceil(performance.getEntriesByName(it)[0]!.startTime), name),
  );
}

for (const name of BROWSERS) {
  test(`${name}: the browser chats with the terminal`, async (t) => {
    const step = steps(t);
    const server = await startServer(t, { env });
    const browser = await launch(t, name);
    const bob = await Terminal.signUp(server, "bob");
    const first = await Tab.open(browser, server.url);
    let alice = first;
    const texts: string[] = [];
    const bothHave = async (...more: string[]) => {
      texts.push(...more);
      await alice.shows(texts);
      assert.deepEqual(await bob.texts("alice"), texts);
    };

    await step("she signs up, and they exchange messages", async () => {
      t.diagnostic(`first visit: first paint after ${await timeOf(alice, "first-contentful-paint")} ms`);
      await alice.signUp("alice");
      await alice.click("New chat");
      await alice.fill({ "Find people": "bob" });
      await alice.click("@bob");
      await (await alice.element("textarea")).type("hello bob\n");
      await alice.shows(["hello bob"]);
      await bob.send("alice", "hello alice");
      await bothHave("hello bob", "hello alice");
      await alice.sees("hello alice", "[aria-live] p");
      await alice.screenshot(`${name}-chat`);
    });

    await step("a reload keeps the conversation and the draft", async () => {
      await alice.fill({ Message: "half a thought" });
      await alice.click("Settings");
      await alice.sees("Draft: half a thought", ".last-message");
      await alice.enter("bob");
      await alice.page.evaluateOnNewDocument(watchFirstMessage);
      await alice.page.reload();
      await alice.shows(texts);
      const [paint, message] = [await timeOf(alice, "first-contentful-paint"), await timeOf(alice, "first-message")];
      t.diagnostic(`reload: first paint after ${paint} ms, first message after ${message} ms`);
      await alice.element("textarea");
      await alice.click("Send");
      await bothHave("half a thought");
    });

    await step("the Back button closes a menu", async () => {
      await alice.click("Conversation options");
      await alice.element("[role=menu]");
      await alice.page.evaluate(() => history.back());
      await alice.misses("", "[role=menu]");
      await alice.sees("bob", ".identity");
    });

    await step("two tabs show the same, and the second continues without the first", async () => {
      alice = await Tab.open(browser, first.page.url());
      await alice.send("from the second tab");
      await bothHave("from the second tab");
      await first.shows(texts);
      await first.page.close();
      await alice.send("alone now");
      await bothHave("alone now");
    });

    await step("the page starts without the server, and sends when it is back", async () => {
      await alice.until("the service worker", () => alice.page.evaluate(() => !!navigator.serviceWorker.controller));
      await server.kill();
      await alice.page.reload();
      await alice.shows(texts);
      await alice.page.$eval("link[rel=icon]", ({ href }) => Object.assign(new Image(), { src: href }).decode());
      await alice.send("written offline");
      await alice.sees("written offline", "[data-delivery=queued]");
      await alice.sees("No connection", ".banner");
      await alice.screenshot(`${name}-offline`);
      await server.start();
      await bothHave("written offline");
      await alice.misses("No connection", ".banner");
    });

    await step("a log-out elsewhere ends the session", async () => {
      const other = await Client.logIn(server.address, "alice", PASSWORD);
      t.after(() => other.close());
      await other.revokeDevice((await other.devices()).find(({ isThis }) => !isThis)!.id);
      await alice.sees("This device was logged out", ".note");
      // The page has just reloaded itself. Firefox reports a cancelled download as an error.
      await alice.until("the wasm", () =>
        alice.page.evaluate(() => performance.getEntriesByType("resource").some((it) => it.name.endsWith(".wasm"))),
      );
      await alice.page.reload();
      await alice.logIn("alice", `not ${PASSWORD}`);
      await alice.sees("password is wrong", "[role=alert]");
      await alice.logIn("alice");
      await alice.enter("bob");
      await alice.shows(texts);
    });
    assert.deepEqual([...first.problems, ...alice.problems], []);
  });

  test(`${name}: a wrong username is explained, and nobody is online without a server`, async (t) => {
    const server = await startServer(t, { env });
    // Over TCP, the browser notices the end of the server at once, and not after a timeout.
    const alice = await Tab.open(await launch(t, name), (await withoutUdp(t, server)).url);
    await alice.click("Create an account");
    await alice.sees("Create your account", "h1");
    await alice.fill({ Username: "alice smith", Password: PASSWORD });
    await alice.click("Create account");
    await alice.sees("A username may not contain spaces", "[role=alert]");
    await alice.fill({ Username: " @alice " });
    await alice.click("Create account");
    await alice.connected();

    const bob = await Client.signUp(server.address, "bob", PASSWORD);
    t.after(() => bob.close());
    await bob.setForeground(true);
    await (await bob.createDirect("alice")).send("hello");
    await alice.enter("bob");
    await alice.send("hello");
    await alice.sees("online", ".identity");
    await server.kill();
    await alice.misses("online", ".identity");
  });

  test(`${name}: the chat continues when the node that served the page is killed`, async (t) => {
    const nodes = await startCluster(t, { env });
    const browser = await launch(t, name);
    const bob = await Terminal.signUp(nodes[1]!, "bob");
    const alice = await Tab.open(browser, nodes[0]!.url);
    await alice.signUp("alice");
    await bob.send("alice", "before");
    await alice.enter("bob");
    await alice.shows(["before"]);

    await nodes[0]!.kill();
    await alice.send("during");
    await until("bob has the message", async () => (await bob.texts("alice").catch(() => [])).length === 2);
    await bob.send("alice", "after");
    await alice.shows(["before", "during", "after"]);
    assert.deepEqual(await bob.texts("alice"), ["before", "during", "after"]);
    assert.deepEqual(alice.problems, []);
  });
}

test("chromium: a sign-up succeeds while the wasm still loads", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const server = await startServer(t, { env });
  const page = await (await launch(t, "chromium")).newPage();
  // The page gets the wasm only after the form was submitted.
  await page.evaluateOnNewDocument(() => {
    const submitted = new Promise((resolve) => addEventListener("submit", resolve));
    const compile = WebAssembly.compile;
    WebAssembly.compile = (bytes) => submitted.then(() => compile(bytes));
    // A call to the engine of the failed `Client.open` arrives too late.
    const post = BroadcastChannel.prototype.postMessage;
    BroadcastChannel.prototype.postMessage = function (message) {
      if (message.type !== "call") post.call(this, message);
    };
  });
  const alice = await Tab.open({ newPage: async () => page }, server.url);
  await alice.signUp("alice");
});
