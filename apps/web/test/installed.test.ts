// The page as an installed app: its manifest, its updates, and push notifications.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { WebSocketServer } from "ws";
import {
  BROWSERS,
  Terminal,
  launch,
  startCluster,
  startServer,
  temporaryDirectory,
} from "../../../client-lib/web/test/support/index.ts";
import { isInstalled } from "../../../client-lib/web/test/support/browsers.ts";
import { shownNotifications } from "./notifications.ts";
import { Tab, env } from "./tab.ts";

const isControlled = (tab: Tab) =>
  tab.until("the service worker", () => tab.page.evaluate(() => !!navigator.serviceWorker.controller));

test(
  "chromium: it is installable, opens a notification, and updates on request",
  { skip: !BROWSERS.includes("chromium") },
  async (t) => {
    const dir = temporaryDirectory();
    fs.cpSync(env.ROVE_WEB_DIR, dir, { recursive: true, filter: (path) => !/\.(br|gz)$/.test(path) });
    const server = await startServer(t, { env: { ROVE_WEB_DIR: dir } });
    const browser = await launch(t, "chromium");
    const alice = await Tab.open(browser, server.url);
    await alice.signUp("alice");
    await isControlled(alice);
    const session = await alice.page.createCDPSession();
    assert.deepEqual((await session.send("Page.getInstallabilityErrors")).installabilityErrors, []);

    // No test can click on the desktop, so the event is made in the service worker.
    await (await Terminal.signUp(server, "bob")).send("alice", "knock knock");
    const address = await (await alice.element(".row a", "bob")).evaluate((link) => link.getAttribute("href")!);
    const worker = await (await browser.waitForTarget((target) => target.type() === "service_worker")).worker();
    await worker!.evaluate(
      (tag) => {
        const fields = {
          notification: { tag, close() {} },
          waitUntil: (work: Promise<unknown>) => work.catch(() => {}),
        };
        dispatchEvent(Object.assign(new Event("notificationclick"), fields));
      },
      address.replace("#/c/", ""),
    );
    await alice.shows(["knock knock"]);
    await worker!.client.detach();

    // A new version: another page, and a service worker that names its hash.
    const rewrite = (file: string, from: string, to: string) =>
      fs.writeFileSync(join(dir, file), fs.readFileSync(join(dir, file), "utf8").replace(from, to));
    const hash = () =>
      createHash("sha256")
        .update(fs.readFileSync(join(dir, "index.html")))
        .digest("base64");
    const before = hash();
    rewrite("index.html", "<body>", '<body id="new">');
    rewrite("sw.js", before, hash());
    await server.kill();
    await server.start();
    await alice.page.reload();
    await alice.page.evaluate(async () => void (await (await navigator.serviceWorker.ready).update()));
    await alice.sees("Update Rove", "button");
    assert.equal(await alice.page.$("#new"), null);
    await alice.click("Update Rove");
    await alice.element("#new");
    await alice.shows(["knock knock"]);
    assert.equal(
      (await alice.page.evaluate(() => caches.keys())).filter((name) => name.startsWith("shell-")).length,
      1,
    );
    assert.deepEqual(alice.problems, []);
  },
);

/** Starts a push service like Mozilla's autopush. Returns the settings of both sides. */
async function startPushService(t: TestContext): Promise<{ tables: string; prefs: Record<string, unknown> }> {
  const dir = temporaryDirectory();
  const openssl = (words: string) => execFileSync("openssl", words.split(" "), { cwd: dir, stdio: "ignore" });
  const curve = "-pkeyopt ec_paramgen_curve:P-256";
  openssl(`genpkey -algorithm EC ${curve} -out push.pem`);
  openssl(
    `req -x509 -newkey ec ${curve} -nodes -keyout key.pem -out cert.pem -subj /CN=push ` +
      "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
  );
  const [key, cert] = ["key.pem", "cert.pem"].map((file) => fs.readFileSync(join(dir, file)));

  const browsers = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  let version = 0;
  const inbox = createServer({ key, cert }, async (request, response) => {
    const data = (await buffer(request)).toString("base64url");
    const headers = { encoding: request.headers["content-encoding"] };
    const push = {
      messageType: "notification",
      channelID: request.url!.slice(1),
      version: `${++version}`,
      data,
      headers,
    };
    for (const browser of browsers.clients) browser.send(JSON.stringify(push));
    response.writeHead(201).end();
  }).listen(0, "127.0.0.1");
  await Promise.all([once(browsers, "listening"), once(inbox, "listening")]);
  t.after(() => (browsers.close(), inbox.close(), inbox.closeAllConnections()));

  const { port } = inbox.address() as AddressInfo;
  browsers.on("connection", (browser) => {
    browser.on("message", (text) => {
      const { messageType, channelID } = JSON.parse(String(text));
      const pushEndpoint = `https://127.0.0.1:${port}/${channelID}`;
      const answer = { messageType, channelID, pushEndpoint, status: 200, uaid: "0".repeat(32), use_webpush: true };
      if (["hello", "register", "unregister"].includes(messageType)) browser.send(JSON.stringify(answer));
    });
  });
  return {
    tables: `[push]\nkey_file = '${dir}/push.pem'\nallow = ["127.0.0.0/8"]
[push.web]\ncontact = "mailto:admin@chat.example"\nports = [${port}]\nca_file = '${dir}/cert.pem'`,
    prefs: {
      "dom.push.serverURL": `ws://127.0.0.1:${(browsers.address() as AddressInfo).port}/`,
      "dom.push.connection.enabled": true,
      "dom.push.testing.allowInsecureServerURL": true,
      "permissions.default.desktop-notification": 1,
      "alerts.useSystemBackend": false,
    },
  };
}

test(
  "firefox: a push shows the message while the chat is closed",
  { skip: !BROWSERS.includes("firefox") || !isInstalled("openssl") },
  async (t) => {
    const { tables, prefs } = await startPushService(t);
    const [server] = await startCluster(t, { nodes: 1, tables, env });
    const browser = await launch(t, "firefox", { prefs });
    const bob = await Terminal.signUp(server!, "bob");
    const alice = await Tab.open(browser, server!.url);
    await alice.signUp("alice");
    await isControlled(alice);
    await alice.click("Settings", "Notify me of new messages");
    await alice.until("the registration", () => alice.page.evaluate(() => localStorage.getItem("pushAccount")));

    // This page of the same origin has no client, and can see the notifications.
    const other = await Tab.open(browser, `${server!.url}/healthz`);
    await alice.page.close();
    await bob.send("alice", "are you there?");
    const shown = await other.until("the notification", () =>
      other.page.evaluate(shownNotifications).then(([first]) => first && [first.title, first.body]),
    );
    // The server sends no previews, so the service worker has asked it for the text.
    assert.deepEqual(shown, ["bob", "are you there?"]);

    // An open tab leaves the notification to the push. It would take a lock for one of its own.
    const open = await Tab.open(browser, server!.url);
    await open.sees("are you there?", ".last-message");
    await other.page.bringToFront();
    await bob.send("alice", "hello again");
    await open.sees("hello again", ".last-message");
    const bodies = async () => (await other.page.evaluate(shownNotifications)).map(({ body }) => body);
    await other.until("the second push", async () => String(await bodies()).includes("hello again"));
    const locks = await other.page.evaluate(async () => (await navigator.locks.query()).held!.map(({ name }) => name));
    assert.doesNotMatch(locks.join(), /alert /);
  },
);
