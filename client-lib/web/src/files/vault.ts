// Keeps the ciphertext of files until their posts are in the conversation. A file is encrypted only
// once, so an upload can continue after a restart.

import type { Store, StoreChange } from "../engine.ts";
import { type Bytes, PIECE_SEGMENTS, SEALED_SEGMENT, concat } from "./segments.ts";

/** A file that is being written. */
export interface Unfinished {
  /** Each piece but the last has `PIECE_SEGMENTS` segments. */
  append(piece: Bytes): Promise<void>;
  /** Syncs the file, and names it by its hash. */
  finish(hash: string): Promise<void>;
  discard(): Promise<void>;
}

export interface Vault {
  create(): Promise<Unfinished>;
  /** Returns nothing if any of these bytes is missing. */
  read(hash: string, start: number, end: number): Promise<Bytes | Blob | undefined>;
  delete(hash: string): Promise<void>;
  /** Deletes all other files, also unfinished ones. */
  keepOnly(hashes: readonly string[]): Promise<void>;
}

const PIECE = PIECE_SEGMENTS * SEALED_SEGMENT;

/**
 * The first bytes of the keys that TypeScript has in the store; those of the wasm are lower. So a
 * log-out deletes these rows too, and a tab that has lost the lead cannot write them.
 */
export const TABLES = {
  /** Hash → the id of its pieces. */
  names: 64,
  /** Id and index → piece. */
  pieces: 65,
  /** Path → a small download. */
  cached: 66,
  /** Counter → key in `cached`. */
  turns: 67,
};

/** Returns a key. No whole key may be the beginning of another one. */
export function keyOf(table: number, text = ""): Uint8Array {
  return concat([Uint8Array.of(table), new TextEncoder().encode(text)]);
}

/** Returns the range of the keys that begin with `prefix`. */
export function within(prefix: Uint8Array) {
  return { from: prefix, to: concat([prefix, Uint8Array.of(0xff)]) };
}

export async function get(store: Store<unknown>, key: Uint8Array): Promise<Bytes | undefined> {
  return (await store.scan({ ...within(key), limit: 1, reverse: false }))[0]?.[1] as Bytes | undefined;
}

export function put<Value>(key: Uint8Array, value: Value): StoreChange<Value> {
  return { type: "put", key, value, secret: false };
}

export const remove = (prefix: Uint8Array): StoreChange => ({ type: "delete", ...within(prefix) });
const pieceKey = (id: string, index: number) => keyOf(TABLES.pieces, id + `${index}`.padStart(10, "0"));

/**
 * A vault in the rows of a store whose writes may overlap.
 *
 * The pieces are Blobs, so a browser uploads them from its disk. With bytes, a service worker would
 * keep a copy of each request until it collects its garbage: all of a large file. Only a store that
 * may refuse Blobs gets bytes.
 */
export class StoreVault implements Vault {
  constructor(private readonly store: Store<Uint8Array | Blob> & { readonly mayRefuseBlobs?: boolean }) {}

  async create(): Promise<Unfinished> {
    const id = crypto.randomUUID();
    let count = 0;
    return {
      append: (piece) => this.#putPiece(pieceKey(id, count++), piece),
      finish: (hash) => this.store.write([put(keyOf(TABLES.names, hash), new TextEncoder().encode(id))], true),
      discard: () => this.store.write([remove(keyOf(TABLES.pieces, id))], false),
    };
  }

  async read(hash: string, start: number, end: number): Promise<Blob | undefined> {
    const id = await this.#idOf(hash);
    if (!id) return undefined;
    const [first, after] = [Math.floor(start / PIECE), Math.floor(Math.max(start, end - 1) / PIECE) + 1];
    const scan = { from: pieceKey(id, first), to: pieceKey(id, after), limit: after - first, reverse: false };
    const pieces = new Blob((await this.store.scan(scan)).map(([, piece]) => piece as Bytes | Blob));
    const bytes = pieces.slice(start - first * PIECE, end - first * PIECE);
    return bytes.size === end - start ? bytes : undefined;
  }

  async delete(hash: string): Promise<void> {
    const id = await this.#idOf(hash);
    if (id) await this.store.write([remove(keyOf(TABLES.names, hash)), remove(keyOf(TABLES.pieces, id))], false);
  }

  async keepOnly(hashes: readonly string[]): Promise<void> {
    const ids = (await Promise.all(hashes.map((hash) => this.#idOf(hash)))).filter((id) => id !== undefined);
    await this.store.write([...allBut(TABLES.names, hashes), ...allBut(TABLES.pieces, ids)], false);
  }

  #putPiece(key: Uint8Array, piece: Bytes): Promise<void> {
    return this.store.write([put(key, this.store.mayRefuseBlobs ? piece : new Blob([piece]))], false);
  }

  async #idOf(hash: string): Promise<string | undefined> {
    const id = await get(this.store, keyOf(TABLES.names, hash));
    return id && new TextDecoder().decode(id);
  }
}

/** Deletes the gaps between the keys that begin with `kept`. No large value has to be read. */
function allBut(table: number, kept: readonly string[]): StoreChange[] {
  const ranges = [...new Set(kept)].sort().map((name) => within(keyOf(table, name)));
  const starts = [keyOf(table), ...ranges.map(({ to }) => to)];
  return starts.map((from, index) => ({ type: "delete", from, to: ranges[index]?.from ?? keyOf(table + 1) }));
}
