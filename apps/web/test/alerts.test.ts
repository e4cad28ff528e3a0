// Notifications and the sound of an open tab, in a browser without Web Push.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Browser } from "puppeteer-core";
import { Client, type ConversationSummary } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster, until } from "../../../client-lib/web/test/support/index.ts";
import { candidateOf } from "../src/background/alert-rules.ts";
import { shownNotifications } from "./notifications.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

test("the level, the size of a group and the standing decide what notifies", () => {
  const last = { kind: "message", isMine: false, position: 9 };
  const plain = { standing: "normal", kind: "group", notify: "default", memberCount: 3, read: 5, unread: 1, last };
  const mention = { unreadMentions: [{ position: 7 }] };
  const reply = { last: { ...last, thread: 2 } };
  const cases: [string, object, number | undefined][] = [
    ["a small group", {}, 9],
    ["a large group", { memberCount: 101 }, undefined],
    ["a large group with all messages", { memberCount: 101, notify: "all" }, 9],
    ["a mention in a large group", { memberCount: 101, ...mention }, 7],
    ["only mentions", { notify: "mentions" }, undefined],
    ["a mention while muted", { notify: "muted", ...mention }, undefined],
    ["a mute that has ended", { notify: "muted", notifyUntilMs: 999 }, 9],
    ["a message that was read", { read: 9, unread: 0 }, undefined],
    ["a blocked author", { last: { ...last, kind: "blocked" } }, undefined],
    ["a declined request", { standing: "declined" }, undefined],
    ["a thread of others", reply, undefined],
    ["a followed thread", { ...reply, notify: "mentions", unreadMentions: [{ position: 7, thread: 2 }] }, 9],
  ];
  for (const [name, change, position] of cases) {
    const summary = { ...plain, unreadMentions: [], ...change } as unknown as ConversationSummary;
    assert.equal(candidateOf(summary, 1_000)?.position, position, name);
  }
});

/** Runs in the page. Logs each notification and each sound, and still lets the browser make them. */
function record(): void {
  const { prototype } = ServiceWorkerRegistration;
  const show = Reflect.get(prototype, "showNotification");
  prototype.showNotification = async function (title, options) {
    await show.call(this, title, options);
    console.log(`alert ${title}: ${options?.body}`);
  };
  window.AudioContext = class extends AudioContext {
    constructor() {
      super();
      console.log("chime");
    }
  };
}

test("chromium: open tabs notify once", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const step = steps(t);
  const starting = startCluster(t, { nodes: 1, accounts: "", env });
  const [server, browser] = await Promise.all([starting.then(([node]) => node!), launch(t, "chromium")]);
  await browser.defaultBrowserContext().overridePermissions(server.url, ["notifications"]);
  const log = { alerts: [] as string[], chimes: 0 };
  const recording: Pick<Browser, "newPage"> = {
    async newPage() {
      const page = await browser.newPage();
      await page.evaluateOnNewDocument(record);
      await page.evaluateOnNewDocument(() => Reflect.deleteProperty(window, "PushManager"));
      page.on("console", (line) => {
        if (line.text().startsWith("alert ")) log.alerts.push(line.text().slice("alert ".length));
        if (line.text() === "chime") log.chimes++;
      });
      return page;
    },
  };
  /** Expects exactly one notification since the last call. Earlier messages have made none. */
  async function expect(text: string) {
    await until(`the notification "${text}"`, () => log.alerts.includes(text));
    assert.deepEqual(log.alerts.splice(0), [text]);
  }

  const bob = await Client.signUp(server.address, "bob", PASSWORD);
  t.after(() => bob.close());
  let alice = await Tab.open(recording, server.url);
  await alice.signUp("alice");
  await alice.until("the service worker", () => alice.page.evaluate(() => !!navigator.serviceWorker.controller));
  await alice.sees("No conversations yet", "h2");
  assert.equal(await alice.page.$(".offer"), null);
  const direct = await bob.createDirect("alice");

  await step("a request counts in the title, makes a sound, and brings the offer", async () => {
    await direct.send("hello");
    await alice.until("the title", async () => (await alice.page.title()) === "(1) Rove");
    await alice.misses("No conversations yet", "h2");
    await until("the sound", () => log.chimes === 1);
    await alice.click("Turn on");
    await alice.misses("", ".offer");
    await alice.click("Requests");
    await alice.enter("bob");
    await alice.click("Accept");
    await alice.send("hi");
    await alice.shows(["hello", "hi"]);
  });

  const account = (await bob.findAccounts(["alice"]))[0]!.id;
  let hidden: Tab;
  const group = await bob.createGroup("Choir", [account]);
  /** Sends a message that must not notify, and waits until the list has it. */
  async function quietly(chat: typeof group, text: string) {
    await chat.send(text);
    await alice.sees(text, ".last-message");
  }

  await step("own messages, history and the open conversation are silent, in all tabs", async () => {
    await alice.page.close();
    await group.send("while you were away");
    await until("the post", async () => (await group.items()).at(-1)?.delivery === "posted");
    hidden = await Tab.open(recording, server.url);
    await hidden.sees("while you were away", ".last-message");
    alice = await Tab.open(recording, server.url);
    await alice.enter("bob");
    await quietly(direct, "you see this");
    await group.send("rehearsal at eight");
    await expect("Choir: bob: rehearsal at eight");
  });

  await step("an edit closes the notification with the old text", async () => {
    const isShown = async () =>
      (await alice.page.evaluate(shownNotifications)).some((it) => it.body.includes("at eight"));
    await until("the notification", isShown);
    await group.edit((await group.items()).at(-1)!.id, "rehearsal at nine");
    await until("the notification goes", async () => !(await isShown()));
  });

  await step("a mute lets only mentions through", async () => {
    await alice.press(".row", "Choir", "right");
    await alice.click("Mute", "Still notify me of mentions");
    await alice.submit("Mute");
    await alice.sees("Muted", ".row title, .row svg");
    await quietly(group, "bring the scores");
    await group.send("@alice you too");
    await expect("Choir: bob: @alice you too");
  });

  await step("the switches hide the text and end the sound", async () => {
    await alice.click("Settings", "Show the sender and the text", "Play a sound");
    await alice.sees("While Rove is open in a tab.", ".hint");
    const isOff = () => hidden.page.evaluate(() => localStorage["/alerts"].includes('"hasSound":false'));
    await hidden.until("the other tab has the settings", isOff);
    const { chimes } = log;
    await direct.send("a secret");
    await expect("Rove: New message");
    assert.equal(log.chimes, chimes);
  });

  await step("a click opens the conversation, which removes the notification", async () => {
    const worker = (await (await browser.waitForTarget((it) => it.type() === "service_worker")).worker())!;
    // No test can click on the desktop, so the event is made in the service worker.
    await worker.evaluate((tag) => {
      const fields = { notification: { tag, close() {} }, waitUntil: (work: Promise<unknown>) => work.catch(() => {}) };
      dispatchEvent(Object.assign(new Event("notificationclick"), fields));
    }, direct.id);
    await worker.client.detach();
    const opened = await until("the conversation", async () =>
      (await browser.pages()).find((page) => page.url().includes(direct.id)),
    );
    await opened.bringToFront();
    await until(
      "the notification goes",
      async () => (await opened.evaluate(shownNotifications, direct.id)).length === 0,
    );
    assert.deepEqual([log.alerts, alice.problems], [[], []]);
  });
});
