// A portal or a proxy answers in place of the server, at each stage of a visit.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BROWSERS, Terminal, launch, startServer, until } from "../../../client-lib/web/test/support/index.ts";
import { FOREIGN_JSON, type Page, page } from "../../../client-lib/web/test/support/portal.ts";
import { startRelay } from "../../../client-lib/web/test/support/relay.ts";
import { inspect } from "./looks.ts";
import { shownNotifications } from "./notifications.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

/** Runs in the page. Returns the addresses under which a cache has the answer of a portal. */
async function poisoned(): Promise<string[]> {
  const kept = await Promise.all((await caches.keys()).map(async (name) => (await caches.open(name)).matchAll()));
  const starts = await Promise.all(kept.flat().map(async (it) => (await it.blob()).slice(0, 20).text()));
  return kept.flat().flatMap(({ url }, index) => (/Please log in|captive/.test(starts[index]!) ? url : []));
}

/** Runs in the service worker. The server gives the answer `late` after the first notification. */
function push(body: string, late?: object): Promise<unknown> {
  if (late) {
    const { registration } = self as unknown as { registration: ServiceWorkerRegistration };
    const [show, wait] = [registration.showNotification.bind(registration), setTimeout];
    const shown = new Promise<void>((done) => (registration.showNotification = (...all) => show(...all).then(done)));
    Object.assign(self, {
      fetch: () => shown.then(() => Response.json(late)),
      setTimeout: (run: () => void) => wait(run),
    });
  }
  const data = { json: () => ({ content: { conversation: "1", seq: 1, push: "1" }, body }) };
  return new Promise((waitUntil) => dispatchEvent(Object.assign(new Event("push"), { data, waitUntil })));
}

test("chromium: a portal is an outage", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const step = steps(t);
  const [browser, server] = await Promise.all([launch(t, "chromium"), startServer(t, { env })]);
  const [relay, bob] = await Promise.all([
    startRelay(t, server),
    Terminal.signUp(server, "bob"),
    Terminal.signUp(server, "alice"),
  ]);
  let heard = "";
  /** Lets a portal answer the requests that match. UDP is an empty request, and never passes. */
  function capture(requests: RegExp, portal: Page = page(200)): void {
    relay.portal = portal;
    relay.isCaptive = (request) => ((heard += request), !request || requests.test(request));
  }
  capture(/^GET \/(assets\/(rove|worker)|language)/, FOREIGN_JSON);
  const alice = await Tab.open(browser, relay.url);
  const look = async (screen: string) => process.env.SCREENSHOTS && inspect(alice, `portal-${screen}`);

  await step("the page waits for its worker and its wasm", async () => {
    await alice.sees("may need a log-in", "[role=alert]");
    await look("start");
    assert.equal(await alice.page.evaluate(() => localStorage.getItem("texts")), null);
    capture(/^GET \/assets\/extras/);
    await alice.sees("Log in to Rove", "h1");
    await until("the portal has sent a late part", () => /extras-\w+\.js/.test(heard));
  });

  await step("a log-in names the status, and follows no redirect", async () => {
    for (const portal of [page(401), page(307, "", "location: /portal"), page(200)]) {
      capture(/^POST|^GET \/assets\/extras/, portal);
      await alice.logIn("alice");
      await alice.sees(`website to find out. (HTTP ${portal.status === 307 ? 302 : portal.status})`, ".error");
    }
    assert.ok(!heard.includes("POST /portal"));
    capture(/^GET \/assets\/extras/);
    await alice.logIn("alice");
    await alice.connected();
  });

  await step("a late part that has failed loads afterwards", async () => {
    capture(/^GET \/assets\/sign-on/);
    await alice.click("Settings");
    await alice.sees("Notify me of new messages");
    assert.equal((await alice.page.$$("link[href*=extras]")).length, 1);
    await until("the service worker has met the portal", () => heard.includes("/assets/sign-on"));
    await alice.until("its end", () =>
      alice.page.evaluate(async () => !(await navigator.serviceWorker.getRegistration())?.installing),
    );
  });

  await step("the banner names what answers, and the message waits", async () => {
    await bob.send("alice", "hello");
    await alice.enter("bob");
    await alice.shows(["hello"]);
    capture(/^/, page(511));
    await alice.send("from the hotel");
    await alice.sees("This network may need a log-in. Open another website to find out. (HTTP 511)", ".banner");
    await look("banner");
    capture(/^$/);
    await alice.page.evaluate(() => dispatchEvent(new Event("online")));
    await alice.shows(["hello", "from the hotel"]);
  });

  await step("the service worker installs afterwards, and keeps no portal", async () => {
    await alice.until("the service worker", () => alice.page.evaluate(() => !!navigator.serviceWorker.controller));
    capture(/^/);
    await alice.page.reload();
    await alice.shows(["hello", "from the hotel"]);
    assert.deepEqual(await alice.page.evaluate(poisoned), []);
  });

  await step("a push keeps its text behind a portal, and gets a late one", async () => {
    await browser.defaultBrowserContext().overridePermissions(relay.url, ["notifications"]);
    await alice.page.evaluate(async () => (await caches.open("push")).put("/reader-token", new Response("token")));
    const worker = (await browser
      .targets()
      .findLast((it) => it.type() === "service_worker")!
      .worker())!;
    // This page has no client, which would close notifications of unknown conversations.
    await alice.page.goto(`${relay.url}/healthz`);
    const shows = (text: string) =>
      alice.until(text, async () => (await alice.page.evaluate(shownNotifications))[0]?.body === text);
    for (const portal of [page(403), FOREIGN_JSON]) {
      capture(/^/, portal);
      await worker.evaluate(push, `pushed ${portal.status}`);
      await shows(`pushed ${portal.status}`);
    }
    await worker.evaluate(push, "", { kind: "Direct", messages: [{ seq: 1, from: "bob", text: "late" }] });
    await shows("late");
  });
  assert.deepEqual(alice.problems, []);
});
