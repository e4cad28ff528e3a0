// The parts of `src/files/` that need no server.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Sha256 } from "../../src/engine.ts";
import { Cache, MAX_ENTRIES } from "../../src/files/cache.ts";
import { Sealer } from "../../src/files/sealer.ts";
import { Cipher, PIECE_SEGMENTS, SEALED_SEGMENT, SEGMENT } from "../../src/files/segments.ts";
import { StoreVault, type Vault } from "../../src/files/vault.ts";
import { FileVault } from "../../src/node/file-vault.ts";
import { MemoryStore } from "../../src/node/memory-store.ts";
import { pattern, sha256Of } from "../support/files.ts";
import { temporaryDirectory } from "../support/index.ts";

const module = await WebAssembly.compile(readFileSync("dist/rove.wasm"));
const KEY = pattern(32);
const PIECE = PIECE_SEGMENTS * SEGMENT;

test("the ciphertexts are those of the specification", async () => {
  const vectors = readFileSync("../../spec/files.md", "utf8");
  for (const [name, plain] of [
    ["empty", pattern(0)],
    ["`hello`", new TextEncoder().encode("hello")],
    ["65,537 bytes", pattern(65_537)],
  ] as const) {
    const cipher = new Cipher(KEY, plain.length);
    const [sealed, sha256] = [await cipher.seal(0, plain), await Sha256.create(module)];
    for (const part of [sealed.subarray(0, 7), sealed.subarray(7)]) sha256.update(part);
    assert.match(vectors, new RegExp(`^\\| ${name}.* \`${sha256.finish()}\` \\|$`, "m"));
    assert.deepEqual(await cipher.open(0, sealed), plain);
  }
});

test("a segment that is changed, moved or made the last one is refused", async () => {
  const cipher = new Cipher(KEY, 3 * SEGMENT);
  const sealed = await cipher.seal(0, pattern(3 * SEGMENT));
  const second = sealed.slice(SEALED_SEGMENT, 2 * SEALED_SEGMENT);
  assert.deepEqual(await cipher.open(1, second), pattern(SEGMENT, SEGMENT));
  await assert.rejects(cipher.open(0, second), { kind: "damaged" });
  await assert.rejects(new Cipher(KEY, 2 * SEGMENT).open(1, second), { kind: "damaged" });
  second[100]! ^= 1;
  await assert.rejects(cipher.open(1, second), { kind: "damaged" });
});

async function seal(sealer: Sealer, id: string, size: number, end = size) {
  for (let start = 0; start < end; start += PIECE) {
    await sealer.add("tab", {
      seal: id,
      size,
      start,
      piece: new Blob([pattern(Math.min(PIECE, size - start), start)]),
    });
  }
}

const vaults: Record<string, () => Vault> = {
  rows: () => new StoreVault(new MemoryStore()),
  files: () => new FileVault(temporaryDirectory()),
};
for (const [name, create] of Object.entries(vaults)) {
  test(`a vault in ${name} returns any range, and keeps only what is needed`, async () => {
    const [vault, size] = [create(), PIECE + 10];
    const sealer = new Sealer(vault, module);
    for (const id of "abc") await seal(sealer, id, size);
    const [a, b, c] = [sealer.take("a"), sealer.take("b"), sealer.take("c")];
    assert.notDeepEqual(a.key, b.key);

    const whole = await new Cipher(b.key, size).seal(0, pattern(size));
    assert.equal(await sha256Of(whole), b.sha256);
    await vault.keepOnly([c.sha256, b.sha256]);
    await vault.delete(c.sha256);
    const parts = [await vault.read(b.sha256, 0, 5), await vault.read(b.sha256, 5, whole.length)];
    assert.equal(await sha256Of(new Blob(parts as Blob[])), b.sha256);
    assert.equal(await vault.read(b.sha256, 5, whole.length + 1), undefined);
    for (const { sha256 } of [a, c]) assert.equal(await vault.read(sha256, 0, 1), undefined);
  });
}

test("a vault in a directory deletes only its own files", async () => {
  const directory = temporaryDirectory();
  const vault = new FileVault(directory);
  const sealer = new Sealer(vault, module);
  await seal(sealer, "finished", 10);
  const unfinished = await vault.create();
  const foreign = ["0-folder", "film.part", "invoice.pdf"];
  mkdirSync(join(directory, "0-folder"));
  for (const name of foreign.slice(1)) writeFileSync(join(directory, name), "x");
  assert.equal(readdirSync(directory).length, 5);

  await vault.keepOnly([]);
  assert.deepEqual(readdirSync(directory).toSorted(), foreign);
  await unfinished.discard();
});

test("no piece is encrypted twice, and an unfinished file leaves nothing", async () => {
  const store = new MemoryStore();
  const sealer = new Sealer(new StoreVault(store), module);
  await seal(sealer, "a", 2 * PIECE, PIECE);
  await assert.rejects(seal(sealer, "a", 2 * PIECE), { kind: "interrupted" });
  assert.throws(() => sealer.take("a"), { kind: "interrupted" });
  assert.equal(store.rows.length, 1);
  await sealer.discard((tab) => tab === "tab");
  assert.equal(store.rows.length, 0);
});

test("the cache drops its oldest entries, and those of a message", async () => {
  const store = new MemoryStore();
  const cache = new Cache(store);
  for (let seq = 0; seq < MAX_ENTRIES + 2; seq++) cache.put(`/${seq}/file`, pattern(1));
  cache.evict("/3/");
  const found = await Promise.all([1, 2, 3, 30].map((seq) => cache.get(`/${seq}/file`)));
  assert.deepEqual(found.map(Boolean), [false, true, false, true]);
  assert.equal(store.rows.length, 2 * MAX_ENTRIES - 1);
  cache.evict("");
  await cache.settled();
  assert.equal(store.rows.length, 0);
});
