import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FileStore } from "../../src/node/file-store.ts";
import { MemoryStore } from "../../src/node/memory-store.ts";
import { temporaryDirectory } from "../support/basics.ts";
import { EVERYTHING, checkStore, put } from "../support/store-contract.ts";

/** Returns a directory with the log of an open store, as a crash would leave it. */
function crashed(directory: string, change = (log: Buffer) => log): string {
  const copy = temporaryDirectory();
  fs.writeFileSync(join(copy, "log"), change(fs.readFileSync(join(directory, "log"))));
  return copy;
}

test("the memory store keeps the contract", () => checkStore(new MemoryStore(), async (store) => store));

test("the file store keeps the contract after closes and crashes", async () => {
  let directory = temporaryDirectory();
  let crashes = false;
  await checkStore(await FileStore.open(directory), async (store) => {
    if ((crashes = !crashes)) directory = crashed(directory);
    await store.close();
    return FileStore.open(directory);
  });
});

test("a torn write leaves nothing, and the next write counts", async () => {
  const directory = temporaryDirectory();
  const store = await FileStore.open(directory);
  await store.write([put([1], [1])], true);
  const complete = fs.statSync(join(directory, "log")).size;
  await store.write([put([1], [2]), put([2], [2])], false);

  const cuts = [1, 12, 20, 30].map((bytes) => (log: Buffer) => log.subarray(0, complete + bytes));
  for (const tear of [...cuts, (log: Buffer) => log.fill(0, complete), (log: Buffer) => log.fill(7, log.length - 1)]) {
    const copy = crashed(directory, tear);
    const torn = await FileStore.open(copy);
    await torn.write([put([3], [3])], false);
    const next = await FileStore.open(crashed(copy));
    assert.equal((await next.scan(EVERYTHING)).join(" "), "1,1 3,3");
    await Promise.all([torn.close(), next.close()]);
  }
  await store.close();
});

test("a damaged log does not open, and is not cut", async () => {
  const directory = temporaryDirectory();
  const store = await FileStore.open(directory);
  for (const key of [1, 2]) await store.write([put([key], [key])], true);
  // The length of the first record, and a byte of its body.
  const damaged = () => [8, 25].map((at) => crashed(directory, (log) => log.fill(99, at, at + 1)));
  const whileOpen = damaged();
  await store.close();
  for (const copy of [...whileOpen, ...damaged()]) {
    const before = fs.readFileSync(join(copy, "log"));
    await assert.rejects(FileStore.open(copy), { kind: "storeFailed", message: /damaged at byte 8; log in again/ });
    assert.deepEqual(fs.readFileSync(join(copy, "log")), before);
  }
});

test("the log stays small, and an emptied store leaves no secret", async () => {
  const directory = temporaryDirectory();
  const log = join(directory, "log");
  const store = await FileStore.open(directory);
  for (let round = 0; round < 50; round++) await store.write([put([1], Array(100_000).fill(round), true)], false);
  assert.ok(fs.statSync(log).size < 2_000_000);
  assert.equal(fs.statSync(log).mode & 0o077, 0);
  await store.write([{ type: "delete", ...EVERYTHING }], true);
  assert.equal(fs.readFileSync(log, "utf8"), "rovelog1");
  await store.close();
});

test("a store is locked until its process closes it or dies", async (t) => {
  const directory = join(temporaryDirectory(), "a path that is too long for a socket ".repeat(4));
  const store = await FileStore.open(directory);
  await assert.rejects(FileStore.open(directory), { kind: "storeBusy" });
  await store.close();

  const script = `import { Client } from "rove-client";
    const server = (await import("node:net")).createServer(() => console.log("locked")).listen(0, () =>
      Client.logIn("http://localhost:" + server.address().port, "alice", "a password", { store: process.argv[1] }));`;
  const other = spawn(process.execPath, ["--input-type=module", "-e", script, directory], { stdio: [0, "pipe", 2] });
  t.after(() => other.kill());
  await once(other.stdout!, "data");
  await assert.rejects(FileStore.open(directory), { kind: "storeBusy" });
  other.kill("SIGKILL");
  await once(other, "exit");
  await (await FileStore.open(directory)).close();
  assert.deepEqual(fs.readdirSync(directory), ["log"]);
});

test("an old secret leaves the log without a close, also after a crash", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const old = Array<number>(32).fill(42);
  const hasOld = (directory: string) => fs.readFileSync(join(directory, "log")).includes(Buffer.from(old));
  const directory = temporaryDirectory();
  const store = await FileStore.open(directory);
  await store.write([put([1], old, true)], true);
  await store.write([put([1], [7], true)], true);
  const copy = crashed(directory);
  const reopened = await FileStore.open(copy);
  assert.deepEqual([hasOld(directory), hasOld(copy)], [true, true]);

  t.mock.timers.tick(10_000);
  // A write waits for the purge.
  await Promise.all([store, reopened].map((each) => each.write([put([2], [2])], true)));
  assert.deepEqual([hasOld(directory), hasOld(copy)], [false, false]);
  assert.equal((await store.scan(EVERYTHING)).join(" "), "1,7 2,2");
  await Promise.all([store.close(), reopened.close()]);
});
