// The work for a start and for a message stays small. `benches/roaming` measures the times.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { steps } from "./steps.ts";
import { PHONE, Tab, env } from "./tab.ts";

/** More than a timeline keeps while the user stays at its end. */
const LINES = Array.from({ length: 160 }, (_, index) => `line ${index}.`);

/** Runs in the page. Notes how the wasm is compiled, and gives it the type `wasmType`. */
function watchStart(): void {
  const { compileStreaming } = WebAssembly;
  const load = fetch;
  WebAssembly.compileStreaming = (source) => ((sessionStorage.streamed = "yes"), compileStreaming(source));
  window.fetch = async (...request) => {
    const response = await load(...request);
    if (!sessionStorage.wasmType || !response.url.endsWith(".wasm")) return response;
    return new Response(response.body, { headers: { "content-type": sessionStorage.wasmType } });
  };
}

/** Runs in the page. Scrolls a little, and returns the number of rows whose place was read. */
async function countMeasured(): Promise<number> {
  const property = Object.getOwnPropertyDescriptor(HTMLElement.prototype, "offsetTop")!;
  const measured = new Set<HTMLElement>();
  Object.defineProperty(HTMLElement.prototype, "offsetTop", {
    get(this: HTMLElement) {
      measured.add(this);
      return property.get!.call(this);
    },
  });
  const scroller = document.querySelector(".scroller")!;
  scroller.scrollTop -= 5;
  await new Promise((done) => scroller.addEventListener("scroll", done, { once: true }));
  Object.defineProperty(HTMLElement.prototype, "offsetTop", property);
  return measured.size;
}

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: starts and long timelines stay cheap`, async (t) => {
    const step = steps(t);
    const [[server], browser] = await Promise.all([startCluster(t, { nodes: 1, env }), launch(t, name)]);
    const bob = await Client.signUp(server!.address, "bob", PASSWORD);
    t.after(() => bob.close());
    const alice = await Tab.open(browser, server!.url);
    const { page } = alice;
    await alice.signUp("alice");
    const direct = await bob.createDirect("alice");
    await direct.send("hello");
    await alice.enter("bob");
    await alice.shows(["hello"]);
    const rows = () => page.$$eval(".message", (all) => all.length);

    await step("a step of scrolling measures few rows", async () => {
      await Promise.all(LINES.map((line) => direct.send(line)));
      await alice.sees(LINES.at(-1)!, ".text");
      await page.$eval(".scroller", (it) => it.scrollTo(0, it.scrollHeight));
      const count = await page.evaluate(countMeasured);
      assert.ok(count > 0 && count < 60, `${count} rows`);
    });

    await step("a long timeline gets short at its end, and loses nothing", async () => {
      await alice.misses("bob", ".row[data-unread=true]");
      await page.evaluate(() => {
        const now = performance.now.bind(performance);
        performance.now = () => now() + 60_000;
      });
      await direct.send("last");
      await alice.until("a short timeline", async () => (await rows()) < 100);
      await alice.sees("last", ".text");
      await alice.until("the first message", () =>
        page.$eval(".scroller", (it) => (it.scrollTo(0, 0), it.textContent!.includes("hello"))),
      );
      await alice.shows(["hello", ...LINES, "last"]);
    });

    await step("the wasm is compiled as a stream, unless its type is wrong", async () => {
      await page.evaluateOnNewDocument(watchStart);
      for (const [type, streamed] of [
        ["application/octet-stream", undefined],
        ["", "yes"],
      ]) {
        await page.evaluate((it) => void (sessionStorage.wasmType = it), type);
        await page.reload();
        await alice.connected();
        assert.equal(await page.evaluate(() => sessionStorage.streamed), streamed);
      }
    });

    await step("a narrower window keeps the end of the timeline", async () => {
      await direct.send("a message that needs more lines on a phone ".repeat(8));
      await alice.sees("on a phone", ".text");
      await page.setViewport(PHONE);
      await alice.until("the end", () =>
        page.$eval(".scroller", (it) => it.clientWidth < 400 && it.scrollHeight - it.scrollTop - it.clientHeight < 2),
      );
    });
    assert.deepEqual(alice.problems, []);
  });
}
