import type { Row, Scan, StoreChange } from "../engine.ts";
import type { OpenStore } from "../shell.ts";

const lengthOf = (value: Uint8Array | Blob) => (value instanceof Blob ? 0 : value.length);

/** A store in memory: an array of rows in the order of their keys. */
export class MemoryStore implements OpenStore {
  readonly rows: Row[] = [];
  /** The size of all keys and values, without Blobs. */
  bytes = 0;

  async write(changes: readonly StoreChange[]): Promise<void> {
    this.apply(changes);
  }

  async scan({ from, to, limit, reverse }: Scan): Promise<Row[]> {
    const [start, end] = [this.#indexOf(from), this.#indexOf(to)];
    if (reverse) return this.rows.slice(Math.max(start, end - limit), end).reverse();
    return this.rows.slice(start, Math.min(end, start + limit));
  }

  async close(): Promise<void> {}

  apply(changes: readonly StoreChange[]): void {
    for (const change of changes) {
      const start = this.#indexOf(change.type === "put" ? change.key : change.from);
      let removed: Row[];
      if (change.type === "put") {
        const next = this.rows[start];
        const exists = next !== undefined && Buffer.compare(next[0], change.key) === 0;
        removed = this.rows.splice(start, exists ? 1 : 0, [change.key, change.value]);
        this.bytes += change.key.length + lengthOf(change.value);
      } else {
        removed = this.rows.splice(start, this.#indexOf(change.to) - start);
      }
      for (const [key, value] of removed) this.bytes -= key.length + lengthOf(value);
    }
  }

  /** Returns the index of the first row whose key is not less than `key`. */
  #indexOf(key: Uint8Array): number {
    let [low, high] = [0, this.rows.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (Buffer.compare(this.rows[middle]![0], key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
