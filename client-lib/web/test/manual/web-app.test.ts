import assert from "node:assert/strict";
import { test } from "node:test";
import type { Browser, Page } from "puppeteer-core";
import { isInstalled } from "../support/browsers.ts";
import { launch, until } from "../support/index.ts";
import { Tutorial } from "./tutorial.ts";

const MARKUP = "<img src=x onerror=alert(1)> <b>bold</b>";

async function openWindow(browser: Browser, url: string): Promise<Page> {
  const page = await browser.newPage({ type: "window" });
  await page.goto(url);
  return page;
}

async function send(page: Page, text: string): Promise<void> {
  await until("the field appears", () => page.$("textarea"));
  await page.type("textarea", `${text}\n`);
}

async function shows(page: Page, selector: string, lines: string[]): Promise<void> {
  const read = () => page.$$eval(selector, (rows) => rows.map((row) => row.textContent).join("\n"));
  await until(lines.join(", "), async () => (await read()) === lines.join("\n"));
}

test("the web app tutorial ends with two windows that chat", { skip: !isInstalled("chromium") }, async (t) => {
  const tutorial = await Tutorial.open(t, "web-app.md");
  await tutorial.follow("## Clean up");
  await tutorial.printed("The app is ready");

  const [first = "", second = ""] = tutorial.text.match(/http:\S+\?user=\w+/g) ?? [];
  const browser = await launch(t, "chromium", { checksCertificates: true });
  const alice = await openWindow(browser, first);
  const bob = await openWindow(browser, second);
  const lines = ["Hello", MARKUP, "Back again"];
  await send(alice, "Hello");
  await shows(bob, ".rove-text", lines.slice(0, 1));
  await send(bob, MARKUP);
  await shows(alice, ".rove-text", lines.slice(0, 2));
  await alice.reload();
  await send(alice, "Back again");
  for (const page of [alice, bob]) await shows(page, ".rove-text", lines);

  await bob.goto(new URL("/?user=carla", first).href);
  await shows(bob, "[role=alert]", ["The login has failed"]);
  const key = await tutorial.run('echo "$API_KEY"');
  const script = await alice.$eval("script", ({ src }) => src);
  for (const path of ["/", script, "/session?user=alice"]) {
    const response = await fetch(new URL(path, first), { method: "POST" });
    assert.ok(response.ok && !(await response.text()).includes(key), path);
  }
  assert.equal((await fetch(new URL("/rove-data/key.pem", first))).status, 404);

  await tutorial.follow();
});
