// The chat while something around it is slow, hidden, refused or replaced.

import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type { Conversation } from "rove-client";
import { textsUntil } from "../../../web/test/support/feeds.ts";
import { BROWSERS, TIMEOUT_MS, until } from "../../../web/test/support/index.ts";
import { PHONE } from "../looks.ts";
import { Shop } from "./shop.ts";

const cleanUps: (() => unknown)[] = [];
let shop: Shop;

const sees = (text: string) => shop.until((text) => document.body.innerText.includes(text), text);
const frames = () =>
  shop.page.evaluate(() => new Promise((end) => requestAnimationFrame(() => requestAnimationFrame(end))));

async function open(view: "chat" | "hooks", key: string): Promise<Conversation> {
  const chat = await shop.create(key);
  await shop.show({ view, userId: "ria", conversationKey: key });
  if (view === "chat") await shop.page.waitForSelector("textarea");
  else await shop.until((id) => app.hooks.opened.conversation?.id === id && app.hooks.timeline.isLoaded, chat.id);
  return chat;
}

async function write(text: string): Promise<void> {
  await shop.page.type("textarea", text);
  await shop.page.keyboard.press("Enter");
}

async function act(label: string): Promise<void> {
  await shop.page.focus(".rove-row:last-child");
  await shop.page.click(`.rove-row:last-child [aria-label="${label}"]`);
}

describe("mishaps", { skip: !BROWSERS.includes("chromium"), timeout: 10 * TIMEOUT_MS }, () => {
  before(async () => {
    shop = await Shop.open({ after: (cleanUp) => cleanUps.unshift(cleanUp) });
    await shop.page.setViewport(PHONE);
  });
  afterEach(async () => {
    shop.assertNoProblems();
    await shop.reload();
  });
  after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });

  test("a token that never comes is asked for again", async () => {
    await shop.page.evaluate(() => {
      const wait = setTimeout;
      Reflect.set(window, "setTimeout", (work: () => void, ms: number) => wait(work, ms === 20_000 ? 1_000 : ms));
    });
    shop.tokenOf = () => new Promise(() => (shop.tokenOf = undefined));
    await open("chat", "late");
  });

  test("a token that comes after its user has left logs nobody in", async () => {
    await shop.backend.call("PUT users/gone", {});
    const token = await shop.backend.token("gone");
    let answer: ((token: string) => void) | undefined;
    shop.tokenOf = () => new Promise((resolve) => (answer = resolve));
    await shop.show({ view: "hooks", userId: "gone" });
    const give = await until("the request", () => answer);
    await shop.show({ view: "hooks" });
    shop.tokenOf = undefined;
    give(token);
    shop.tokenRequests.length = 0;
    // This login takes its turn after the first one, and needs a token only if that has failed.
    await shop.page.evaluate(() => app.openOwnClient("gone"));
    assert.deepEqual(shop.tokenRequests, ["gone"]);
  });

  test("texts and the draft do not wait for a file, whose caption stays stored", async () => {
    const chat = await open("hooks", "slow");
    await shop.page.evaluate(() => {
      const { opened, composer } = app.hooks;
      Object.getPrototypeOf(opened.conversation).sendFiles = () => new Promise(() => {});
      composer.attach([new File(["x"], "large.bin")]);
      for (const text of ["caption", "next"]) {
        composer.setText(text);
        composer.send();
      }
      composer.setText("half");
    });
    await textsUntil(chat, "next");
    await shop.until(() => app.hooks.opened.summary?.draft === "caption\nhalf");
    assert.deepEqual(await shop.page.evaluate(() => [app.hooks.composer.text, app.hooks.composer.isSending]), [
      "half",
      true,
    ]);
  });

  test("a chat that the user cannot see reads nothing", async () => {
    const chat = await open("chat", "hidden");
    const unread = () =>
      shop.page.evaluate(async (id) => (await (await app.client.conversation(id)).summary()).unread, chat.id);
    const setStyle = (style: string) =>
      shop.page.$eval("main", (main, style) => main.setAttribute("style", style), style);
    for (const style of ["margin-top: 200vh", "translate: 100%", "visibility: hidden", "opacity: 0"]) {
      await setStyle(style);
      await frames();
      await chat.send(style);
      await shop.until((text) => document.querySelector(".rove-rows")!.textContent.includes(text), style);
      await frames();
      assert.equal(await unread(), 1, style);
      await setStyle("");
      await until("the message is read", async () => (await unread()) === 0);
    }
  });

  test("the end of an answer leaves its reader in place", async () => {
    await open("chat", "order-1");
    const text = Array.from({ length: 100 }, (_, index) => `line ${index}`).join("\n");
    await shop.backend.stream({ offset: 0, text });
    await sees("line 99");
    await shop.page.$eval(".rove-scroller", (scroller) => (scroller.scrollTop = 700));
    await frames();
    await shop.backend.stream({ done: true });
    await shop.until(() => !document.querySelector("[aria-busy]") && document.body.innerText.includes("line 99"));
    await frames();
    assert.ok(Math.abs((await shop.page.$eval(".rove-scroller", (scroller) => scroller.scrollTop)) - 700) < 100);
  });

  test("a waiting deletion and its refusal both show", async () => {
    const chat = await open("chat", "dispute");
    await write("evidence");
    await textsUntil(chat, "evidence");
    await shop.page.waitForSelector('[aria-label="Delete"]');
    await act("Delete");
    await shop.backend.call("PUT conversations/dispute", { preserve: true });
    shop.server.signal("SIGSTOP");
    try {
      await shop.page.locator("button::-p-text(Delete for everyone)").click();
      await sees("Your changes are not sent yet");
    } finally {
      shop.server.signal("SIGCONT");
    }
    await shop.page.waitForSelector(".rove-error");
    await sees("evidence");
  });

  test("members who may not post still react", async () => {
    const chat = await open("chat", "news");
    await shop.backend.call("PUT conversations/news", { rights: { post: "backend" } });
    await shop.backend.call("POST conversations/news/messages", { text: "announcement" });
    await sees("You cannot write");
    await sees("announcement");
    await act("React");
    await shop.page.keyboard.press("Enter");
    await until("the reaction", async () => (await chat.items()).at(-1)?.reactions.length);
  });

  test("a key follows its conversation when the backend creates it anew", async () => {
    await open("chat", "again");
    await shop.backend.call("DELETE conversations/again");
    await shop.backend.call("PUT conversations/again", { members: { ria: "member" } });
    await shop.backend.call("POST conversations/again/messages", { text: "a new start" });
    await sees("a new start");
  });

  test("attached files outlast a login after a remote logout", async () => {
    await open("hooks", "kept");
    await shop.page.evaluate(() => {
      app.ownClient = app.client;
      app.hooks.composer.attach([new File(["x"], "kept.txt")]);
    });
    await shop.backend.call("POST users/ria/log-out");
    await shop.until(() => app.client && app.client !== app.ownClient && app.hooks.composer.files.length === 1);
  });

  test("the rules of a page neither collapse the chat nor reveal its file input", async () => {
    await shop.page.addStyleTag({ content: "main { position: fixed; right: 0 } input { display: block }" });
    await open("chat", "widget");
    assert.ok((await shop.page.$eval(".rove-chat", (chat) => chat.clientWidth)) > 300);
    assert.equal(await shop.page.$eval("input", (input) => input.checkVisibility()), false);
  });
});
