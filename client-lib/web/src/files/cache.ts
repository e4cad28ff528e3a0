// Keeps previews and avatars as they were downloaded, by their paths. The oldest entry goes first.

import type { Store, StoreChange } from "../engine.ts";
import type { Bytes } from "./segments.ts";
import { TABLES, get, keyOf, put, remove, within } from "./vault.ts";

/** 1,000 entries: about 60 MB of previews, and at most 130 MB. */
export const MAX_ENTRIES = 1_000;

const turnKey = (turn: number) => keyOf(TABLES.turns, `${turn}`.padStart(16, "0"));

/** A failure of the store only loses entries. */
export class Cache {
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(private readonly store: Store) {}

  async get(path: string): Promise<Bytes | undefined> {
    await this.#lastWrite;
    return get(this.store, keyOf(TABLES.cached, path)).catch(() => undefined);
  }

  put(path: string, bytes: Bytes): void {
    this.#write(async () => {
      const [newest] = await this.store.scan({ ...within(keyOf(TABLES.turns)), limit: 1, reverse: true });
      const turn = newest ? Number(new TextDecoder().decode(newest[0].subarray(1))) + 1 : MAX_ENTRIES;
      const [key, oldest] = [keyOf(TABLES.cached, path), await get(this.store, turnKey(turn - MAX_ENTRIES))];
      const room = oldest ? [remove(oldest), remove(turnKey(turn - MAX_ENTRIES))] : [];
      return [...room, put(turnKey(turn), key), put(key, bytes)];
    });
  }

  /** Deletes the entries whose paths begin with `prefix`. */
  evict(prefix: string): void {
    const tables = prefix ? [TABLES.cached] : [TABLES.cached, TABLES.turns];
    this.#write(async () => tables.map((table) => remove(keyOf(table, prefix))));
  }

  /** Waits for the writes so far. */
  async settled(): Promise<void> {
    await this.#lastWrite;
  }

  #write(changes: () => Promise<StoreChange[]>): void {
    this.#lastWrite = this.#lastWrite.then(async () => this.store.write(await changes(), false)).catch(() => {});
  }
}
