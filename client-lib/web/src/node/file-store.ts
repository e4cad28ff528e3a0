// A store in a directory. All rows are in memory, and each write is appended to the file `log`.
//
//     log     = MAGIC record*
//     record  = length:u32 checksum:8 change*       one transaction
//     change  = isPut:u8 length:u32 bytes length:u32 bytes
//
// The log ends before its first incomplete record. After a power failure, only writes that were
// not durable can follow there. An empty record marks that everything before it is on the disk. A
// bad record before a mark is damage: the store then does not open, and the file stays as it is.
//
// When the log has grown, a file with the present rows replaces it.
// That also happens soon after a text was erased or a secret has changed: an old key opens old
// messages.

import { createHash } from "node:crypto";
import { type FileHandle, mkdir, open, readFile, rename } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Row, Scan, StoreChange } from "../engine.ts";
import { type OpenStore, storeFailed } from "../shell.ts";
import { lock } from "./lock.ts";
import { MemoryStore } from "./memory-store.ts";

const MAGIC = Buffer.from("rovelog1");
const RECORD_HEADER = 4 + 8;
const CHANGE_HEADER = 1 + 4 + 4;
const MARK = encode([]);
/** The garbage that a log may have besides the size of its rows, so that small logs stay as they are. */
const SLACK = 1024 * 1024;
/** The rows in one record of a new log: at most 16 MB of messages. */
const ROWS_PER_RECORD = 1_000;
/** How long an old secret stays in a small log. Each encrypted message replaces a key. */
const PURGE_MS = 10_000;
/** In a log of more than 2 MB, it stays longer, so that purges write at most 200 kB in a second. */
const PURGE_BYTES_PER_MS = 200;

export class FileStore implements OpenStore {
  readonly #memory = new MemoryStore();
  #file!: FileHandle;
  /** The end of the last complete record. */
  #size = 0;
  #hasChanged = false;
  #lastWrite: Promise<unknown> = Promise.resolve();
  /** Present while the log may have an old secret. */
  #purge: NodeJS.Timeout | undefined;

  private constructor(
    private readonly directory: string,
    private readonly unlock: () => Promise<void>,
  ) {}

  static async open(directory: string): Promise<FileStore> {
    let store: FileStore | undefined;
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      store = new FileStore(resolve(directory), await lock(resolve(directory)));
      await store.#load();
      return store;
    } catch (error) {
      await store?.unlock();
      throw storeFailed(directory, error);
    }
  }

  write(changes: readonly StoreChange[], durable: boolean): Promise<void> {
    const write = this.#lastWrite.then(() => this.#append(changes, durable));
    this.#lastWrite = write.catch(() => {});
    return write;
  }

  scan(scan: Scan): Promise<Row[]> {
    return this.#memory.scan(scan);
  }

  async close(): Promise<void> {
    await this.#lastWrite;
    clearTimeout(this.#purge);
    // A purge may have begun meanwhile.
    await this.#lastWrite;
    // This removes the texts of deleted messages. If it fails, the old log is still complete.
    if (this.#hasChanged) await this.#rewrite().catch(() => {});
    await this.#file.close().finally(this.unlock);
  }

  async #load(): Promise<void> {
    const path = join(this.directory, "log");
    const log = await readFile(path).catch((error) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
    if (!log) return this.#rewrite();
    if (!log.subarray(0, MAGIC.length).equals(MAGIC)) {
      throw new Error("its file `log` is from a newer library or another program; update, or use another directory");
    }
    this.#size = MAGIC.length;
    let changes = 0;
    for (let body; (body = recordAt(log, this.#size)); this.#size += RECORD_HEADER + body.length) {
      const record = decode(body);
      this.#memory.apply(record);
      changes += record.length;
    }
    if (isMarked(log.subarray(this.#size))) {
      throw new Error(`its log is damaged at byte ${this.#size}; log in again with another directory`);
    }
    this.#file = await open(path, "r+");
    await this.#file.truncate(this.#size);
    // After a crash, rows may be only in the system's cache. The engine takes them as stored.
    await this.#file.sync();
    // A crash has left old rows, and the log does not mark secrets.
    this.#hasChanged = changes > this.#memory.rows.length;
    if (this.#hasChanged) this.#purgeSoon();
  }

  #purgeSoon(): void {
    const purge = async () => {
      this.#purge = undefined;
      if (this.#hasChanged) await this.#rewrite().catch(() => {});
    };
    const delayMs = Math.max(PURGE_MS, this.#memory.bytes / PURGE_BYTES_PER_MS);
    this.#purge ??= setTimeout(() => (this.#lastWrite = this.#lastWrite.then(purge)), delayMs).unref();
  }

  async #append(changes: readonly StoreChange[], durable: boolean): Promise<void> {
    const record = changes.length > 0 ? encode(changes) : Buffer.alloc(0);
    try {
      await writeAt(this.#file, record, this.#size);
      if (durable) await this.#file.datasync();
    } catch (error) {
      await this.#file.truncate(this.#size);
      throw error;
    }
    this.#size += record.length;
    // The write counts without its mark, too.
    if (durable) this.#size += await writeAt(this.#file, MARK, this.#size).catch(() => 0);
    this.#hasChanged = true;
    this.#memory.apply(changes);
    if (changes.some((change) => change.secret)) this.#purgeSoon();

    // After a log-out, the tokens and messages leave the file at once.
    const { rows, bytes } = this.#memory;
    const isWasteful = rows.length === 0 || this.#size > 2 * (bytes + CHANGE_HEADER * rows.length) + SLACK;
    if (isWasteful) await this.#rewrite().catch(() => {});
  }

  /** Replaces the log with one that has only the present rows. */
  async #rewrite(): Promise<void> {
    const path = join(this.directory, "log.new");
    const file = await open(path, "w", 0o600);
    let size = 0;
    try {
      size += await writeAt(file, MAGIC, 0);
      const { rows } = this.#memory;
      for (let start = 0; start < rows.length; start += ROWS_PER_RECORD) {
        const part = rows.slice(start, start + ROWS_PER_RECORD);
        size += await writeAt(
          file,
          encode(part.map(([key, value]) => ({ type: "put", key, value, secret: false }))),
          size,
        );
      }
      if (rows.length > 0) size += await writeAt(file, MARK, size);
      await file.sync();
      await rename(path, join(this.directory, "log"));
    } catch (error) {
      await file.close();
      throw error;
    }
    const old: FileHandle | undefined = this.#file;
    [this.#file, this.#size, this.#hasChanged] = [file, size, false];
    const directory = await open(this.directory);
    await directory.sync().finally(() => Promise.all([directory.close(), old?.close()]));
  }
}

/** Writes all bytes, and returns their number. */
async function writeAt(file: FileHandle, bytes: Buffer, position: number): Promise<number> {
  const { bytesWritten } = await file.write(bytes, 0, bytes.length, position);
  if (bytesWritten < bytes.length) throw new Error("the disk is full");
  return bytesWritten;
}

function checksum(body: Buffer): Buffer {
  return createHash("sha256").update(body).digest().subarray(0, 8);
}

function lengthOf(bytes: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return length;
}

function encode(changes: readonly StoreChange[]): Buffer {
  const pieces = changes.flatMap((change) => {
    const [first, second] = change.type === "put" ? [change.key, change.value] : [change.from, change.to];
    return [Buffer.of(change.type === "put" ? 1 : 0), lengthOf(first), first, lengthOf(second), second];
  });
  const body = Buffer.concat(pieces);
  return Buffer.concat([lengthOf(body), checksum(body), body]);
}

/** Returns the body of the record at a position, if it is complete. */
function recordAt(log: Buffer, at: number): Buffer | undefined {
  const start = at + RECORD_HEADER;
  if (start > log.length) return undefined;
  const body = log.subarray(start, start + log.readUInt32BE(at));
  return checksum(body).equals(log.subarray(at + 4, start)) ? body : undefined;
}

/** Returns whether a mark follows the bad record with which `rest` begins. Its length may be wrong. */
function isMarked(rest: Buffer): boolean {
  if (rest.length <= RECORD_HEADER) return false;
  return rest.includes(MARK, RECORD_HEADER + rest.readUInt32BE(0)) || rest.subarray(-MARK.length).equals(MARK);
}

function decode(body: Buffer): StoreChange[] {
  const changes: StoreChange[] = [];
  let at = 0;
  // A copy, so that a row does not keep the whole log in memory.
  const bytes = () => new Uint8Array(body.subarray(at + 4, (at += 4 + body.readUInt32BE(at))));
  while (at < body.length) {
    const [isPut, first, second] = [body[at++] === 1, bytes(), bytes()];
    changes.push(
      isPut ? { type: "put", key: first, value: second, secret: false } : { type: "delete", from: first, to: second },
    );
  }
  return changes;
}
