// A real browser on a changing network. The core's `journeys.rs` tests the times.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BROWSERS, PASSWORD, Terminal, launch, startServer, until } from "../support/index.ts";
import { startRelay } from "../support/relay.ts";
import { env } from "./site.ts";

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name} roams`, async (t) => {
    const [browser, server] = await Promise.all([launch(t, name), startServer(t, { env })]);
    const [relay, page, peer] = await Promise.all([
      startRelay(t, server),
      browser.newPage(),
      Terminal.signUp(server, "peer"),
    ]);
    await page.goto(relay.url);
    await page.evaluate(async (password) => {
      app.client = await app.Client.signUp(location.origin, "rover", password);
      app.chat = await app.client.createDirect("peer");
      await (await app.chat.send("hello")).posted();
    }, PASSWORD);

    const hear = async (text: string) => {
      await peer.send("rover", text);
      await page.evaluate((text) => app.textsUntil(app.chat, text), text);
    };
    const onWebTransport = () =>
      until("the session is on WebTransport", () => page.evaluate(() => app.client.state.carrier === "webtransport"));
    const count = (words: string) =>
      page.evaluate(
        async (words) => (await app.client.trace()).filter((entry) => entry.text.includes(words)).length,
        words,
      );

    await t.test("a hidden tab that listens notices silent changes in a row", async () => {
      await page.evaluate(() => (app.client.setListening(true), app.client.setForeground(false)));
      for (const text of ["one", "two"]) {
        await onWebTransport();
        await hear(`before ${text}`);
        const before = await count("does not answer");
        relay.network += 1;
        await hear(text);
        assert.ok((await count("does not answer")) > before);
      }
      await onWebTransport();
    });

    await t.test("a probe finds the end of a captive portal", async () => {
      const before = await count("reached again");
      let probes = 0;
      relay.isCaptive = (request) => ((probes += Number(request.includes("/healthz"))), true);
      relay.network += 1;
      await page.evaluate(() => dispatchEvent(new Event("online")));
      await until("the portal has answered two probes", () => probes >= 2);
      assert.equal(await count("reached again"), before);
      relay.isCaptive = (request) => !request.includes("/healthz");
      await until("the node has answered a probe", async () => (await count("reached again")) > before);
      relay.isCaptive = () => false;
      await page.evaluate(() => dispatchEvent(new Event("online")));
      await hear("free");
    });

    const reopen = async () => {
      await page.evaluate(async () => {
        await app.client.close();
        app.client = await app.Client.open({ carriers: ["webtransport"] });
      });
      await onWebTransport();
    };

    await t.test("a second visit needs no discovery, and replaces an outdated hash", async () => {
      relay.isCaptive = (request) => request.includes("/v1/discovery");
      await reopen();
      relay.isCaptive = () => false;
      await page.evaluate(async () => {
        const cache = await caches.open("rove-certificates");
        await cache.put((await cache.keys())[0]!, Response.json([[location.origin, "A".repeat(43)]]));
      });
      await reopen();
    });
  });
}
