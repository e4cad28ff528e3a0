// The web chat behind an nginx that ends TLS, with its default limits.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Client } from "rove-client";
import { isInstalled } from "../../../client-lib/web/test/support/browsers.ts";
import { BROWSERS, PASSWORD, reservePort, startCluster, until } from "../../../client-lib/web/test/support/index.ts";
import { choose, openDesk } from "./desk.ts";
import { fromManual, startNginx } from "./nginx.ts";
import { TestProvider } from "./provider.ts";
import { fileOf } from "./samples.ts";
import { steps } from "./steps.ts";
import { Tab, env as page } from "./tab.ts";

/** Returns another site, which has Rove under two sub-paths. nginx removes only one prefix. */
const withSubPaths = (port: number) => `server {
  listen 127.0.0.1:${port};
  location /kept/ { proxy_pass https://rove; }
  location /removed/ { proxy_pass https://rove/; }
  location /assets/ { if ($host != localhost) { return 404; } proxy_pass https://rove; }
  location / { return 404; }
}`;

function metrics(place: string, dir: string): Promise<string> {
  const headers = { authorization: `Bearer ${readFileSync(`${dir}/metrics-token`, "utf8").trim()}` };
  const options = { rejectUnauthorized: false, agent: false, headers };
  return new Promise((resolve, reject) => {
    get(`https://${place}/metrics`, options, (response) => resolve(text(response))).on("error", reject);
  });
}

for (const name of isInstalled("nginx") ? BROWSERS.slice(0, 1) : []) {
  test(`${name}: the chat works through nginx`, async (t) => {
    const [step, provider] = [steps(t), new TestProvider()];
    const [port, otherPort, tables] = await Promise.all([reservePort(), reservePort(), provider.listen(t)]);
    const front = `127.0.0.1:${port}`;
    provider.open(`https://${front}`);
    const env = {
      ...page,
      ROVE_ADVERTISE: front,
      ROVE_FORWARDING_PROXIES: "127.0.0.1",
      ROVE_OIDC_WEB_CLIENT_ID: "none",
    };
    const starting = startCluster(t, { nodes: 1, tables, env });
    const [server, desk] = await Promise.all([starting.then(([node]) => node!), openDesk(t, name)]);
    const log = await startNginx(t, server.dir, fromManual(server, front) + withSubPaths(otherPort), port);
    const bob = await Client.signUp(`https://${front}?pin=${server.pin}`, "bob", PASSWORD);
    t.after(() => bob.close());
    const group = await bob.createGroup("Crew", []);
    const alice = await Tab.open(desk.browser, await group.createLink());

    await step("a join link leads through sign-on into a chat", async () => {
      await alice.click("Continue with Acme");
      await alice.fill({ Person: "alice" });
      await alice.click("Allow", "Create a new account", "Create account");
      await alice.sees("Crew", "h3");
      await alice.submit("Join");
      assert.equal(new URL(alice.page.url()).host, front);
      await alice.send("Ahoy");
      await alice.shows(["Ahoy"]);
      await group.send("Welcome");
      await alice.shows(["Ahoy", "Welcome"]);
    });

    await step("30 MB arrive, and a file comes back", async () => {
      const content = randomBytes(30_000_000);
      await choose(alice, [fileOf("survey.bin", content)], "Attach", "File");
      await alice.sees("survey.bin", ".tray li");
      await alice.click("Send");
      const file = await until("the file", async () => (await group.items()).flatMap((item) => item.files)[0]);
      assert.ok(content.equals(Buffer.from(await (await bob.download(file)).arrayBuffer())));
      assert.ok(log().match(/"PATCH \/v1\/uploads\/[^"]*" 20/g)!.length >= 28, log());

      const reply = content.subarray(0, 3_000_000);
      await group.sendFiles([{ data: new Blob([reply]), name: "reply.bin" }]);
      await alice.click("Save reply.bin");
      await desk.saved(reply);
    });

    await step("WebTransport passes beside nginx", async () => {
      const node = server.place;
      await server.kill();
      Object.assign(env, { ROVE_LISTEN_QUIC: front });
      await server.start();
      await until("a session over WebTransport", async () => {
        // A profile remembers a race that the WebSocket has won, so each attempt has a new one.
        const tab = await Tab.open(await desk.browser.createBrowserContext(), `https://${front}`);
        await tab.logIn("bob");
        await tab.connected();
        assert.deepEqual([...alice.problems, ...tab.problems], []);
        return /carrier="webtransport"\} [1-9]/.test(await metrics(node, server.dir));
      });
    });

    await step("the page refuses a sub-path, also if its scripts load", async () => {
      for (const [host, path] of [
        ["127.0.0.1", "kept"],
        ["127.0.0.1", "removed"],
        ["localhost", "removed"],
      ]) {
        await alice.page.bringToFront();
        // In Firefox, `goto` misses the end of these loads.
        const url = `http://${host}:${otherPort}/${path}/`;
        await alice.page.evaluate((to) => void setTimeout(() => location.assign(to)), url);
        await alice.until(url, async () => (await alice.page.evaluate(() => location.href)) === url);
        await alice.sees("cannot run under a sub-path", "p");
        if (process.env.SCREENSHOTS) await alice.screenshot(`sub-path-${host}-${path}`);
      }
    });
  });
}
