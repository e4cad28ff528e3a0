import assert from "node:assert/strict";
import { type TestContext, after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, Page } from "puppeteer-core";
import type { Options } from "rove-client";
import * as support from "../support/index.ts";
import { env } from "./site.ts";

const { BROWSERS, PASSWORD, TIMEOUT_MS, Terminal, launch, startCluster, startServer } = support;

let accounts = 0;

/** Signs up in a page and in the terminal, and opens the conversation of both in the page. */
async function meet(page: Page, server: support.Server, options: Options) {
  const [handle, other] = [`web${++accounts}`, `terminal${accounts}`];
  const terminal = await Terminal.signUp(server, other);
  await page.evaluate(
    async (handle, password, other, options) => {
      app.client = await app.Client.signUp(location.origin, handle, password, options);
      app.chat = await app.client.createDirect(other);
    },
    handle,
    PASSWORD,
    other,
    options,
  );
  return { handle, terminal };
}

/** Opens the store and its only conversation in a page. */
const reopen = (page: Page, store: string) =>
  page.evaluate(async (store) => {
    app.client = await app.Client.open({ store });
    const [summary] = await app.first(app.client.conversations(), (list) => list.length > 0);
    app.chat = await app.client.conversation(summary!.id);
  }, store);

const post = (page: Page, text: string) => page.evaluate(async (text) => (await app.chat.send(text)).posted(), text);
const textsUntil = (page: Page, last: string) => page.evaluate((last) => app.textsUntil(app.chat, last), last);
const carrierOf = (page: Page) =>
  page.evaluate(async () => (await app.first(app.client.states(), (state) => state.carrier)).carrier);

for (const name of BROWSERS) {
  describe(name, () => {
    const cleanUps: (() => unknown)[] = [];
    let browser: Browser;
    let server: support.Server;
    before(async () => {
      const scope = { after: (cleanUp: () => unknown) => cleanUps.push(cleanUp) };
      const options = { env: { ...env, ROVE_POLICY_SIGNALS: "true" } };
      [browser, server] = await Promise.all([launch(scope, name), startServer(scope, options)]);
    });
    after(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())));

    const passed = new Set<TestContext>();
    const it = (title: string, body: (t: TestContext) => Promise<void>) =>
      test(title, { timeout: 2 * TIMEOUT_MS }, (t) => body(t).then(() => void passed.add(t)));

    /** Opens a tab. If the test fails, prints the tab's console and the trace of its client. */
    async function newTab(t: TestContext, url = server.url): Promise<Page> {
      const page = await browser.newPage();
      const lines: string[] = [];
      page.on("console", (message) => lines.push(message.text()));
      t.after(async () => {
        if (!passed.has(t)) {
          const trace = page.evaluate(() => app.client.trace()).catch(() => []);
          const entries = await Promise.race([trace, sleep(5_000, [])]);
          console.error([...lines, ...entries.map(({ timeMs, text }) => `${timeMs} ${text}`)].join("\n"));
        }
        if (!page.isClosed()) await page.close();
      });
      await page.goto(url);
      return page;
    }

    it("the longest signal fits a datagram of WebTransport", async (t) => {
      const page = await newTab(t);
      const data = await page.evaluate(async (password) => {
        const signUp = (store: string) =>
          app.Client.signUp(location.origin, store, password, { store, carriers: ["webtransport"] });
        const [rider, driver] = [await signUp("rider"), await signUp("driver")];
        const chat = await driver.createGroup("Ride", [rider.account]);
        const signals = (await rider.conversation(chat.id)).signals();
        // A datagram may be lost.
        const timer = setInterval(() => void chat.signal("t".repeat(64), "x".repeat(998)), 100);
        return (await app.first(signals).finally(() => clearInterval(timer))).data;
      }, PASSWORD);
      assert.equal(data, "x".repeat(998));
    });

    it("IndexedDB keeps the contract", async (t) => {
      await (
        await newTab(t)
      ).evaluate(async () => {
        const open = () => app.IndexedStore.open("contract");
        await app.checkStore(await open(), (store) => store.close().then(open));
      });
    });

    it("the store also works without `getAllRecords`", async (t) => {
      await (
        await newTab(t)
      ).evaluate(async () => {
        Reflect.deleteProperty(IDBObjectStore.prototype, "getAllRecords");
        const open = () => app.IndexedStore.open("cursors");
        await app.checkStore(await open(), (store) => store.close().then(open));
      });
    });

    it("a write with an invalid change stores nothing", async (t) => {
      const found = await (
        await newTab(t)
      ).evaluate(async () => {
        const store = await app.IndexedStore.open("whole");
        const backwards = { type: "delete", from: Uint8Array.of(9), to: Uint8Array.of(5) } as const;
        const error = await store.write([app.put([1], [1]), backwards], true).catch(({ name }) => name);
        return [error, (await store.scan(app.EVERYTHING)).length];
      });
      assert.deepEqual(found, ["DataError", 0]);
    });

    it("secrets are sealed, and only the newest owner writes", async (t) => {
      const found = await (
        await newTab(t)
      ).evaluate(async () => {
        const old = await app.IndexedStore.open("owners");
        await old.write([app.put([1], [42, 42, 42, 42], true)], true);
        const next = await app.IndexedStore.open("owners");
        const refused = await old.write([app.put([2], [2])], true).catch(String);

        const result = <T>(request: IDBRequest<T>) =>
          new Promise<T>((done) => (request.onsuccess = () => done(request.result)));
        const transaction = (await result(indexedDB.open("owners"))).transaction(["rows", "owner"]);
        const [[row], [owner]] = await Promise.all([
          result(transaction.objectStore("rows").getAll()),
          result(transaction.objectStore("owner").getAll()),
        ]);
        const isSealed = row.sealed && !new Uint8Array(row.sealed).join().includes("42,42,42,42");
        return [refused, (await next.scan(app.EVERYTHING)).join(" "), isSealed, owner.key.extractable];
      });
      assert.deepEqual(found, ["Error: another tab has taken over the store", "1,42,42,42,42", true, false]);
    });

    it("a write does not overtake an earlier one with a secret", async (t) => {
      const rows = await (
        await newTab(t)
      ).evaluate(async () => {
        const store = await app.IndexedStore.open("order");
        await Promise.all([store.write([app.put([1], [1], true)], true), store.write([app.put([1], [2])], true)]);
        return (await store.scan(app.EVERYTHING)).join(" ");
      });
      assert.equal(rows, "1,2");
    });

    it("a cut connection to IndexedDB is opened again, but not by an earlier owner", async (t) => {
      const found = await (
        await newTab(t)
      ).evaluate(async () => {
        const store = await app.IndexedStore.open("cut");
        const cut = () => (store as unknown as { database: IDBDatabase }).database.close();
        cut();
        await Promise.all([1, 2, 3].map((value) => store.write([app.put([1], [value], true)], true)));
        cut();
        const rows = (await store.scan(app.EVERYTHING)).join(" ");
        await app.IndexedStore.open("cut");
        cut();
        return [rows, await store.write([app.put([2], [2])], true).catch(String)];
      });
      assert.deepEqual(found, ["1,3", "Error: another tab has taken over the store"]);
    });

    it("the chat goes on after its connection to IndexedDB is cut", async (t) => {
      const page = await newTab(t);
      await page.evaluate(() => void app.useWorker("/assets/cut-worker.js"));
      const { handle, terminal } = await meet(page, server, { store: "cut-chat" });
      await post(page, "before");
      // The first cut needs a new connection, and the second one a new engine.
      for (const how of ["once", "for good"] as const) {
        await page.evaluate((how) => app.cutStore(how), how);
        await post(page, how);
      }
      await terminal.send(handle, "after");
      const texts = ["before", "once", "for good", "after"];
      assert.deepEqual(await textsUntil(page, "after"), texts);
      assert.deepEqual(await terminal.texts(handle), texts);
      await page.reload();
      await reopen(page, "cut-chat");
      assert.deepEqual(await textsUntil(page, "after"), texts);
    });

    it("the chat goes on if IndexedDB stays away for a while", async (t) => {
      const page = await newTab(t);
      await page.evaluate(() => void app.useWorker("/assets/cut-worker.js"));
      const { handle, terminal } = await meet(page, server, { store: "away-chat" });
      await page.evaluate(() => app.cutStore("for good", 2));
      await post(page, "meanwhile");
      assert.deepEqual(await terminal.texts(handle), ["meanwhile"]);
    });

    for (const carrier of ["webtransport", "websocket"] as const) {
      it(`${carrier} carries streams, datagrams and the close code`, async (t) => {
        const page = await newTab(t);
        const { handle, terminal } = await meet(page, server, { store: carrier, carriers: [carrier] });
        assert.equal(await carrierOf(page), carrier);
        const long = Array.from({ length: 20 }, (_, index) => `${index}`.padEnd(16_000, "x"));
        await page.evaluate(
          (long) => Promise.all(long.map(async (text) => (await app.chat.send(text)).posted())),
          long,
        );
        await terminal.send(handle, "from the terminal");
        assert.deepEqual(await textsUntil(page, "from the terminal"), [...long, "from the terminal"]);
        assert.deepEqual(await terminal.texts(handle), [...long, "from the terminal"]);

        const closed = await page.evaluate(
          async (password, carrier) => {
            const as = (store: string) => ({ store: `${carrier}-${store}`, carriers: [carrier] });
            // Typing travels only in datagrams.
            const other = await app.Client.signUp(location.origin, carrier, password, as("other"));
            const theirs = await other.createDirect(app.client.handle);
            await (await theirs.send("hello")).posted();
            const mine = await app.client.createDirect(carrier);
            const typing = setInterval(() => theirs.setTyping(true), 100);
            await app.first(mine.people(), ([person]) => person?.isTyping);
            clearInterval(typing);

            const second = await app.Client.logIn(location.origin, app.client.handle, password, as("second"));
            await second.revokeDevice((await second.devices()).find((device) => !device.isThis)!.id);
            const { code } = await app.first(app.client.states(), ({ status }) => status !== "connected");
            return code;
          },
          PASSWORD,
          carrier,
        );
        assert.equal(closed, "revoked");
      });

      it(`${carrier} delivers the last events to a removed member`, async (t) => {
        const page = await newTab(t);
        const options = { store: `removed-${carrier}`, carriers: [carrier] };
        const { handle, terminal } = await meet(page, server, options);
        await terminal.run("new-group", "Lunch", handle);
        const [group] = await page.evaluate(() => app.first(app.client.conversations("groups"), (list) => list[0]));
        await page.evaluate(() => app.client.close());
        await terminal.send("#Lunch", "goodbye");
        await terminal.run("members", "#Lunch", "remove", handle);

        // The server now sends the events and ends the stream in one flight.
        await page.evaluate(
          async (options, id) => {
            app.chat = await (await app.Client.open(options)).conversation(id);
          },
          options,
          group!.id,
        );
        assert.deepEqual(await textsUntil(page, "goodbye"), ["goodbye"]);
      });

      it(`${carrier} moves to another node when its node is killed`, async (t) => {
        const nodes = await startCluster(t, { env });
        const page = await newTab(t, nodes[0]!.url);
        const { handle } = await meet(page, nodes[0]!, { carriers: [carrier] });
        await post(page, "before");
        const killed = nodes[0]!.kill();
        await Promise.all([post(page, "meanwhile"), killed]);
        await post(page, "after");
        assert.equal(await carrierOf(page), carrier);
        const texts = await (await Terminal.logIn(nodes[1]!, `terminal${accounts}`)).texts(handle);
        assert.deepEqual(texts, ["before", "meanwhile", "after"]);
        assert.deepEqual(await textsUntil(page, "after"), texts);
      });
    }

    it("the WebSocket takes over if UDP gets no answer", async (t) => {
      const { url, dropped } = await support.withoutUdp(t, server);
      const page = await newTab(t, url);
      await meet(page, server, {});
      await post(page, "hello");
      assert.equal(await carrierOf(page), "websocket");

      // The client tries WebTransport again when the browser reports a new network.
      const attempts = () =>
        page.evaluate(
          async () => (await app.client.trace()).filter(({ text }) => /connecting.*QUIC/.test(text)).length,
        );
      const before = await attempts();
      await page.evaluate(() => dispatchEvent(new Event("online")));
      await support.until("another attempt", async () => (await attempts()) > before && dropped() > 0);
    });

    it("tabs share a log-in, hand over the lead, and log out together", async (t) => {
      const store = "tabs";
      const [leader, second, third] = [await newTab(t), await newTab(t), await newTab(t)];
      await second.evaluate(
        (store) => void (app.waiting = new Promise<void>((done) => app.onLogIn(done, { store }))),
        store,
      );
      const { handle, terminal } = await meet(leader, server, { store });
      await second.evaluate(() => app.waiting);
      await post(leader, "one");
      for (const page of [second, third]) await reopen(page, store);
      await post(second, "two");

      // The feed stays open, and messages are on their way, while the leader goes.
      await third.evaluate(() => void (app.waiting = app.textsUntil(app.chat, "last")));
      const many = Array.from({ length: 20 }, (_, index) => `message ${index}`);
      const sending = third.evaluate(async (many) => {
        for (const text of many) await (await app.chat.send(text)).posted();
      }, many);
      await textsUntil(second, many[0]!);
      await leader.close();
      await textsUntil(second, many[10]!);
      await second.evaluate(() => app.client.close());
      await sending;
      await terminal.send(handle, "last");
      const all = ["one", "two", ...many, "last"];
      assert.deepEqual(await third.evaluate(() => app.waiting), all);
      assert.deepEqual(await terminal.texts(handle), all);

      await reopen(second, store);
      assert.equal(await second.evaluate(() => app.client.logOut()), true);
      await third.evaluate(() => app.first(app.client.states(), ({ status }) => status === "closed"));
      assert.equal(
        await third.evaluate((store) => app.Client.open({ store }).catch((error) => error.kind), store),
        "loggedOut",
      );
    });

    it("a message that was queued offline is sent by the next tab", async (t) => {
      const own = await startServer(t, { env });
      const [page, later] = [await newTab(t, own.url), await newTab(t, own.url)];
      const { handle, terminal } = await meet(page, own, {});
      await post(page, "online");
      await own.kill();
      await page.evaluate(async () => void (await app.chat.send("offline")));
      await page.close();
      await own.start();
      await reopen(later, "rove");
      assert.deepEqual(await textsUntil(later, "offline"), ["online", "offline"]);
      assert.deepEqual(await terminal.texts(handle), ["online", "offline"]);
    });

    // Only Chromium lets a test freeze a page or stop its scripts.
    if (name !== "chromium") return;

    it("a tab takes over from a leader that is frozen or hangs", async (t) => {
      const store = "frozen";
      const [one, two] = [await newTab(t), await newTab(t)];
      await meet(one, server, { store });
      await post(one, "one");
      await reopen(two, store);
      const leads = (page: Page) =>
        page.evaluate(
          async () =>
            (await navigator.locks.query()).held!.find((lock) => lock.name!.startsWith("rove/lead/"))?.clientId,
        );

      const first = await leads(two);
      const sessions = [await one.createCDPSession(), await two.createCDPSession()] as const;
      await sessions[0].send("Page.setWebLifecycleState", { state: "frozen" });
      await support.until("the second tab leads", async () => ![first, undefined].includes(await leads(two)));
      await post(two, "two");
      await sessions[0].send("Page.setWebLifecycleState", { state: "active" });
      await post(one, "three");

      await sessions[0].send("Emulation.setFocusEmulationEnabled", { enabled: true });
      await one.bringToFront();
      await sessions[1].send("Debugger.enable");
      await sessions[1].send("Debugger.pause");
      await support.until("the first tab leads again", async () => (await leads(one)) === first);
      await post(one, "four");
      await sessions[1].send("Debugger.disable");
      await post(two, "five");
      for (const page of [one, two])
        assert.deepEqual(await textsUntil(page, "five"), ["one", "two", "three", "four", "five"]);
    });
  });
}
