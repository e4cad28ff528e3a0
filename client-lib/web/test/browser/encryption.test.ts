import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "puppeteer-core";
import { Client } from "rove-client";
import { textsUntil } from "../support/feeds.ts";
import { BROWSERS, PASSWORD, TIMEOUT_MS, launch, startServer } from "../support/index.ts";
import { env } from "./site.ts";

const hasFetchedEncryption = (page: Page) =>
  page.evaluate(() => performance.getEntriesByType("resource").some(({ name }) => name.includes("rove-encryption")));

const post = (page: Page, text: string) => page.evaluate(async (text) => (await app.chat.send(text)).posted(), text);

const reopen = (page: Page, id: string) =>
  page.evaluate(async (id) => {
    app.client = await app.Client.open();
    app.chat = await app.client.conversation(id);
  }, id);

for (const name of BROWSERS) {
  test(`${name}: a following tab turns encryption on, and takes over`, { timeout: 3 * TIMEOUT_MS }, async (t) => {
    const [browser, server] = await Promise.all([launch(t, name), startServer(t, { env })]);
    const bob = await Client.signUp(server.address, "bob", PASSWORD);
    t.after(() => bob.close());
    const [leader, follower] = [await browser.newPage(), await browser.newPage()];
    await Promise.all([leader.goto(server.url), follower.goto(server.url), bob.enableEncryption()]);

    const id = await leader.evaluate(async (password) => {
      app.client = await app.Client.signUp(location.origin, "alice", password);
      app.chat = await app.client.createDirect("bob");
      app.waiting = app.textsUntil(app.chat, "from Node");
      return app.chat.id;
    }, PASSWORD);
    await reopen(follower, id);
    await post(follower, "plain");
    assert.equal(await follower.evaluate(() => app.client.encryptionStatus()), "off");
    assert.deepEqual(await Promise.all([leader, follower].map(hasFetchedEncryption)), [false, false]);

    // This call must not be repeated, so it shows that the change of the wasm interrupts nothing.
    await follower.evaluate(() => app.client.resetEncryption().then(() => app.chat.encrypt()));
    assert.equal(await hasFetchedEncryption(leader), true);
    await post(follower, "from the follower");
    const his = await bob.conversation(id);
    await (await his.send("from Node")).posted();
    const texts = ["plain", "from the follower", "from Node"];
    assert.deepEqual(await leader.evaluate(() => app.waiting), texts);

    await leader.close();
    await post(follower, "after the takeover");
    await follower.reload();
    await reopen(follower, id);
    await post(follower, "after the reload");
    assert.deepEqual(await textsUntil(his, "after the reload"), [...texts, "after the takeover", "after the reload"]);
  });
}
