import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, after, before, describe, test } from "node:test";
import type { Browser, Page } from "puppeteer-core";
import { Client } from "rove-client";
import { TABLES } from "../../src/files/vault.ts";
import { pattern, postedItem, sha256Of } from "../support/files.ts";
import * as support from "../support/index.ts";
import { env } from "./site.ts";

const { BROWSERS, PASSWORD, TIMEOUT_MS, launch, startServer, until } = support;

/** More than one piece of the vault, and of a download. */
const LARGE = 1_300_000;

let accounts = 0;

for (const name of BROWSERS) {
  describe(name, () => {
    const cleanUps: (() => unknown)[] = [];
    const downloads = support.temporaryDirectory();
    let browser: Browser;
    let server: support.Server;
    before(async () => {
      const scope = { after: (cleanUp: () => unknown) => cleanUps.push(cleanUp) };
      [browser, server] = await Promise.all([launch(scope, name, { downloads }), startServer(scope, { env })]);
    });
    after(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())));

    const it = (title: string, body: (t: TestContext) => Promise<void>) =>
      test(title, { timeout: 2 * TIMEOUT_MS }, body);

    /** Only one of the server's two origins has the service worker. */
    async function newTab(t: TestContext, hasServiceWorker = true): Promise<Page> {
      const page = await browser.newPage();
      t.after(() => page.isClosed() || page.close());
      await page.goto(hasServiceWorker ? server.url : `http://${server.place}`);
      if (hasServiceWorker) await page.evaluate(() => app.useServiceWorker());
      return page;
    }

    /** Signs up in a page and in Node, and opens their conversation in both. */
    async function meet(t: TestContext, page: Page) {
      const store = `web${++accounts}`;
      const other = await Client.signUp(server.address, `node${accounts}`, PASSWORD);
      t.after(() => other.close());
      const id = await page.evaluate(
        async (store, password, other) => {
          app.client = await app.Client.signUp(location.origin, store, password, { store });
          app.chat = await app.client.createDirect(other);
          await (await app.chat.send("hello")).posted();
          return app.chat.id;
        },
        store,
        PASSWORD,
        other.handle,
      );
      const open = async (store: string, id: string) => {
        app.client = await app.Client.open({ store });
        app.chat = await app.client.conversation(id);
      };
      return {
        other,
        store,
        chat: await other.conversation(id),
        reopen: (page: Page) => page.evaluate(open, store, id),
      };
    }

    const saved = (file: string, hash: string) =>
      until(`the download ${file}`, async () => {
        return (await readFile(join(downloads, file)).then(sha256Of, () => "missing")) === hash;
      });

    it("a photo is turned, scaled and loses its location; a video gets a poster", async (t) => {
      const page = await newTab(t);
      await meet(t, page);
      const found = await page.evaluate(async () => {
        const { client, chat, look } = app;
        const data = await app.photo(2_800, 1_400);
        await chat.sendFiles([data, { data, asFile: true }, await app.film()], { caption: "lake" });
        const [picture, original, video] = (await app.postedItem(chat, "lake")).files;
        const hasLocation = async (file = picture!) =>
          (await (await client.download(file)).text()).includes(app.LOCATION);
        const player = Object.assign(document.createElement("video"), { preload: "auto", muted: true });
        player.src = (await client.fileUrl(video!)).url;
        await app.eventOf(player, "loadeddata");
        await client.setAvatar(data);
        return {
          described: [picture!.kind, picture!.name, picture!.width, picture!.height, picture!.sketch.length > 5],
          shown: [await look((await client.fileUrl(picture!)).url), await look(await client.preview(picture!))],
          locations: [await hasLocation(picture), await hasLocation(original)],
          video: [video!.kind, player.videoWidth, await look(await client.preview(video!))],
          avatar: await look(await client.avatar((await client.profile(client.account)).account.avatar!)),
        };
      });
      assert.deepEqual(found, {
        described: ["picture", "lake.jpg", 1_280, 2_560, true],
        shown: [
          [1_280, 2_560, true],
          [320, 640, true],
        ],
        locations: [false, true],
        video: ["video", 160, [160, 120, true]],
        avatar: [512, 512, true],
      });
    });

    it("a video in which the browser cannot seek gets a poster", async (t) => {
      const page = await newTab(t);
      await meet(t, page);
      const poster = await page.evaluate(async () => {
        // A browser ignores a seek while it knows no seekable range.
        Object.defineProperty(HTMLMediaElement.prototype, "currentTime", { set: () => undefined });
        await app.chat.sendFiles([await app.film()], { caption: "lake" });
        const [video] = (await app.postedItem(app.chat, "lake")).files;
        return app.look(await app.client.preview(video!));
      });
      assert.deepEqual(poster, [160, 120, true]);
    });

    it("animations, long and huge pictures keep their content, and lose their location", async (t) => {
      const page = await newTab(t);
      await meet(t, page);
      const found = await page.evaluate(async () => {
        const samples = await app.unusualPictures();
        await app.chat.sendFiles(
          samples.map(({ file }) => file),
          { caption: "unusual", accept: "location" },
        );
        const { files } = await app.postedItem(app.chat, "unusual");
        const describe = async (file: (typeof files)[number], index: number) => {
          const [got, expected] = [await app.client.download(file), samples[index]!.expected];
          const isEqual = (await app.sha256Of(got)) === (await app.sha256Of(expected));
          const size = file.kind === "picture" ? ` ${file.width}x${file.height}` : "";
          return `${file.name} ${file.kind}${size} ${file.hasPreview} ${isEqual}`;
        };
        return Promise.all(files.map(describe));
      });
      assert.deepEqual(found, [
        "blink.png picture 1x1 true true",
        "wave.webp picture 16x16 true true",
        "page.png picture 20x3000 true true",
        "tower.jpeg picture 40x3000 true true",
        "huge.png file false true",
        "burst.avif file false true",
      ]);
    });

    it("the service worker answers ranges and saves, until the message is deleted", async (t) => {
      const page = await newTab(t);
      const { chat } = await meet(t, page);
      const post = await chat.sendFiles([new File([pattern(LARGE)], "bøat.bin")], { caption: "boat" });
      const url = await page.evaluate(async () => {
        const [file] = (await app.postedItem(app.chat, "boat")).files;
        await app.client.save(file!);
        return (await app.client.fileUrl(file!)).url;
      });
      await saved("bøat.bin", await sha256Of(pattern(LARGE)));

      const get = (range: string) =>
        page.evaluate(
          async (url, range) => {
            const response = await fetch(url, { headers: { range } });
            return [response.status, response.headers.get("content-range"), await app.sha256Of(await response.blob())];
          },
          url,
          range,
        );
      for (const [range, start, end] of [
        ["bytes=65530-65539", 65_530, 65_540],
        ["bytes=1000-", 1_000, LARGE],
        ["bytes=-7", LARGE - 7, LARGE],
      ] as const) {
        const hash = await sha256Of(pattern(end - start, start));
        assert.deepEqual(await get(range), [206, `bytes ${start}-${end - 1}/${LARGE}`, hash]);
      }
      assert.equal((await get(`bytes=${LARGE}-`))[0], 416);

      await chat.delete(post.item);
      await page.evaluate(() => app.itemWhere(app.chat, ({ kind }) => kind === "deleted"));
      await assert.rejects(get("bytes=70000-70009"));
    });

    for (const hasServiceWorker of [true, false]) {
      it(`hostile files are only saved, ${hasServiceWorker ? "with" : "without"} a service worker`, async (t) => {
        const page = await newTab(t, hasServiceWorker);
        const { other } = await meet(t, page);
        const found = await page.evaluate(async (prefix) => {
          const files = app.hostileFiles().map((data) => ({ data, name: prefix + data.name }));
          await app.chat.sendFiles(files, { caption: "hostile", accept: "location" });
          const item = await app.postedItem(app.chat, "hostile");
          await app.client.save(item.files[0]!);
          const urls = await Promise.all(item.files.map((file) => app.client.fileUrl(file)));
          const { url } = urls[0]!;
          return {
            kinds: [...new Set([...item.files.map(({ kind }) => kind), ...urls.map(({ type }) => type)])],
            headers: url.startsWith("blob:") ? undefined : Object.fromEntries((await fetch(url)).headers),
            hash: await app.sha256Of(files[0]!.data),
          };
        }, other.handle);
        assert.deepEqual(found.kinds, ["file", "application/octet-stream"]);
        await saved(`${other.handle}drawing.svg`, found.hash);
        assert.equal(await page.evaluate(() => localStorage.length), 0);
        assert.equal(Boolean(found.headers), hasServiceWorker);
        if (!found.headers) return;
        assert.match(found.headers["content-security-policy"]!, /^sandbox /);
        assert.match(found.headers["content-disposition"]!, /^attachment;/);
        assert.equal(found.headers["content-type"], "application/octet-stream");
      });
    }

    it("a file survives the end of the leading tab, and a reload", async (t) => {
      const [leader, page] = [await newTab(t), await newTab(t)];
      const { other, chat, store, reopen } = await meet(t, leader);
      await reopen(page);
      await leader.evaluate(async () => {
        await app.chat.sendFiles([await app.photo(40, 20)], { caption: "early" });
        await app.postedItem(app.chat, "early");
      });
      const preview = () =>
        page.evaluate(async () =>
          app.look(await app.client.preview((await app.postedItem(app.chat, "early")).files[0]!)),
        );
      const rowsIn = (table: number) => page.evaluate((store, table) => app.countRows(store, table), store, table);
      // Only a download fills the cache, and the sender has its own copy for a moment.
      await until("a preview in the cache", async () => (await preview()) && rowsIn(TABLES.cached));
      await server.kill();

      // The leader encrypts the first piece, and goes before it gets the second.
      await page.evaluate((size) => {
        const post = BroadcastChannel.prototype.postMessage;
        return new Promise<void>((dropped) => {
          BroadcastChannel.prototype.postMessage = function (message) {
            if (message.name !== "seal" || message.args.start === 0) return post.call(this, message);
            BroadcastChannel.prototype.postMessage = post;
            dropped();
          };
          app.waiting = app.chat.sendFiles([new Blob([app.pattern(size)])], { caption: "later" });
        });
      }, LARGE);
      await leader.close();
      await page.evaluate(async () => void (await app.waiting));
      assert.deepEqual(await preview(), [20, 40, true]);

      await page.goto("about:blank");
      await server.start();
      await page.goto(server.url);
      await reopen(page);
      other.networkChanged();
      const [file] = (await postedItem(chat, "later")).files;
      assert.equal(await sha256Of(await other.download(file!)), await sha256Of(pattern(LARGE)));
      await until("no ciphertext is left", async () => (await rowsIn(TABLES.pieces)) === 0);
    });
  });
}
