// Alice's unfinished writing stays: across chats, tabs, reloads, outages and sessions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, type Conversation } from "rove-client";
import {
  BROWSERS,
  PASSWORD,
  type Server,
  launch,
  startServer,
  until,
} from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

interface World {
  step: ReturnType<typeof steps>;
  server: Server;
  /** Alice's present tab, and her second device. */
  alice: Tab;
  laptop: Client;
  /** Bob's end of the group. */
  crew: Conversation;
}

function hasTyped(tab: Tab, text: string, pane = "main"): Promise<unknown> {
  return tab.until(`the field has "${text}"`, () =>
    tab.page.$eval(`${pane} textarea`, (it, text) => it.value === text, text),
  );
}

function posted(chat: Conversation, text: string) {
  return until(text, async () => (await chat.items()).find((item) => item.position && item.text === text));
}

/** Types, and reloads the page in the same task. */
async function typeAndReload({ page }: Tab, text: string, key = ""): Promise<void> {
  const type = (field: HTMLTextAreaElement, value: string, key: string) => {
    Object.assign(field, { value }).dispatchEvent(new Event("input"));
    if (key) field.dispatchEvent(new KeyboardEvent("keydown", { key }));
    location.reload();
  };
  await Promise.all([page.waitForNavigation(), page.$eval("main textarea", type, text, key)]);
}

/** Cuts the channels from a tab to the client, so that its calls wait for ever. */
async function cutOff({ page }: Tab): Promise<void> {
  await page.evaluate(() => {
    const postMessage = Reflect.get(BroadcastChannel.prototype, "postMessage");
    MessagePort.prototype.postMessage = Worker.prototype.postMessage = () => {};
    BroadcastChannel.prototype.postMessage = function (message) {
      if (this.name === "trays") postMessage.call(this, message);
    };
  });
}

async function attach(tab: Tab, name: string): Promise<void> {
  const paste = (field: Element, name: string) => {
    const clipboardData = new DataTransfer();
    clipboardData.items.add(new File(["knots"], name));
    field.dispatchEvent(new ClipboardEvent("paste", { clipboardData }));
  };
  await tab.page.$eval("main textarea", paste, name);
  const mayClose = () => dispatchEvent(new Event("beforeunload", { cancelable: true }));
  await tab.until("the file is stored", () => tab.page.evaluate(mayClose));
}

async function subjects({ step, alice, crew }: World): Promise<void> {
  const { keyboard } = alice.page;
  await step("a reply, an edit and a thread survive other chats and a reload", async () => {
    await alice.send("I am in");
    await alice.act("the rope?", "Reply in thread");
    await alice.fill({ "Reply in thread": "how long?" });
    await alice.click("Close panel");
    await alice.act("the rope?", "Reply");
    await alice.fill({ Message: "me, @bob" });
    await alice.act("I am in", "Edit");
    await alice.enter("Garden");
    await hasTyped(alice, "");
    await alice.enter("Crew");
    await hasTyped(alice, "I am in");
    await typeAndReload(alice, "I am in, too");
    await hasTyped(alice, "I am in, too");
    await keyboard.press("Enter");
    await alice.sees("the rope?", ".subject");
    await keyboard.press("Enter");
    const reply = await posted(crew, "me, @bob");
    assert.deepEqual([reply.replyTo, reply.mentionsMe], [(await posted(crew, "the rope?")).position, true]);
    await alice.shows(["the rope?", "I am in, too", "me, @bob"]);
    await alice.act("the rope?", "Reply in thread");
    await hasTyped(alice, "how long?", "aside");
    await alice.click("Close panel");
  });

  await step("an edit returns if it fails, and stays if its message goes", async () => {
    const long = "long ".repeat(4_000);
    await alice.act("I am in, too", "Edit");
    await alice.send(long);
    await alice.wasTold("too long");
    await hasTyped(alice, long);
    await alice.fill({ Message: "I am out" });
    await alice.enter("Garden");
    await (await crew.delete((await posted(crew, "I am in, too")).id)).posted();
    await alice.enter("Crew");
    await alice.wasTold("The message is gone");
    await hasTyped(alice, "I am out");
  });

  await step("a reload right after Enter sends the text or keeps it, not both", async () => {
    await typeAndReload(alice, "in a hurry", "Enter");
    await alice.sees("the rope?", ".text");
    await alice.until("the text is in one place", () =>
      alice.page.$eval("main textarea", ({ value }) => {
        const isSent = document.querySelector("main")!.textContent.includes("in a hurry");
        return !localStorage.unsaved && value === (isSent ? "" : "in a hurry");
      }),
    );
  });

  await step("a replaced text does not return while the last page's writing is saved", async () => {
    const { page } = alice;
    await alice.fill({ Message: "old words" });
    await alice.enter("Garden");
    await alice.sees("old words", ".last-message");
    await alice.enter("Crew");
    await hasTyped(alice, "old words");
    const { identifier } = await page.evaluateOnNewDocument(() => {
      void navigator.locks.request("unsaved", () => new Promise((resume) => Object.assign(window, { resume })));
    });
    await cutOff(alice);
    await typeAndReload(alice, "new words", "Enter");
    await page.removeScriptToEvaluateOnNewDocument(identifier);
    await alice.sees("the rope?", ".text");
    assert.equal(await page.$eval("main textarea", ({ value }) => value), "");
    await page.evaluate("resume()");
    await hasTyped(alice, "new words");
  });
}

async function tabs(world: World): Promise<void> {
  const { step, alice: first, crew } = world;
  const second = (world.alice = await Tab.open(first.page.browser(), first.page.url()));
  await step("two tabs share a draft and its files, and send them once", async () => {
    await second.sees("the rope?", ".text");
    await first.fill({ Message: "the list" });
    await attach(first, "list.txt");
    await hasTyped(second, "the list");
    await second.sees("list.txt", ".tray");
    await second.click("Send");
    assert.equal((await posted(crew, "the list")).files[0]?.name, "list.txt");
    await hasTyped(first, "");
    await first.misses("list.txt", ".tray");
  });

  await step("a file returns when the tab that prepares it closes", async () => {
    const third = await Tab.open(first.page.browser(), first.page.url());
    await third.sees("the rope?", ".text");
    await attach(third, "map.txt");
    await second.sees("map.txt", ".tray");
    await cutOff(third);
    await third.click("Send");
    await second.misses("map.txt", ".tray");
    await third.page.close();
    await second.page.bringToFront();
    await second.click("Remove map.txt");
    await first.misses("map.txt", ".tray");
  });

  await step("the last key of a closed tab waits for a word that is composed", async () => {
    const keyboard = await second.page.createCDPSession();
    await second.page.$eval("textarea", (it) => it.dispatchEvent(new Event("compositionstart")));
    await first.fill({ Message: "last words" });
    await first.page.close();
    await crew.send("still there?");
    await second.sees("still there?", ".text");
    await second.until("the writing is saved", () => second.page.evaluate(() => !localStorage.unsaved));
    await keyboard.send("Input.imeSetComposition", { text: "にほ", selectionStart: 2, selectionEnd: 2 });
    await hasTyped(second, "にほ");
    await keyboard.send("Input.insertText", { text: "日本" });
    const lines = () => second.page.$eval("textarea", ({ value }) => value.split("\n").sort().join());
    await second.until("both texts", async () => (await lines()) === "last words,日本");
    assert.deepEqual(first.problems, []);
  });
}

async function outages({ step, server, alice, laptop, crew }: World): Promise<void> {
  const { keyboard } = alice.page;
  await step("the key ↑ and the menu change a message that has no answer yet", async () => {
    server.signal("SIGSTOP");
    await alice.send("at nien");
    await keyboard.press("ArrowUp");
    await hasTyped(alice, "at nien");
    await alice.send("at nine");
    await alice.press(".text", "at nine", "right");
    await alice.click("Reply");
    await alice.send("sharp");
    await alice.press(".text", "sharp", "right");
    await alice.click("Edit");
    await alice.fill({ Message: "or later" });
    server.signal("SIGCONT");
    await alice.sees("sharp", "[data-delivery=posted] .text");
    await keyboard.press("Enter");
    assert.equal((await posted(crew, "or later")).replyTo, (await posted(crew, "at nine")).position);
  });

  await step("an edit that the server refuses can be edited again", async () => {
    await alice.act("at nine", "Edit");
    // The edit waits for the list of emoji, while Alice loses her right and changes the chat.
    await alice.page.evaluate(() => {
      const [fetch, setTimeout] = [window.fetch.bind(window), window.setTimeout.bind(window)];
      const promise = new Promise((resume) => Object.assign(window, { resume }));
      void promise.then(() => Object.assign(window, { fetch, setTimeout }));
      Object.assign(window, {
        fetch: (url: string) => promise.then(() => fetch(url)),
        setTimeout: (run: () => void, ms: number) => (ms === 2_000 ? 0 : setTimeout(run, ms)),
      });
    });
    await alice.send("at ten :anchor:");
    await alice.enter("Garden");
    await crew.setRight("post", "admin");
    await alice.page.evaluate("resume()");
    await alice.enter("Crew");
    await alice.sees("at ten ⚓", ".subject");
    await crew.setRight("post");
    await alice.sees("Edit again", "button");
    if (process.env.SCREENSHOTS) await inspect(alice, "refused-edit");
    await alice.click("Edit again");
    await alice.misses("Not edited", ".subject");
    await keyboard.press("Enter");
    await until("the edit", async () => (await crew.items()).some(({ text }) => text.startsWith("at ten ⚓")));
  });

  await step("an ended session keeps the writing, and a log-out erases it", async () => {
    await attach(alice, "map.txt");
    await alice.fill({ Caption: "the map" });
    await laptop.revokeDevice((await laptop.devices()).find(({ isThis }) => !isThis)!.id);
    await alice.logIn("alice");
    await alice.enter("Crew");
    await hasTyped(alice, "the map");
    await alice.sees("map.txt", ".tray");
    await alice.click("Settings", "Log out");
    await alice.sees("how long?", "dialog p");
    await alice.press("dialog button", "Log out");
    await alice.sees("Create an account", "button");
    const kept = async () => [...Object.keys(localStorage), ...(await indexedDB.databases()).map(({ name }) => name)];
    await alice.until("nothing is left", async () => !/trays|unsaved/.test(String(await alice.page.evaluate(kept))));
  });
}

test("chromium: unfinished writing stays", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const [server, browser] = await Promise.all([startServer(t, { env }), launch(t, "chromium")]);
  const signUp = (handle: string) => Client.signUp(server.address, handle, PASSWORD);
  const [alice, laptop, bob] = await Promise.all([Tab.open(browser, server.url), signUp("alice"), signUp("bob")]);
  t.after(() => Promise.all([laptop.close(), bob.close()]));
  const crew = await bob.createGroup("Crew", [laptop.account]);
  await bob.createGroup("Garden", [laptop.account]);
  await crew.send("the rope?");
  await alice.logIn("alice");
  await alice.enter("Crew");
  await alice.sees("the rope?", ".text");
  const world = { step: steps(t), server, alice, laptop, crew };
  for (const story of [subjects, tabs, outages]) await story(world);
  assert.deepEqual(world.alice.problems, []);

  await world.step("an encrypted message without an answer is edited and answered", async () => {
    await Promise.all([laptop.enableEncryption(), bob.enableEncryption()]);
    const secret = await bob.createEncryptedGroup("Secret", [laptop.account]);
    await (await secret.send("listen")).posted();
    server.signal("SIGSTOP");
    const { item } = await secret.send("4171");
    await secret.edit(item, "4711");
    await secret.send("that is the code", { replyTo: item });
    server.signal("SIGCONT");
    const read = await laptop.conversation(secret.id);
    assert.equal((await posted(read, "that is the code")).replyTo, (await posted(read, "4711")).position);
  });
});
