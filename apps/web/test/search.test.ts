// A new browser searches a history of which it has nothing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

const LONG = `${"We talked about many other things first, ".repeat(4)}and then about the hotel.`;

for (const name of BROWSERS) {
  test(`${name}: a new device searches the whole history`, async (t) => {
    const step = steps(t);
    const [[server], browser] = await Promise.all([startCluster(t, { nodes: 1, env }), launch(t, name)]);
    const [first, bob] = await Promise.all([
      Client.signUp(server!.address, "alice", PASSWORD),
      Client.signUp(server!.address, "bob", PASSWORD),
    ]);
    t.after(() => Promise.all([first.close(), bob.close()]));
    const group = await bob.createGroup("Lisbon trip", [first.account]);
    await (await group.send("The hotel is near the river")).posted();
    await group.send("日本語で書きます");
    await (await group.send(LONG)).posted();
    for (let number = 1; number < 60; number++) await group.send(`entry ${number}`);
    await (await group.send("entry 60")).posted();
    const notes = await first.notes();
    await (await notes.send("pay the hotel")).posted();
    await (await notes.send("that is all")).posted();

    const alice = await Tab.open(browser, server!.url);
    const { keyboard } = alice.page;
    await alice.logIn("alice");
    await alice.connected();
    // In one call, so that the count is not that of a preview.
    const finalCount = () =>
      !document.querySelector(".search-status progress") && document.querySelectorAll(".found").length;
    const finds = (count: number) =>
      alice.until(`${count} results`, async () => (await alice.page.evaluate(finalCount)) === count);

    await step("it finds old messages, and shows each match", async () => {
      await alice.fill({ Search: "hotel" });
      await finds(3);
      const isWithin = (mark: Element) =>
        mark.getBoundingClientRect().bottom <= mark.closest(".excerpt")!.getBoundingClientRect().bottom + 1;
      for (const mark of await alice.page.$$(".found mark")) assert.ok(await mark.evaluate(isWithin));
      if (name === "chromium") await inspect(alice, "search-history");
      await alice.fill({ Search: "書き" });
      await alice.sees("書き", ".found mark");
      await alice.fill({ Search: "entry" });
      await finds(50);
      await alice.click("Show more");
      await finds(60);
    });

    await step("a deleted message leaves the results", async () => {
      await group.delete((await group.items()).at(-2)!.id);
      await finds(59);
    });

    await step("filters work with and without words", async () => {
      await alice.fill({ Search: "hotel" });
      await alice.click("Author", "You");
      await finds(1);
      await alice.fill({ Search: "" });
      await finds(2);
      await alice.click("Date");
      await alice.submit("Apply", { "Last day": "2020-01-01" });
      await alice.sees("Nothing found");
      await alice.screenshot(`${name}-search-filters`);
      await alice.click("Until");
      await finds(2);
      await alice.click("With files");
      await alice.sees("Nothing found");
      await alice.click("End the search");
    });

    await step("Ctrl+K and Enter open the first result", async () => {
      for (const [text, shown, selector] of [
        ["river", "The hotel is near the river", ".target"],
        ["notes", "Notes", ".identity"],
      ] as const) {
        await keyboard.down("Control");
        await keyboard.press("k");
        await keyboard.up("Control");
        await keyboard.type(`${text}\n`);
        await alice.sees(shown, selector);
        await alice.misses("With files", ".chip");
        assert.equal(await alice.page.$eval(".search input", (it) => it.value), "");
      }
    });

    await step("the filter for one chat ends in another chat", async () => {
      await alice.sees("pay the hotel", ".text");
      await alice.click("Search in this chat");
      await alice.sees("Notes", ".search .chip");
      await alice.enter("Lisbon trip");
      await alice.misses("", ".search .chip");
    });

    await step("without a server, the result says that it is partial", async () => {
      await server!.kill();
      await alice.misses("", "[data-connection=connected]");
      await alice.fill({ Search: "pay" });
      await alice.sees("Only the messages on this device", ".search-status");
      await finds(1);
      await alice.screenshot(`${name}-search-partial`);
    });
  });
}
