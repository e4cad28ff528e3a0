// A reload ends the worker at any moment, and the next one must be able to use the store.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { build } from "esbuild";
import { WebKit } from "./driver.ts";

const WORKERS = 40;

/** A worker that reports when it has opened the store, and then writes and scans without an end. */
const BUSY_WORKER = `
  import { IndexedStore } from "./browser/store.ts";
  const key = Uint8Array.of(1);
  const repeat = (operation) => operation().then(() => repeat(operation));
  IndexedStore.open("busy").then((store) => {
    for (let count = 0; count < 2; count++) {
      repeat(() => store.write([{ type: "put", key, value: key, secret: false }], true));
      repeat(() => store.scan({ from: key, to: Uint8Array.of(2), limit: 1, reverse: false }));
    }
    postMessage("opened");
  });`;

/** Runs in the page. Ends one worker after another, and returns how many opened the store. */
async function countOpenings(script: string, workers: number): Promise<number> {
  const url = URL.createObjectURL(new Blob([script], { type: "text/javascript" }));
  for (let count = 0; count < workers; count++) {
    const worker = new Worker(url);
    const hasOpened = await new Promise((resolve) => {
      worker.onmessage = () => resolve(true);
      setTimeout(resolve, 20_000, false);
    });
    if (!hasOpened) return count;
    await new Promise((resolve) => setTimeout(resolve, count));
    worker.terminate();
  }
  return workers;
}

test("webkit: the store opens after the end of a worker that was using it", async (t) => {
  // The policy of the web chat allows no worker from a Blob.
  const site = createServer((_, response) => response.setHeader("content-type", "text/html").end("<p>Empty"));
  t.after(() => site.close().closeAllConnections());
  await once(site.listen(0, "127.0.0.1"), "listening");
  const page = await WebKit.launch(t);
  const stdin = { contents: BUSY_WORKER, resolveDir: "../../client-lib/web/src" };
  const { outputFiles } = await build({ stdin, bundle: true, write: false });
  await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}`);
  assert.equal(await page.evaluate(countOpenings, outputFiles[0]!.text, WORKERS), WORKERS);
});
