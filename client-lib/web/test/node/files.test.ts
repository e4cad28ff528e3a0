// Sends and reads files through a real server.

import assert from "node:assert/strict";
import { once } from "node:events";
import * as fs from "node:fs";
import * as http from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, before, describe, test } from "node:test";
import { Client } from "rove-client";
import { first } from "../support/feeds.ts";
import * as files from "../support/files.ts";
import * as support from "../support/index.ts";

const { bytesOf, hostileFiles, itemWhere, jpegHeader, kindOf, pattern, postedItem, sha256Of } = files;
const { PASSWORD, TIMEOUT_MS, Terminal, temporaryDirectory, until } = support;

/** More than one piece of the vault, and of a download. */
const LARGE = 1_300_000;

describe("files", () => {
  const cleanUps: (() => unknown)[] = [];
  let server: support.Server;
  let accounts = 0;
  before(async () => void (server = await support.startServer({ after: (cleanUp) => cleanUps.push(cleanUp) })));
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  const it = (name: string, body: () => Promise<void>) => test(name, { timeout: 2 * TIMEOUT_MS }, body);
  const kept = (client: Client) => (cleanUps.push(() => client.close()), client);
  const signUp = (store?: string) => Client.signUp(server.address, `user${++accounts}`, PASSWORD, { store }).then(kept);

  async function pair(store?: string) {
    const [alice, bob] = await Promise.all([signUp(store), signUp()]);
    const mine = await alice.createDirect(bob.handle);
    await (await mine.send("hello")).posted();
    return { alice, bob, mine, theirs: await bob.conversation(mine.id) };
  }

  it("files arrive, are read in ranges, and are gone with their message", async () => {
    const { alice, bob, mine, theirs } = await pair();
    const voice = { data: new Blob(["OggS\0"]), voice: { durationMs: 1_500.4, waveform: pattern(256) } };
    const steps: number[] = [];
    const post = await mine.sendFiles([new File([pattern(LARGE)], "boat.bin"), new File([], "empty"), voice], {
      caption: "three",
      onProgress: (done, total) => steps.push(done / total),
    });
    assert.ok(steps[0]! < 1 && steps.at(-1) === 1);

    const item = await postedItem(theirs, "three");
    const [boat, empty, sound] = item.files;
    assert.deepEqual([item.summary, boat!.name, boat!.size], ["3 files: three", "boat.bin", LARGE]);
    assert.deepEqual([sound!.kind, sound!.durationMs, sound!.sketch.length], ["voice", 1_500, 128]);
    assert.equal(await sha256Of(await bob.download(boat!)), await sha256Of(pattern(LARGE)));
    assert.deepEqual(await bytesOf(bob.stream(boat!, { start: 65_530, end: 65_540 })), pattern(10, 65_530));
    assert.deepEqual(await bytesOf(bob.stream(boat!, { start: LARGE - 3, end: LARGE + 9 })), pattern(3, LARGE - 3));
    assert.deepEqual([(await bob.download(empty!)).size, (await bob.download(sound!)).type], [0, "audio/ogg"]);
    assert.equal(await kindOf(bob.preview(boat!)), "notFound");
    assert.equal(await kindOf(bob.download(boat!, { signal: AbortSignal.abort() })), "AbortError");

    await mine.edit(post.item, "");
    await postedItem(theirs, "");
    assert.equal((await bob.search("boat"))[0]?.item.id, item.id);
    const notes = await bob.notes();
    await (await notes.forward(item)).posted();

    const [own] = (await postedItem(mine, "")).files;
    await mine.delete(post.item);
    for (const chat of [mine, theirs]) await itemWhere(chat, ({ kind }) => kind === "deleted");
    assert.deepEqual([await kindOf(alice.download(own!)), await kindOf(bob.download(boat!))], ["notFound", "notFound"]);
    const copy = await postedItem(notes, "");
    assert.deepEqual(await bytesOf(bob.stream(copy.files[0]!, { end: 100 })), pattern(100));
  });

  it("the terminal reads what the package sends, and the other way round", async () => {
    const [alice, terminal] = await Promise.all([signUp(), Terminal.signUp(server, "terminal")]);
    const chat = await alice.createDirect("terminal");
    const [folder, hash] = [temporaryDirectory(), await sha256Of(pattern(LARGE))];
    const position = await (await chat.sendFiles([new File([pattern(LARGE)], "boat.bin")])).posted();
    await terminal.run("download", alice.handle, `${position}`, "--to", folder);
    assert.equal(await sha256Of(fs.readFileSync(join(folder, "boat.bin"))), hash);

    await terminal.run("send", alice.handle, "back", "--file", join(folder, "boat.bin"));
    assert.equal(await sha256Of(await alice.download((await postedItem(chat, "back")).files[0]!)), hash);
  });

  it("a video loses its location, or its sender is told first", async () => {
    const { alice, bob, mine, theirs } = await pair();
    const video = (tag: string) =>
      new File(["\0\x08\0\x08mdat", pattern(1 << 19), "\0\0\0\x15moov\0\0\0\x0d", tag], "a.mov");
    const [data, clean, photo] = [video("lociParis"), video("free\0\0\0\0\0"), new Blob([jpegHeader(9, 9), "\0\x02"])];
    const located = new Blob([photo.slice(0, 2), Uint8Array.of(0xff, 0xe1, 0, 7), "Paris", photo.slice(2)]);
    await mine.sendFiles([data, { data, described: { kind: "video" } }, { data, asFile: true }, located], {
      caption: "trip",
    });
    const received = (await postedItem(theirs, "trip")).files.map((file) => bob.download(file).then(sha256Of));
    assert.deepEqual(await Promise.all(received), await Promise.all([clean, clean, data, photo].map(sha256Of)));
    assert.equal((await alice.prepare(data)).locationWarning, undefined);
    assert.match((await alice.prepare(video("lociPar"))).locationWarning!, /^a.mov may keep its location/);
    for (const file of [video("lociPar"), await alice.prepare(new File(["RIFF\0\0\0\0AVI "], "a.avi"))]) {
      await assert.rejects(mine.sendFiles([file]), { kind: "needsConsent", risk: "location" });
      await (await mine.sendFiles([file], { accept: "location" })).posted();
    }
  });

  it("a file above the limit is refused before it is encrypted", async () => {
    const film = new File(Array(2_049).fill(new Blob([pattern(1 << 20)])), "film.bin");
    const sending = (await (await signUp()).notes()).sendFiles([film], { onProgress: () => assert.fail("encrypted") });
    await assert.rejects(sending, { code: "bodyTooLarge", message: /film.bin .* 2048 MiB/ });
  });

  it("hostile files have a harmless type and name", async () => {
    const { bob, mine, theirs } = await pair();
    await mine.sendFiles(hostileFiles(), { caption: "hostile", accept: "location" });
    for (const file of (await postedItem(theirs, "hostile")).files) {
      assert.deepEqual([file.kind, (await bob.download(file)).type], ["file", "application/octet-stream"], file.name);
      assert.match(file.name, /^\w[\w. ]*$/);
    }
  });

  it("avatars and pictures of groups are small JPEGs", async () => {
    const { alice, bob } = await pair();
    const jpeg = new Blob([jpegHeader(64, 64), Uint8Array.of(0, 8, 1, 1, 0, 0, 63, 0, 0xff, 0xd9)]);
    assert.equal(await kindOf(alice.setAvatar(hostileFiles()[0])), "damaged");
    await alice.setAvatar(jpeg);
    const avatar = await until("the avatar", async () => (await bob.profile(alice.account)).account.avatar);
    assert.deepEqual(await bytesOf(await bob.avatar(avatar)), await bytesOf(jpeg));

    const group = await alice.createGroup("Boats", [bob.account]);
    const pictureAfter = async (picture: Blob | undefined, earlier?: string) => {
      await group.setPicture(picture);
      return (await first(bob.conversations("groups"), ([one]) => one && one.avatar !== earlier))[0]!.avatar;
    };
    const picture = (await pictureAfter(jpeg))!;
    assert.deepEqual(await bytesOf(await bob.avatar(picture)), await bytesOf(jpeg));
    assert.deepEqual(await bytesOf((await group.picture())!), await bytesOf(jpeg));
    assert.equal(await kindOf(group.setPicture(jpegHeader(2_000, 2_000))), "damaged");
    assert.equal(await pictureAfter(undefined, picture), undefined);
    assert.equal(await kindOf(bob.avatar(picture)), "notFound");
  });

  it("an upload continues after a restart, where the server has confirmed it", async () => {
    // Each request of Node has its own connection. The proxy holds back all pieces but the first.
    let [isHolding, resumed] = [true, 0];
    const [host, port] = server.place.split(":");
    const proxy = createServer((socket) => {
      socket
        .on("error", () => {})
        .once("data", (head) => {
          const method = /^(PUT|PATCH) \/v1\/uploads\//.exec(`${head}`)?.[1];
          if (method === "PATCH" && isHolding) return;
          if (method && !isHolding) resumed += Number(/content-length: (\d+)/i.exec(`${head}`)![1]);
          socket.unshift(head);
          pipeline(socket, connect(Number(port), host), socket, () => {});
        });
    });
    await once(proxy.listen(0, host), "listening");
    cleanUps.push(() => proxy.close());

    const [store, url] = [temporaryDirectory(), `http://${host}:${(proxy.address() as AddressInfo).port}`];
    const alice = kept(await Client.signUp(url, "resuming", PASSWORD, { store }));
    const notes = await alice.notes();
    await notes.sendFiles([new Blob([pattern(LARGE)])], { caption: "resumed" });
    // After a change of its session, the client may go round the proxy and finish.
    const { upload } = await itemWhere(notes, (item) => item.upload?.sent || (item.position && item.files[0]));
    await (await notes.send("a text overtakes it")).posted();
    await alice.close();

    isHolding = false;
    const again = kept(await Client.open({ store }));
    const [file] = (await postedItem(await again.notes(), "resumed")).files;
    assert.equal(await sha256Of(await again.download(file!)), await sha256Of(pattern(LARGE)));
    assert.ok(resumed <= (upload ? upload.total - upload.sent : 0), `${resumed} bytes were sent`);
  });

  it("transfers outlast pages, resets and a proxy that drops Range", async () => {
    const [host, port] = server.place.split(":");
    let [pages, wholeFiles]: [number[], number] = [[], 0];
    const proxy = http.createServer((request, response) => {
      const { method, url: path } = request;
      const { range, ...headers } = request.headers;
      const page = /^\/v1\/(uploads|files|avatars)\//.test(path!) && pages.shift();
      if (page) return void response.writeHead(page).end("<html>Welcome");
      if (Number(headers["content-length"]) > 100_000) return void request.socket.resetAndDestroy();
      if (range) wholeFiles += 1;
      const passed = http.request({ host, port, method, path, headers, agent: false }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      );
      request.pipe(passed).on("error", () => response.destroy());
    });
    proxy.on("upgrade", ({ url, headers }, socket) => {
      const back = connect(Number(port), host);
      const fields = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
      back.write(`GET ${url} HTTP/1.1\r\n${fields.join("")}\r\n`);
      pipeline(socket, back, socket, () => {});
    });
    await once(proxy.listen(0, host), "listening");
    cleanUps.push(() => proxy.close());
    const url = `http://${host}:${(proxy.address() as AddressInfo).port}`;
    const [alice, bob] = [kept(await Client.signUp(url, "guest", PASSWORD)), await signUp()];
    const chat = await bob.createDirect("guest");
    await (await chat.sendFiles([new Blob([pattern(LARGE)])], { caption: "down" })).posted();
    const mine = await alice.conversation(chat.id);
    const [file] = (await postedItem(mine, "down")).files;
    pages = [200, 401];
    assert.equal(await sha256Of(await alice.download(file!)), await sha256Of(pattern(LARGE)));
    assert.equal(wholeFiles, 1);

    const jpeg = new Blob([jpegHeader(64, 64), Uint8Array.of(0, 8, 1, 1, 0, 0, 63, 0, 0xff, 0xd9)]);
    await bob.setAvatar(jpeg);
    const avatar = await until("the avatar", async () => (await alice.profile(bob.account)).account.avatar);
    pages = [200];
    assert.deepEqual([await bytesOf(await alice.avatar(avatar)), pages], [await bytesOf(jpeg), []]);

    pages = Array<number>(100).fill(403);
    const post = await mine.sendFiles([new Blob([pattern(LARGE)])]);
    await until("the outage", async () => (await alice.uploadOutage())?.status === 403);
    pages = [];
    await post.posted();
    assert.equal(await alice.uploadOutage(), undefined);
  });

  it("queued files survive a restart, and leave the disk when they are not needed", async () => {
    const store = temporaryDirectory();
    const outgoing = join(store, "outgoing");
    const onDisk = () => fs.readdirSync(outgoing);
    const { alice, bob, mine, theirs } = await pair(store);
    await server.kill();

    await mine.sendFiles([new Blob(["lost"])], { caption: "lost" });
    fs.rmSync(join(outgoing, onDisk()[0]!));
    await mine.cancel((await mine.sendFiles([new Blob(["cancelled"])])).item);
    const stop = new AbortController();
    const stopped = mine.sendFiles([new Blob([pattern(LARGE)])], {
      signal: stop.signal,
      onProgress: () => stop.abort(),
    });
    assert.equal(await kindOf(stopped), "AbortError");
    assert.equal(await kindOf(mine.sendFiles(Array(17).fill(new Blob(["many"])))), "invalidInput");
    await until("no file is left", () => onDisk().length === 0);

    await mine.sendFiles([new Blob([pattern(LARGE)])], { caption: "later" });
    const queued = await itemWhere(mine, ({ text }) => text === "later");
    assert.deepEqual([queued.delivery, queued.upload?.sent], ["queued", 0]);
    assert.deepEqual(await bytesOf(alice.stream(queued.files[0]!, { start: 9, end: 19 })), pattern(10, 9));
    await alice.close();
    const leftByCrash = ["ab".repeat(32), "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f.part"];
    for (const name of leftByCrash) fs.writeFileSync(join(outgoing, name), "");

    await server.start();
    const chat = await kept(await Client.open({ store })).conversation(mine.id);
    bob.networkChanged();
    const [file] = (await postedItem(theirs, "later")).files;
    assert.equal(await sha256Of(await bob.download(file!)), await sha256Of(pattern(LARGE)));
    assert.equal((await itemWhere(chat, ({ refused }) => refused)).refused, "fileMissing");
    await until("no file is left", () => onDisk().length === 0);
  });
});
