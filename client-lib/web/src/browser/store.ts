// The store in IndexedDB.
//
// **Epochs.** Each opening takes a new epoch, and each write checks it. So a frozen tab that has
// lost the lead cannot write when it wakes up.
//
// **Secrets** are sealed with a key that scripts can use but not export. This keeps them out of
// dumps and of the developer tools. It does not stop a script that opens the database.

import type { Row, Scan, StoreChange } from "../engine.ts";
import { type OpenStore, storeFailed } from "../shell.ts";

const ROWS = "rows";
/** Has one entry, the `Owner`. */
const OWNER = "owner";

type Bytes = Uint8Array<ArrayBuffer>;
/** Only the vault of files writes Blobs, and only it reads those rows. */
type Value = Bytes | Blob | { readonly iv: Bytes; readonly sealed: ArrayBuffer };

interface Owner {
  readonly epoch: number;
  readonly key: CryptoKey;
}

export class IndexedStore implements OpenStore {
  private constructor(
    private readonly database: IDBDatabase,
    private readonly owner: Owner,
  ) {}

  /** Opens or creates the database. Stores that were opened earlier can no longer write. */
  static async open(name: string): Promise<IndexedStore> {
    try {
      const request = indexedDB.open(name, 1);
      request.onupgradeneeded = () => [ROWS, OWNER].forEach((store) => request.result.createObjectStore(store));
      const database = await result(request);
      // Otherwise an upgrade or a deletion of the database would wait for this tab.
      database.onversionchange = () => database.close();

      const key = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
      const transaction = database.transaction(OWNER, "readwrite");
      const owners = transaction.objectStore(OWNER);
      const last = await result<Owner | undefined>(owners.get(0));
      // With the time, epochs also grow if the database is deleted while tabs are open.
      const owner = { epoch: Math.max(Date.now(), (last?.epoch ?? 0) + 1), key: last?.key ?? key };
      owners.put(owner, 0);
      await committed(transaction);
      return new IndexedStore(database, owner);
    } catch (error) {
      throw storeFailed(name, error);
    }
  }

  /** Greater than the epochs of all stores that were opened with this name before. */
  get epoch(): number {
    return this.owner.epoch;
  }

  async write(changes: readonly StoreChange[], durable: boolean): Promise<void> {
    // A transaction commits when it is idle, so the values are sealed before it begins.
    const sealed = new Map<StoreChange, Value>();
    for (const change of changes) {
      if (change.type === "put" && change.secret) sealed.set(change, await this.#seal(change.value as Bytes));
    }
    const durability = durable ? "strict" : "relaxed";
    const transaction = this.database.transaction([ROWS, OWNER], "readwrite", { durability });
    const owner: IDBRequest<Owner | undefined> = transaction.objectStore(OWNER).get(0);
    owner.onsuccess = () => {
      if (owner.result?.epoch !== this.epoch) return transaction.abort();
      // An exception in this handler aborts the transaction.
      const rows = transaction.objectStore(ROWS);
      for (const change of changes) {
        if (change.type === "put") rows.put(sealed.get(change) ?? change.value, change.key as Bytes);
        else rows.delete(range(change));
      }
    };
    await committed(transaction);
  }

  async scan(scan: Scan): Promise<Row[]> {
    const rows = this.database.transaction(ROWS).objectStore(ROWS);
    const found = await (scan.reverse ? descending(rows, scan) : ascending(rows, scan));
    return Promise.all(found.map(async ([key, value]) => [new Uint8Array(key), await this.#unseal(value)] as const));
  }

  async close(): Promise<void> {
    this.database.close();
  }

  async #seal(value: Bytes): Promise<Value> {
    const iv = crypto.getRandomValues(new Uint8Array(12));
    return { iv, sealed: await crypto.subtle.encrypt({ name: "AES-GCM", iv }, this.owner.key, value) };
  }

  async #unseal(value: Value): Promise<Uint8Array> {
    if (!("sealed" in value)) return value as Bytes;
    return new Uint8Array(await crypto.subtle.decrypt({ name: "AES-GCM", iv: value.iv }, this.owner.key, value.sealed));
  }
}

type Found = [key: ArrayBuffer, value: Value][];

async function ascending(rows: IDBObjectStore, scan: Scan): Promise<Found> {
  // IndexedDB takes a count of 32 bits.
  const count = Math.min(scan.limit, 2 ** 32 - 1);
  const requests = [result(rows.getAllKeys(range(scan), count)), result(rows.getAll(range(scan), count))] as const;
  const [keys, values] = await Promise.all(requests);
  return keys.map((key, index) => [key as ArrayBuffer, values[index]]);
}

/** Uses a cursor, because only the newest browsers have `getAll` with a direction. */
async function descending(rows: IDBObjectStore, scan: Scan): Promise<Found> {
  const found: Found = [];
  const request = rows.openCursor(range(scan), "prev");
  for (let cursor; (cursor = await result(request)); cursor.continue()) {
    if (found.push([cursor.key as ArrayBuffer, cursor.value]) === scan.limit) break;
  }
  return found;
}

function range({ from, to }: { from: Uint8Array; to: Uint8Array }): IDBKeyRange {
  return IDBKeyRange.bound(from, to, false, true);
}

function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function committed(transaction: IDBTransaction): Promise<void> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve();
    transaction.onabort = () => reject(transaction.error ?? new Error("another tab has taken over the store"));
  });
}
