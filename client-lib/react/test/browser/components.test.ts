// The components, as a user meets them: by keyboard, with a pointer, and with axe.

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import type { KeyInput } from "puppeteer-core";
import type { Conversation, TimelineItem } from "rove-client";
import { first, textsUntil } from "../../../web/test/support/feeds.ts";
import { BROWSERS, temporaryDirectory, until } from "../../../web/test/support/index.ts";
import { DESKTOP, PHONE, inspect } from "../looks.ts";
import { Shop } from "./shop.ts";

const cleanUps: (() => unknown)[] = [];
let shop: Shop;
let order: Conversation;

/** Waits until a shown element has this text. */
function sees(selector: string, text = ""): Promise<void> {
  return shop.until(
    (selector, text) =>
      Array.from(document.querySelectorAll(selector)).some(
        (it) => it.checkVisibility() && it.textContent.includes(text),
      ),
    selector,
    text,
  );
}

function misses(selector: string): Promise<void> {
  return shop.until((selector) => !document.querySelector(selector), selector);
}

async function click(selector: string, text: string): Promise<void> {
  await shop.page.locator(`${selector}::-p-text(${text})`).click();
}

/** Waits until the element with the focus has this label, or else contains this text. */
function hasFocus(name: string): Promise<void> {
  return shop.until((name) => {
    const focused = document.activeElement!;
    return focused !== document.body && (focused.ariaLabel ?? focused.textContent).includes(name);
  }, name);
}

async function press(...keys: KeyInput[]): Promise<void> {
  for (const key of keys) await shop.page.keyboard.press(key);
}

async function pressWithShift(key: KeyInput): Promise<void> {
  await shop.page.keyboard.down("Shift");
  await press(key);
  await shop.page.keyboard.up("Shift");
}

async function focusLastMessage(): Promise<void> {
  await shop.page.focus(".rove-scroller");
  await press("End");
}

async function write(text: string): Promise<void> {
  await shop.page.waitForSelector("textarea");
  await shop.page.type("textarea", text);
  await press("Enter");
}

async function agentGets(accepts: (item: TimelineItem) => unknown): Promise<TimelineItem> {
  return (await first(order.timeline(), (items) => items.some(accepts))).find(accepts)!;
}

/** Runs in the page. Pastes or drops a picture, as the browser would report it. */
async function givePicture(how: string, name: string): Promise<void> {
  const canvas = new OffscreenCanvas(900, 600);
  const pen = canvas.getContext("2d")!;
  pen.fillStyle = how === "paste" ? "teal" : "tan";
  pen.fillRect(0, 0, 900, 600);
  pen.fillStyle = "saddlebrown";
  pen.fillRect(300, 200, 300, 250);
  const data = new DataTransfer();
  data.items.add(new File([await canvas.convertToBlob({ type: "image/jpeg" })], name, { type: "image/jpeg" }));
  const options = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
  if (how === "paste") document.querySelector("textarea")!.dispatchEvent(new ClipboardEvent("paste", options));
  else document.querySelector(".rove-scroller")!.dispatchEvent(new DragEvent("drop", options));
}

/** Runs in the page. Returns the distance of a message from the top of the window. */
function topOf(text: string): number | undefined {
  const found = Array.from(document.querySelectorAll(".rove-text")).find((it) => it.textContent === text);
  return found?.getBoundingClientRect().top;
}

describe("components", { skip: !BROWSERS.includes("chromium") }, () => {
  before(async () => {
    shop = await Shop.open({ after: (cleanUp) => cleanUps.unshift(cleanUp) });
    await shop.create("returns", "Returns and refunds");
    order = await shop.create("order-1", "Order 1042");
    await shop.page.setViewport(DESKTOP);
  });
  afterEach(() => shop.assertNoProblems());
  after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });

  test("a failed login shows its reason", async () => {
    shop.tokenOf = () => Promise.reject(new Error("the shop is closed"));
    await shop.show({ view: "chat", userId: "ria" });
    await sees("[role=alert]", "The shop is closed");
    await sees("button", "Try again");
    shop.tokenOf = undefined;
  });

  test("the keyboard opens a conversation, and writes, answers, reacts, edits and deletes", async () => {
    await (await order.send("Hello Ria, how can I help?")).posted();
    await sees("li:first-child .rove-badge", "1");
    await sees(".rove-entry", "Returns");
    await inspect(shop.page, "list");
    await press("Tab", "ArrowDown");
    await hasFocus("Returns");
    await press("ArrowUp", "Enter");
    await sees(".rove-text", "Hello Ria");
    await sees("textarea");
    await misses(".rove-badge");

    await press("Tab");
    await hasFocus("Messages");
    await press("ArrowUp", "Tab", "Tab", "Enter");
    await hasFocus("👍");
    await press("Enter");
    await agentGets((item) => item.reactions[0]?.text === "👍");
    await sees("[aria-pressed=true]", "👍 1");
    await press("Tab", "Tab", "Enter");
    await hasFocus("Message");
    await sees(".rove-composer", "Reply to Sam Smith");
    await shop.page.keyboard.type("Where is my");
    await pressWithShift("Enter");
    await write("**parsel**?");
    assert.ok((await agentGets((item) => item.text === "Where is my\n**parsel**?")).replyTo);
    await sees("[data-mine] .rove-quote", "Hello Ria");

    await focusLastMessage();
    await press("Tab", "Tab", "Tab", "Enter");
    await sees(".rove-composer", "Edit the message");
    await press("Escape");
    await shop.until(() => document.querySelector("textarea")!.value === "");
    await focusLastMessage();
    await press("Tab", "Tab", "Tab", "Enter");
    await hasFocus("Message");
    await press(...Array<KeyInput>(6).fill("Backspace"));
    await write("cel**?");
    await sees("strong", "parcel");
    await order.markRead((await agentGets((item) => item.isEdited)).id);
    await sees(".rove-people", "Read by Sam Smith");

    await write("Oops");
    await agentGets((item) => item.text === "Oops");
    await misses("[data-tick=sending]");
    await focusLastMessage();
    await press("Tab", "Tab", "Tab", "Tab", "Enter");
    await hasFocus("Cancel");
    await press("Tab", "Enter");
    await agentGets((item) => item.kind === "deleted");
  });

  test("the removal of one reaction keeps the user's others", async () => {
    await shop.page.click(".rove-text");
    await shop.page.click("[aria-label=React]");
    await click("button", "🙏");
    await sees("[aria-pressed=true]", "🙏");
    await click(".rove-reactions button", "👍");
    await agentGets((item) => item.reactions.map(({ text }) => text).join() === "🙏");
  });

  test("files are chosen, pasted and dropped, and arrive with previews and downloads", async () => {
    const path = join(temporaryDirectory(), "invoice.txt");
    writeFileSync(path, "12 €");
    await (await shop.page.$("input[type=file]"))!.uploadFile(path);
    await shop.page.evaluate(givePicture, "paste", "wrong.jpg");
    await shop.page.evaluate(givePicture, "drop", "parcel.jpg");
    await shop.until(() => document.querySelectorAll(".rove-tray img").length === 2);
    await inspect(shop.page, "tray");
    await shop.page.click("[aria-label='Remove wrong.jpg']");
    await write("It looks like this");
    const { files } = await agentGets((item) => item.text === "It looks like this");
    assert.deepEqual(
      files.map(({ name }) => name),
      ["invoice.txt", "parcel.jpg"],
    );
    await shop.until(() => document.querySelector<HTMLImageElement>(".rove-preview img")?.naturalWidth);

    await order.sendFiles([new File(["Return label"], "label.txt")]);
    await click(".rove-file", "label.txt");
    const saved = join(shop.downloads, "label.txt");
    await until("the download", () => existsSync(saved) && readFileSync(saved, "utf8") === "Return label");
  });

  test("an answer grows, is stopped, and becomes one message", async () => {
    await shop.backend.stream({ offset: 0, text: "Your ", as: "agent" });
    await shop.backend.stream({ offset: 5, text: "parcel is on" });
    await sees("[aria-busy]", "Your parcel is on");
    order.setTyping(true);
    await sees(".rove-people", "Sam Smith is typing");
    await inspect(shop.page, "conversation");
    await click("button", "Stop");
    await until("the stop", async () => (await shop.backend.stream({ offset: 17, text: "" })).stopped);
    await sees("[aria-busy]", "Stopping…");
    await shop.backend.stream({ done: true });
    await misses("[aria-busy]");
    await sees(".rove-text", "Your parcel is on");
    await sees(".rove-timeline [role=status]", "Sam Smith: Your parcel is on");
  });

  test("markup stays text, and only web addresses become links", async () => {
    const text = `<img src=x onerror=alert(1)> [a](javascript:alert(2)) https://shop.example/${"long".repeat(40)}`;
    await order.send(text, { formatted: true });
    await sees(".rove-text", "<img src=x onerror=alert(1)>");
    const elements = await shop.page.$$eval(".rove-row:last-child .rove-text *", (all) =>
      all.map((it) => [it.tagName, it.getAttribute("href")?.slice(0, 20), it.getAttribute("rel")]),
    );
    assert.deepEqual(elements, [["A", "https://shop.example", "noopener noreferrer"]]);
  });

  test("a pasted text with marks is sent as it is", async () => {
    await shop.page.focus("textarea");
    await shop.page.evaluate(() => {
      const field = document.querySelector("textarea")!;
      field.setRangeText("a **b** c");
      field.dispatchEvent(new InputEvent("input", { bubbles: true, inputType: "insertFromPaste" }));
    });
    await press("Enter");
    assert.equal((await agentGets((item) => item.text === "a **b** c")).isFormatted, false);
  });

  test("a frozen conversation has no field, and its refused message is sent again", async () => {
    const setRole = (ria: string): Promise<unknown> =>
      shop.backend.call("PUT conversations/order-1", { members: { ria, agent: "member" } });
    await setRole("read_only");
    await sees(".rove-composer", "You cannot write");
    await shop.page.evaluate(async () => {
      await (await app.client.conversationByKey("order-1")).send("Late");
    });
    await sees("[role=alert]", "Not sent");
    await inspect(shop.page, "refused");
    await setRole("member");
    await sees("textarea");
    await click("button", "Send again");
    await textsUntil(order, "Late");
  });

  test("the tick of a message shows that it is delivered, and then that it is read", async () => {
    const direct = await shop.agent.createDirect("ria");
    await direct.send("Between us");
    await click(".rove-entry", "Between us");
    await sees(".rove-text", "Between us");
    await write("Thanks");
    await sees("[data-tick=delivered]");
    await textsUntil(direct, "Thanks");
    await direct.markRead((await direct.items()).at(-1)!.id);
    await sees("[aria-label=Read]");
    await click(".rove-entry", "Order 1042");
  });

  test("a phone shows the list or the conversation, and the focus follows", async () => {
    await shop.page.setViewport(PHONE);
    await shop.page.click("[aria-label='Back to the conversations']");
    await hasFocus("Order 1042");
    await press("Enter");
    await hasFocus("Back to the conversations");
    await shop.page.setViewport(DESKTOP);
  });

  test("an app replaces rows, texts and colours, and one new message renders one row", async () => {
    const chat = await shop.create("ride", "Ride 81");
    await shop.backend.call("POST conversations/ride/messages", { text: "A car", data_type: "car", data: [7] });
    await shop.show({ view: "custom", userId: "ria" });
    await click(".rove-entry", "Ride 81");
    await sees(".car", "[7]");
    await sees("textarea[aria-label=Nachricht]");
    await (await chat.send("Before")).posted();
    await sees(".rove-text", "Before");
    await misses(".rove-badge");
    const colour = await shop.page.$eval(".rove-chat", (element) => {
      document.body.style.setProperty("--rove-background", "rgb(1, 2, 3)");
      const { backgroundColor } = getComputedStyle(element);
      document.body.style.removeProperty("--rove-background");
      app.renderedMessages.clear();
      app.renderedConversations.clear();
      return backgroundColor;
    });
    assert.equal(colour, "rgb(1, 2, 3)");

    await shop.page.type("textarea", "Keys render no row");
    chat.setTyping(true);
    await sees(".rove-people", "Sam Smith schreibt");
    await chat.send("The one");
    await sees(".rove-text", "The one");
    await sees(".rove-entry", "The one");
    const rendered = await shop.page.evaluate(() => [[...app.renderedMessages], [...app.renderedConversations]]);
    assert.deepEqual(rendered, [["The one"], ["Ride 81"]]);
  });

  test("a long timeline opens at the unread line, and keeps its place while it grows", async () => {
    const chat = await shop.create("long");
    await shop.fill(chat, "line", 130);
    await sees(".rove-badge", "130");
    await shop.show({ view: "chat", userId: "ria", conversationKey: "long" });
    await sees(".rove-new");
    assert.ok((await shop.page.evaluate(topOf, "line 1"))! < DESKTOP.height);
    await shop.page.click("[aria-label='Go to the newest message']");
    await click("button", "Mark as read");
    await misses(".rove-unread-bar");
    await chat.send("Followed");
    await until("the list follows", async () => (await shop.page.evaluate(topOf, "Followed"))! < DESKTOP.height);

    const [text, top] = await shop.page.$eval(".rove-scroller", (scroller) => {
      scroller.scrollTop = 0;
      const third = scroller.querySelectorAll(".rove-text")[2]!;
      return [third.textContent, third.getBoundingClientRect().top] as const;
    });
    await sees(".rove-text", "line 40");
    await chat.send("Not followed");
    await sees(".rove-text", "Not followed");
    assert.ok(Math.abs((await shop.page.evaluate(topOf, text))! - top) <= 1);
    await write("Mine");
    await until("the own message", async () => (await shop.page.evaluate(topOf, "Mine"))! < DESKTOP.height);
  });

  test("without a server, messages wait, can be discarded, and are sent later", async () => {
    await misses("[data-tick=sending]");
    await shop.server.kill();
    await sees("[role=status]", "No connection");
    await write("Waiting");
    await write("Unwanted");
    await sees(".rove-row:last-child:has([data-tick=sending])", "Unwanted");
    await focusLastMessage();
    await press("Tab", "Tab", "Enter");
    await sees(".rove-row:last-child", "Waiting");
    await inspect(shop.page, "offline");
    await shop.server.start();
    await shop.page.evaluate(() => app.client.networkChanged());
    await misses("[data-tick=sending]");
    await sees(".rove-row:last-child", "Waiting");
    await misses(".rove-offline:not(:empty)");
  });
});
