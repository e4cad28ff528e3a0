// The contract of all stores. It runs in Node and in browsers, so it imports no code.

import type { Scan, StoreChange } from "../../src/engine.ts";
import type { OpenStore } from "../../src/shell.ts";

export const put = (key: number[], value: number[], secret = false): StoreChange => ({
  type: "put",
  key: Uint8Array.from(key),
  value: Uint8Array.from(value),
  secret,
});

export const EVERYTHING: Scan = {
  from: Uint8Array.of(0),
  to: Uint8Array.of(255, 255, 255),
  limit: 1e6,
  reverse: false,
};

/** Compares keys byte by byte. */
function compare(a: Uint8Array, b: Uint8Array): number {
  const text = (key: Uint8Array) => String.fromCharCode(...key);
  return text(a) < text(b) ? -1 : Number(text(a) > text(b));
}

/**
 * Makes random writes and scans, and compares the store with a plain list. `reopen` returns the
 * store that continues with the same rows.
 */
export async function checkStore(store: OpenStore, reopen: (store: OpenStore) => Promise<OpenStore>): Promise<void> {
  let seed = 1;
  const below = (limit: number) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  // Few keys, so that writes meet. Some are prefixes of others, and some bytes have the high bit.
  const key = () => Array.from({ length: 1 + below(2) }, () => [0, 1, 9, 10, 127, 128, 255][below(7)]!);
  const range = () => {
    const [from, to] = [Uint8Array.from(key()), Uint8Array.from(key())].sort(compare) as [Uint8Array, Uint8Array];
    return { from, to: compare(from, to) < 0 ? to : Uint8Array.of(...to, 0) };
  };
  const within = (key: Uint8Array, { from, to }: { from: Uint8Array; to: Uint8Array }) =>
    compare(from, key) <= 0 && compare(key, to) < 0;

  let expected: (readonly [Uint8Array, Uint8Array])[] = [];
  for (let round = 1; round <= 60; round++) {
    const changes = Array.from({ length: below(12) }, (): StoreChange => {
      if (below(10) === 0) return { type: "delete", ...range() };
      return put(key(), below(6) === 0 ? [] : [round, below(256)], below(4) === 0);
    });
    await store.write(changes, round % 10 === 0);
    for (const change of changes) {
      expected = expected.filter(([key]) => (change.type === "put" ? compare(key, change.key) : !within(key, change)));
      if (change.type === "put") expected.push([change.key, change.value]);
    }
    expected.sort(([a], [b]) => compare(a, b));
    if (round % 20 === 0) store = await reopen(store);

    for (const scan of [
      EVERYTHING,
      ...[false, true].map((reverse) => ({ ...range(), limit: 1 + below(8), reverse })),
    ]) {
      const rows = expected.filter(([key]) => within(key, scan));
      const wanted = (scan.reverse ? rows.reverse() : rows).slice(0, scan.limit).join(" ");
      const found = (await store.scan(scan)).join(" ");
      if (found !== wanted) throw new Error(`round ${round}: found ${found}, expected ${wanted}`);
    }
  }
  await store.close();
}
