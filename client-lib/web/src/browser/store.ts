// The store in IndexedDB.
//
// **Epochs.** Each opening takes a new epoch, and each write checks it. So a frozen tab that has
// lost the lead cannot write when it wakes up.
//
// **Lost connections.** WebKit cuts the connection of a tab in the background. The store then opens
// another one with the same epoch, and repeats the operation. A repeated write does no harm.
//
// **Ended workers.** If a worker of WebKit ends with two transactions under way, as in a reload,
// the database may never run another one (bugs.webkit.org/show_bug.cgi?id=324094). So there the
// store has one at a time.
//
// **Secrets** are sealed with a key that scripts can use but not export. This keeps them out of
// dumps and of the developer tools. It does not stop a script that opens the database.

import type { Row, Scan, StoreChange } from "../engine.ts";
import { type OpenStore, storeFailed } from "../shell.ts";
import { Turns } from "../turns.ts";
import { isWebKit } from "./webkit.ts";

const ROWS = "rows";
/** Has one entry, the `Owner`. */
const OWNER = "owner";
/** The errors of a connection that is closed, and of an operation that its loss has interrupted. */
const CUT = ["InvalidStateError", "UnknownError", "AbortError"];
/** 3: a deletion takes a few turns of the browser's storage process. */
const REOPEN_RETRIES = 3;

type Bytes = Uint8Array<ArrayBuffer>;
/** Only the vault of files writes Blobs, and only it reads those rows. */
type Value = Bytes | Blob | { readonly iv: Bytes; readonly sealed: ArrayBuffer };
type Operation<T> = (database: IDBDatabase) => Promise<T>;

interface Owner {
  readonly epoch: number;
  readonly key: CryptoKey;
}

export class IndexedStore implements OpenStore {
  /**
   * WebKit refuses Blobs in a private window. The write may then report success or never end, so a
   * trial is no way to find out.
   */
  readonly mayRefuseBlobs = isWebKit();
  /** Called if the connection is lost and no other can be opened. The store is then useless. */
  onLost?: (cause: unknown) => void;
  /** Called if the browser, the user or a script deletes the database. */
  onDeleted?: () => void;
  /** Present while a new connection opens. It stays, rejected, if that has failed. */
  #reconnected: Promise<void> | undefined;
  #isClosed = false;
  /** The transaction of the scans that begin together. A write ends the sharing. */
  #reading: IDBTransaction | undefined;
  readonly #oneTransactionAtATime = isWebKit();
  readonly #turns = new Turns();

  private constructor(
    private database: IDBDatabase,
    private readonly owner: Owner,
  ) {
    this.#use(database);
  }

  /** Opens or creates the database. Stores that were opened earlier can no longer write. */
  static async open(name: string): Promise<IndexedStore> {
    try {
      const request = indexedDB.open(name, 1);
      request.onupgradeneeded = () => [ROWS, OWNER].forEach((store) => request.result.createObjectStore(store));
      const [database, key] = await Promise.all([
        result(request),
        crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]),
      ]);
      database.onversionchange = () => database.close();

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
    // A transaction commits when it is idle, so the values are sealed before it begins. Writes take
    // turns at that, so that none overtakes an earlier one.
    const sealed = await this.#turns.take("seal", () => this.#sealSecrets(changes));
    const durability = durable ? "strict" : "relaxed";
    await this.#run((database) => {
      this.#reading = undefined;
      const transaction = database.transaction([ROWS, OWNER], "readwrite", { durability });
      const owner: IDBRequest<Owner | undefined> = transaction.objectStore(OWNER).get(0);
      // The changes travel with the question for the owner. An abort takes them back.
      owner.onsuccess = () => (owner.result?.epoch === this.epoch ? transaction.commit() : transaction.abort());
      try {
        const rows = transaction.objectStore(ROWS);
        for (const change of changes) {
          if (change.type === "put") rows.put(sealed.get(change) ?? change.value, change.key as Bytes);
          else rows.delete(range(change));
        }
      } catch (error) {
        transaction.abort();
        throw error;
      }
      return committed(transaction);
    });
  }

  async scan(scan: Scan): Promise<Row[]> {
    const read = "getAllRecords" in IDBObjectStore.prototype ? records : scan.reverse ? descending : ascending;
    const found = await this.#run(async (database) => {
      const rows = this.#reader(database);
      const reading = read(rows, scan);
      if (this.#oneTransactionAtATime) await Promise.all([reading, committed(rows.transaction)]);
      return reading;
    });
    return Promise.all(found.map(async ([key, value]) => [new Uint8Array(key), await this.#unseal(value)] as const));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.database.close();
  }

  #reader(database: IDBDatabase): IDBObjectStore {
    if (this.#reading?.db !== database) {
      this.#reading = database.transaction(ROWS);
      queueMicrotask(() => (this.#reading = undefined));
    }
    return this.#reading.objectStore(ROWS);
  }

  #use(database: IDBDatabase): void {
    this.database = database;
    // Otherwise an upgrade or a deletion of the database would wait for this tab.
    database.onversionchange = ({ newVersion }) => {
      if (newVersion === null) this.onDeleted?.();
      void this.close();
    };
    // The browser closes the connection when it clears the site's data, and WebKit also otherwise.
    database.onclose = () =>
      this.#reopen().then(
        (other) => other.close(),
        () => {},
      );
    if (this.#isClosed) database.close();
  }

  #run<T>(operation: Operation<T>): Promise<T> {
    const run = () => this.#runWithRetry(operation);
    return this.#oneTransactionAtATime ? this.#turns.take("transaction", run) : run();
  }

  /** Runs an operation, and once more with a new connection if the old one is cut. */
  async #runWithRetry<T>(operation: Operation<T>): Promise<T> {
    // Operations keep their order: a new one waits behind those that are repeated.
    if (this.#reconnected) await this.#reconnected;
    const { database } = this;
    try {
      return await operation(database);
    } catch (error) {
      if (this.#isClosed || !CUT.includes((error as DOMException | null)?.name ?? "")) throw error;
      if (database === this.database) this.#reconnected ??= this.#reconnect();
      await this.#reconnected;
      return operation(this.database);
    }
  }

  async #reconnect(): Promise<void> {
    try {
      this.database.close();
      this.#use(await this.#reopen());
      this.#reconnected = undefined;
    } catch (error) {
      this.onLost?.(error);
      throw error;
    }
  }

  /** Chromium aborts an opening while it clears the site's data, so that is repeated. */
  #reopen(retries = REOPEN_RETRIES): Promise<IDBDatabase> {
    const request = indexedDB.open(this.database.name, 1);
    let isDeleted = false;
    // An empty database would not fit the state of the engine.
    request.onupgradeneeded = () => {
      isDeleted = true;
      this.onDeleted?.();
      request.transaction!.abort();
    };
    return result(request).catch((error: DOMException | null) => {
      if (isDeleted || retries === 0 || error?.name !== "AbortError") throw error;
      return this.#reopen(retries - 1);
    });
  }

  async #sealSecrets(changes: readonly StoreChange[]): Promise<Map<StoreChange, Value>> {
    const sealed = new Map<StoreChange, Value>();
    for (const change of changes) {
      if (change.type === "put" && change.secret) sealed.set(change, await this.#seal(change.value as Bytes));
    }
    return sealed;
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

/** IndexedDB takes a count of 32 bits. */
const countOf = ({ limit }: Scan) => Math.min(limit, 2 ** 32 - 1);

interface WithRecords {
  getAllRecords(options: object): IDBRequest<{ key: ArrayBuffer; value: Value }[]>;
}

/** Reads keys and values with one request, in either direction. Only new browsers can. */
async function records(rows: IDBObjectStore, scan: Scan): Promise<Found> {
  const options = { query: range(scan), count: countOf(scan), direction: scan.reverse ? "prev" : "next" };
  const found = await result((rows as unknown as WithRecords).getAllRecords(options));
  return found.map(({ key, value }) => [key, value]);
}

async function ascending(rows: IDBObjectStore, scan: Scan): Promise<Found> {
  const count = countOf(scan);
  const requests = [result(rows.getAllKeys(range(scan), count)), result(rows.getAll(range(scan), count))] as const;
  const [keys, values] = await Promise.all(requests);
  return keys.map((key, index) => [key as ArrayBuffer, values[index]]);
}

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
