// The hooks in StrictMode, against a real server.

import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { Client } from "rove-client";
import { first, textsUntil } from "../../../web/test/support/feeds.ts";
import { BROWSERS, until } from "../../../web/test/support/index.ts";
import { Shop } from "./shop.ts";

const cleanUps: (() => unknown)[] = [];
let shop: Shop;

async function open(conversationKey: string, userId = "ria"): Promise<void> {
  await shop.show({ view: "hooks", userId, conversationKey });
  await shop.until(() => app.hooks.timeline.isLoaded);
}

function send(text: string): Promise<void> {
  return shop.page.evaluate((text) => {
    app.hooks.composer.setText(text);
    app.hooks.composer.send();
  }, text);
}

function shows(text: string): Promise<void> {
  return shop.until((text) => app.hooks.timeline.items.some((item) => item.text === text && item.position), text);
}

describe("hooks", { skip: !BROWSERS.includes("chromium") }, () => {
  before(async () => {
    shop = await Shop.open({ after: (cleanUp) => cleanUps.unshift(cleanUp) });
  });
  afterEach(() => shop.assertNoProblems());
  after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });

  test("a failed login shows its error and is repeated, and StrictMode makes one device", async () => {
    shop.tokenOf = () => Promise.reject(new Error("The shop is closed"));
    await shop.show({ view: "hooks", userId: "ria" });
    await shop.until(() => app.hooks.session.error?.message === "The shop is closed" && app.hooks.session.willRetry);
    shop.tokenOf = undefined;
    await shop.until(() => app.hooks.connection.status === "connected" && app.hooks.list.items.length === 1);
    assert.equal(await shop.page.evaluate(async () => (await app.client.devices()).length), 1);
  });

  test("the token of another user fails for good, until the app retries", async () => {
    await shop.backend.call("PUT users/tom", { name: "Tom" });
    shop.tokenOf = () => shop.backend.token("agent");
    await shop.show({ view: "hooks", userId: "tom" });
    await shop.until(() => app.hooks.session.status === "failed" && !app.hooks.session.willRetry);
    shop.tokenOf = undefined;
    shop.tokenRequests.length = 0;
    await shop.page.evaluate(() => app.hooks.session.retry());
    await shop.until(() => app.hooks.session.client?.userId === "tom");
    assert.deepEqual(shop.tokenRequests, ["tom"]);
  });

  test("no frame after a switch has data of the former user, whose last words are stored", async () => {
    const chat = await shop.create("secret", "Secret title");
    await open("secret");
    await send("Secret text");
    await shows("Secret text");
    await shop.page.evaluate(() => {
      app.ownClient = app.client;
      app.hooks.composer.setText("Secret farewell");
      app.hooks.composer.send();
      app.hooks.composer.setText("Secret draft");
      app.show({ view: "hooks", userId: "tom", conversationKey: "secret" });
    });
    await shop.until(
      () => app.hooks.opened.error && app.hooks.list.isLoaded && app.ownClient!.state.status === "closed",
    );
    const frames = await shop.page.evaluate(() => app.frames);
    assert.ok(frames.some(({ shown }) => shown.includes("Secret text")));
    assert.deepEqual(
      frames.filter(({ userId, shown }) => userId === "tom" && /Secret|ria/.test(shown)),
      [],
    );
    await open("secret");
    await shop.until(() => app.hooks.composer.text === "Secret draft");
    assert.deepEqual(await textsUntil(chat, "Secret farewell"), ["Secret text", "Secret farewell"]);
  });

  test("a draft and its files stay with their conversation, and the draft outlasts a reload", async () => {
    await shop.create("other");
    await shop.page.evaluate(() => {
      app.hooks.composer.attach([new File(["a"], "a.txt")]);
      app.hooks.composer.reply(app.hooks.timeline.items.find((item) => item.text === "Secret text")!);
    });
    await open("other");
    const frames = await shop.page.evaluate(() => app.frames.filter((frame) => frame.conversationKey === "other"));
    assert.ok(frames.every(({ shown }) => !/Secret (draft|text)/.test(shown)));
    assert.equal(await shop.page.evaluate(() => app.hooks.composer.files.length), 0);
    await open("secret");
    assert.equal(await shop.page.evaluate(() => app.hooks.composer.files.length), 1);
    await shop.until(() => app.hooks.opened.summary?.drafts[0]?.reply);
    await shop.reload();
    await open("secret");
    await shop.until(
      () => app.hooks.composer.text === "Secret draft" && app.hooks.composer.subject?.text === "Secret text",
    );
  });

  test("a conversation opens by itself when the backend creates it", async () => {
    await shop.show({ view: "hooks", userId: "ria", conversationKey: "late" });
    await shop.until(() => app.hooks.opened.error);
    await shop.create("late");
    await shop.until(() => app.hooks.opened.summary?.title === "late" && !app.hooks.opened.error);
  });

  test("fast keys and saves never undo each other, and quick messages keep their order", async () => {
    const chat = await shop.create("fast");
    await open("fast");
    const typed = await shop.page.evaluate(async () => {
      const props = { view: "hooks", userId: "ria", conversationKey: "fast" } as const;
      for (let key = 0; key < 60; key++) {
        app.hooks.composer.setText(app.hooks.composer.text + (key % 10));
        // A different number of calls lets each key meet another phase of the last save.
        for (let call = 0; call < key % 4; call++) await app.client.unsent();
        app.show(props);
      }
      const { text, setText, send } = app.hooks.composer;
      for (const word of ["one", "two", "three"]) {
        setText(word);
        send();
      }
      return text;
    });
    assert.equal(typed, "0123456789".repeat(6));
    assert.deepEqual(await textsUntil(chat, "three"), ["one", "two", "three"]);
    await shop.until(() => app.hooks.opened.summary?.drafts.length === 0 && app.hooks.composer.text === "");
  });

  test("a post that fails returns its text and its files, before the newer text", async () => {
    const long = "x".repeat(17_000);
    await shop.page.evaluate((long) => {
      const { attach, setText, send } = app.hooks.composer;
      attach([new File(["a"], "a.txt")]);
      setText(long);
      send();
      setText("newer");
    }, long);
    await shop.until(() => app.hooks.composer.error && !app.hooks.composer.isSending);
    const field = await shop.page.evaluate(() => [app.hooks.composer.text, app.hooks.composer.files.length]);
    assert.deepEqual(field, [`${long}\nnewer`, 1]);
  });

  test("an edit leaves the draft alone, and its text outlives a refusal and a deletion", async () => {
    const chat = await shop.create("edits");
    const edit = (text: string): Promise<void> =>
      shop.page.evaluate((text) => {
        app.hooks.composer.edit(app.hooks.timeline.items.at(-1)!);
        app.hooks.composer.setText(text);
      }, text);
    await open("edits");
    await send("Helo");
    await shows("Helo");
    await shop.page.evaluate(() => app.hooks.composer.setText("draft"));
    await edit("Hello");
    await shop.page.evaluate(() => app.hooks.composer.send());
    await textsUntil(chat, "Hello");
    assert.equal(await shop.page.evaluate(() => app.hooks.composer.text), "draft");

    await shop.backend.call("PUT conversations/edits", { preserve: true });
    await edit("refused");
    await shop.page.evaluate(() => app.hooks.composer.send());
    await shop.until(() => app.hooks.composer.refusedEdits.length === 1);
    await shop.page.evaluate(() => app.hooks.composer.recover(app.hooks.composer.refusedEdits[0]!));
    await shop.until(
      () => app.hooks.composer.text === "refused\ndraft" && app.hooks.opened.summary!.refusedEdits.length === 0,
    );

    await open("late");
    await send("Doomed");
    await shows("Doomed");
    await edit("kept");
    await shop.page.evaluate(() => app.hooks.timeline.remove(app.hooks.timeline.items.at(-1)!));
    await shop.until(() => app.hooks.composer.mode === "new" && app.hooks.composer.text === "kept");
  });

  test("typing and receipts go both ways, and only a focused window reads", async () => {
    const chat = await shop.create("people");
    await open("people");
    await shop.page.evaluate(() => app.hooks.composer.setText("Is it"));
    await first(chat.people(), (people) => people.some((person) => person.isTyping));
    chat.setTyping(true);
    await shop.until(() => app.hooks.typing[0]?.name === "Sam Smith");

    await send("Is it here?");
    await textsUntil(chat, "Is it here?");
    await chat.markRead((await chat.items()).at(-1)!.id);
    await shop.until(() => app.hooks.readBy[0]?.userId === "agent");

    const position = await (await chat.send("Yes")).posted();
    await shows("Yes");
    const unread = await shop.page.evaluate(async () => {
      app.hooks.timeline.setVisible(app.hooks.timeline.items, false);
      return (await app.hooks.opened.conversation!.summary()).unread;
    });
    assert.equal(unread, 1);
    await shop.until(() => app.hooks.total?.messages === 1 && app.hooks.typing.length === 0);
    await shop.page.evaluate(() => app.hooks.timeline.setVisible(app.hooks.timeline.items, true));
    await first(chat.people(), (people) => people.some((person) => person.read >= position));
  });

  test("a timeline opens at the unread message, pages, and skips nothing silently", async () => {
    await shop.fill(await shop.create("long"), "line", 130);
    await shop.until(() => app.hooks.list.items[0]?.unread === 130);
    await open("long");
    const start = await shop.page.evaluate(() => {
      const { items, firstUnread, hasNewer } = app.hooks.timeline;
      return [items.find(({ id }) => id === firstUnread)?.text, hasNewer];
    });
    assert.deepEqual(start, ["line 1", true]);
    await shop.page.evaluate(() => app.hooks.timeline.showNewest());
    await shop.until(() => !app.hooks.timeline.hasNewer && app.hooks.timeline.hasOlder);
    await shop.page.evaluate(() => app.hooks.timeline.setVisible(app.hooks.timeline.items.slice(-5), true));
    await shop.until(() => app.hooks.timeline.hasUnseen && app.hooks.opened.summary?.unread === 130);
    await shop.page.evaluate(() => app.hooks.timeline.loadOlder());
    await shop.until(() => app.hooks.timeline.items.length >= 100 && !app.hooks.timeline.isLoadingOlder);

    await shop.page.evaluate(() => app.hooks.timeline.showUnread());
    await shop.until(() => app.hooks.timeline.hasNewer);
    await send("Far ahead");
    await shows("Far ahead");
    await shop.page.evaluate(() => app.hooks.timeline.markRead());
    await shop.until(() => !app.hooks.timeline.hasUnseen && app.hooks.opened.summary?.unread === 0);
  });

  test("a thread has its own timeline and its own draft", async () => {
    const chat = await shop.create("threads");
    const thread = await (await chat.send("Root")).posted();
    await open("threads");
    await shop.page.evaluate(() => app.hooks.composer.setText("outside"));
    await shop.show({ view: "hooks", userId: "ria", conversationKey: "threads", thread });
    assert.equal(await shop.page.evaluate(() => app.hooks.composer.text), "");
    await send("Inside");
    await shows("Inside");
    await first(chat.thread(thread), (items) => items[1]?.text === "Inside");
  });

  test("the list grows and searches", async () => {
    const keys = Array.from({ length: 50 }, (_, index) => `room-${index}`);
    const members = { ria: "member" };
    await Promise.all(keys.map((key) => shop.backend.call(`PUT conversations/${key}`, { title: key, members })));
    await shop.until(() => app.hooks.list.hasMore);
    await shop.page.evaluate(() => app.hooks.list.loadMore());
    await shop.until(() => app.hooks.list.items.length > 50 && !app.hooks.list.hasMore);
    await shop.show({ view: "hooks", userId: "ria", search: "room-49" });
    await shop.until(() => app.hooks.list.items.map(({ title }) => title).join() === "room-49");
  });

  test("every feed and every conversation is closed with its component", async () => {
    await shop.show({ view: "nothing", userId: "ria" });
    await shop.page.evaluate(() => app.trackHandles());
    for (const key of ["secret", "long"]) await open(key);
    await shop.show({ view: "chat", userId: "ria", conversationKey: "secret" });
    await shop.page.waitForSelector(".rove-quote");
    assert.ok(await shop.page.evaluate(() => app.openHandles.size > 0));
    // This conversation is still opening when its component goes.
    await shop.page.evaluate(async () => {
      app.show({ view: "hooks", userId: "ria", conversationKey: "late" });
      app.show({ view: "nothing", userId: "ria" });
      (await app.client.conversationByKey("late")).close();
    });
    await shop.until(() => app.openHandles.size === 0);
  });

  test("the client learns whether the page is visible", async () => {
    const setVisibility = (state: string): Promise<void> =>
      shop.page.evaluate((state) => {
        Object.defineProperty(document, "visibilityState", { value: state, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
      }, state);
    await open("order-1");
    const calls = await shop.page.evaluateHandle(() => {
      const calls: boolean[] = [];
      app.client.setForeground = (isForeground) => void calls.push(isForeground);
      return calls;
    });
    await setVisibility("hidden");
    await setVisibility("visible");
    assert.deepEqual(await calls.jsonValue(), [false, true]);
  });

  test("a revoked device logs in again, but not after the app has logged out", async () => {
    const other = await Client.logInAsUser(shop.server.url, "ria", () => shop.backend.token("ria"));
    cleanUps.unshift(() => other.close());
    shop.tokenRequests.length = 0;
    await other.revokeDevice((await other.devices()).find((device) => !device.isThis)!.id);
    await until("a new token", () => shop.tokenRequests.length > 0);
    await shop.until(() => app.hooks.connection.status === "connected" && app.hooks.timeline.isLoaded);
    await send("Back again");
    await shows("Back again");

    await shop.page.evaluate(() => app.client.logOut());
    await shop.until(() => app.hooks.session.status === "loggedOut" && app.hooks.list.items.length === 0);
    assert.deepEqual(shop.tokenRequests, ["ria"]);
  });

  test("the provider uses a ready client, and leaves it open", async () => {
    await shop.page.evaluate(() => app.openOwnClient("tom"));
    await shop.show({ view: "hooks", usesOwnClient: true });
    await shop.until(() => app.hooks.session.client?.userId === "tom" && app.hooks.list.isLoaded);
    await shop.show({ view: "hooks" });
    assert.equal(await shop.page.evaluate(() => app.hooks.session.status), "loggedOut");
    assert.equal(await shop.page.evaluate(async () => (await app.ownClient!.devices()).length), 1);
  });
});
