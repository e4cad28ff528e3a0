// The components in an encrypted conversation. The second wasm takes long to load.

import assert from "node:assert/strict";
import { test } from "node:test";
import { first } from "../../../web/test/support/feeds.ts";
import { BROWSERS } from "../../../web/test/support/index.ts";
import { Shop } from "../browser/shop.ts";

test("only a plain message is marked as not encrypted", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const shop = await Shop.open(t);
  const { page, agent } = shop;
  await shop.show({ view: "chat", userId: "ria" });
  const chat = await agent.createDirect("ria");
  await chat.send("Plain");
  await page.locator(".rove-entry::-p-text(Plain)").click();
  await page.locator("textarea").click();
  await page.keyboard.type("Typed before");

  // The open feeds and the draft continue with the other wasm.
  await Promise.all([agent.enableEncryption(), page.evaluate(() => app.client.enableEncryption())]);
  await chat.encrypt();
  await chat.send("Secret");
  await page.waitForSelector(".rove-text::-p-text(Secret)");
  await page.keyboard.press("Enter");
  await first(chat.timeline(), (items) => items.some((item) => item.text === "Typed before" && item.isEncrypted));
  await shop.until(() => !document.querySelector("[data-tick=sending]"));
  const marks = await page.$$eval(".rove-bubble", (bubbles) =>
    bubbles.map((it) => [
      it.querySelector(".rove-text")!.textContent,
      it.querySelector(".rove-warning")?.textContent ?? "",
    ]),
  );
  assert.deepEqual(marks, [
    ["Plain", "Not encrypted"],
    ["Secret", ""],
    ["Typed before", ""],
  ]);
  shop.assertNoProblems();
});
