import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "puppeteer-core";
import { Backend } from "../support/backend.ts";
import { BROWSERS, TIMEOUT_MS, launch, startServer } from "../support/index.ts";
import { env } from "./site.ts";

/** Logs in twice at once, as React's strict mode does, and closes the first client. */
const enter = (page: Page, userId: string, token: string) =>
  page.evaluate(
    async (userId, token) => {
      let fetched = 0;
      const logIn = () => app.Client.logInAsUser(location.origin, userId, () => (fetched++, token));
      const [first, second] = await Promise.all([logIn(), logIn()]);
      await first.close();
      app.client = second;
      app.chat = await second.conversationByKey("order-1");
      const devices = await second.devices();
      return { fetched, userId: second.userId, devices: devices.map(({ id }) => id) };
    },
    userId,
    token,
  );

for (const name of BROWSERS) {
  test(`${name}: tabs share a user's login, beside another user`, { timeout: 2 * TIMEOUT_MS }, async (t) => {
    const [browser, server] = await Promise.all([launch(t, name), startServer(t, { env })]);
    const backend = await Backend.create(server);
    const open = async () => {
      const page = await browser.newPage();
      await page.goto(server.url);
      return page;
    };
    const [one, two] = [await open(), await open()];
    const token = await backend.token("ria");
    const [first, second] = await Promise.all([enter(one, "ria", token), enter(two, "ria", token)]);
    assert.deepEqual([first.fetched + second.fetched, second.devices.length], [1, 1]);

    await two.reload();
    assert.equal((await enter(two, "agent", await backend.token("agent"))).userId, "agent");
    await one.evaluate(async () => (await app.chat.send("hello")).posted());
    assert.deepEqual(await two.evaluate(() => app.textsUntil(app.chat, "hello")), ["hello"]);

    await one.reload();
    assert.deepEqual(await enter(one, "ria", "unused"), { ...first, fetched: 0 });
    await one.evaluate(() => app.client.logOut());
    assert.equal((await enter(one, "ria", await backend.token("ria"))).fetched, 1);
  });
}
