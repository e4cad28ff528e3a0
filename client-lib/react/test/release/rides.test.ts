// The page of the ride-hailing sample, as `make rides ARGS=--page` serves it.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname } from "node:path";
import { test } from "node:test";
import type { Page } from "puppeteer-core";
import { program } from "../../../web/test/support/basics.ts";
import { BROWSERS, TIMEOUT_MS, launch } from "../../../web/test/support/index.ts";
import { inspect } from "../looks.ts";

test("Ria and Dan chat, and the backend moderates them", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const env = { ...process.env, ROVE_BIN: dirname(program("rove-server")) };
  const demo = spawn("../../scripts/demo/rides.sh", ["--page"], {
    env,
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(demo, "exit");
  t.after(async () => {
    if (demo.exitCode === null) process.kill(-demo.pid!, "SIGTERM");
    await ended;
  });
  let output = "";
  for await (const chunk of demo.stdout.iterator({ destroyOnReturn: false })) {
    output += String(chunk);
    if (/Dan: .*\n/.test(output)) break;
  }
  const browser = await launch(t, "chromium");
  const open = async (name: string): Promise<Page> => {
    const page = await browser.newPage({ type: "window" });
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.goto(new RegExp(`${name}: (\\S+)`).exec(output)?.[1] ?? assert.fail(output));
    await page.locator(".rove-entry::-p-text(Ride 81)").click();
    await page.waitForSelector("strong::-p-text(B-RV 53)");
    await page.locator("textarea").click();
    return page;
  };
  const ria = await open("Ria");
  const dan = await open("Dan");
  await dan.keyboard.type("Call +1 202 555 0143\nCheaper without the app?\n");
  await ria.waitForSelector(".rove-text::-p-text(Call ***)");
  await dan.waitForSelector("[role=alert]::-p-text(Please book rides in the app.)");
  await inspect(dan, "rides");
});
