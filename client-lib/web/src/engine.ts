// The boundary to the wasm. The wasm decides, and a `Host` does the I/O.
//
// Each input is one call of the wasm, which returns a list of actions. The engine answers calls and
// keeps the timer itself, and gives all other actions to the host.

import type { Target } from "./calls.ts";
import { type Failure, RoveError, closed, toFailure, unreadable } from "./error.ts";
import { ExplainedObstacle, type Seen, explainedFacts } from "./obstacle.ts";
import type { Args, Examined, Removal } from "./port.ts";
import type { Carrier } from "./types.ts";
import { decode, encode } from "./values.ts";

/**
 * An action on a connection or a stream. The engine chooses their numbers, and uses each once. A
 * `code` is a number of the protocol's error registry.
 */
export type NetworkAction =
  /**
   * `origin` is the URL of a node; for `server` see `HttpRequest`. `connected` or `lost` follows.
   */
  | { type: "connect"; connection: number; origin: string; server: string; carrier: Carrier }
  /** Asks whether a node can be reached. `probeAnswered` follows if it answers within `waitMs`. */
  | { type: "probe"; probe: number; node: string; origin: string; waitMs: number }
  /** Ends a connection with its streams, or an attempt to connect. No event has to follow. */
  | { type: "disconnect"; connection: number; code: number }
  /** Opens a bidirectional stream. Streams must be opened in this order. Higher priority first. */
  | { type: "open"; connection: number; stream: number; priority: number }
  /** `sent` follows. The next `transmit` of the stream comes only after that. */
  | { type: "transmit"; stream: number; bytes: Uint8Array }
  /** Ends a stream after everything was sent, and stops reading it. */
  | { type: "finish"; stream: number }
  /** Abandons both directions of a stream. */
  | { type: "reset"; stream: number }
  /** Starts or stops reading a stream. A new stream is read. */
  | { type: "listen"; stream: number; on: boolean }
  | { type: "datagram"; connection: number; bytes: Uint8Array };

/**
 * An event of the network. The engine ignores those of connections and streams that it has ended.
 */
export type NetworkEvent =
  | { type: "probeAnswered"; probe: number; node: string }
  /** The handshake of WebTransport begins, and with it its head start. */
  | { type: "dialing"; connection: number }
  /** A step of the handshake is complete, so the attempt deserves more time. */
  | { type: "reached"; connection: number }
  /** Names the cause, in case the attempt fails. */
  | { type: "obstructed"; connection: number; seen: Seen }
  | { type: "connected"; connection: number }
  /**
   * A connection has ended, or could not be made. `code` is present if the server has closed it.
   */
  | { type: "lost"; connection: number; code?: number }
  /** Bytes of a stream, in pieces of any size. */
  | { type: "received"; stream: number; bytes: Uint8Array }
  | { type: "sent"; stream: number }
  /** The server has ended a stream. `code` is present if it has reset it or stopped reading it. */
  | { type: "ended"; stream: number; code?: number }
  | { type: "datagram"; connection: number; bytes: Uint8Array }
  /** The system has reported another network, or that it is online again. */
  | { type: "networkChanged" };

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  /** The address that the app has given. One with `rove://` may have pins. */
  readonly server: string;
  readonly headers: Record<string, string>;
  readonly body?: Uint8Array | Blob;
  /** Raises the limit of the answer's length. */
  readonly expectedBytes?: number;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** One request of an upload. Its body is a piece of a file in the vault. `Transferred` follows. */
export interface Transfer {
  readonly transfer: number;
  readonly target: Target;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly piece?: { readonly sha256: string; readonly start: number; readonly end: number };
}

/** It has no `status` if the request has failed. */
export interface Transferred {
  readonly type: "transferred";
  readonly transfer: number;
  readonly status?: number;
  readonly offset?: number;
  readonly isComplete?: boolean;
  readonly body?: Uint8Array;
  /** True if the vault does not have the piece. */
  readonly isFileLost?: boolean;
  /** The reason why there is no answer, if it is known. */
  readonly seen?: Seen;
}

export type FileAction =
  | ({ type: "transfer" } & Transfer)
  | { type: "abortTransfer"; transfer: number }
  /** Deletes a file from the vault. */
  | { type: "discardFile"; sha256: string }
  /** Deletes all other files from the vault. */
  | { type: "keepFiles"; hashes: string[] }
  /** Deletes the downloads whose paths begin with `prefix` from the cache. */
  | { type: "evictFiles"; prefix: string }
  /** Ends all work on files, and deletes them: the device has logged out. */
  | { type: "forgetFiles" };

/** A change of the store. Keys are ordered byte by byte, as IndexedDB orders binary keys. */
export type StoreChange<Value = Uint8Array> =
  /** `secret` marks the device's tokens and keys. A scan must return them as they were given. */
  | { type: "put"; key: Uint8Array; value: Value; secret: boolean }
  /** Deletes the keys from `from` up to, but not including, `to`. `from` is less than `to`. */
  | { type: "delete"; from: Uint8Array; to: Uint8Array; secret?: boolean };

/** The keys from `from` up to, but not including, `to`. `from` is less than `to`. */
export interface Scan {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** The greatest number of rows, at least 1. */
  readonly limit: number;
  /** If true, the scan begins with the last key, and returns the rows in descending order. */
  readonly reverse: boolean;
}

export type Row<Value = Uint8Array> = readonly [key: Uint8Array, value: Value];

/** An ordered map of bytes. A scan may run while a write is under way, but writes never overlap. */
export interface Store<Value = Uint8Array> {
  /** Applies the changes in their order, in one transaction. `durable` asks for a flush to disk. */
  write(changes: readonly StoreChange<Value>[], durable: boolean): Promise<void>;
  scan(scan: Scan): Promise<Row<Value>[]>;
}

/** The I/O of an engine. It repeats nothing, because the engine does. */
export interface Host {
  readonly store: Store;
  /** Carries out an action. Its results go to `Engine.handle`, at once or later. */
  network(action: NetworkAction): void;
  /** Carries out an action. Its result goes to `Engine.handle`. */
  files(action: FileAction): void;
  /** Makes one request, and rejects if nothing arrives for `silenceMs`. */
  http(request: HttpRequest, silenceMs: number): Promise<HttpAnswer>;
}

export interface EngineOptions {
  /** The name and version of the app, for the server's logs. At most 64 bytes. */
  readonly app?: string;
  /** The carriers that this platform has. */
  readonly carriers: readonly Carrier[];
  readonly isBrowser?: boolean;
  readonly askAboutReaders?: boolean;
}

type Action =
  | NetworkAction
  | { type: "answer"; id: number; value?: unknown; failure?: Failure }
  | { type: "write"; id: number; changes: StoreChange[]; durable: boolean }
  | ({ type: "scan"; id: number } & Scan)
  | ({ type: "http"; id: number; silenceMs: number } & HttpRequest)
  | { type: "files"; action: FileAction }
  | { type: "wake"; atMs: number };

interface Exports {
  readonly memory: WebAssembly.Memory;
  /** Makes room for the next input, and returns its address. */
  rove_input(length: number): number;
  /** Handles the input, and returns the length of the output. */
  rove_step(): number;
  /** Returns the address of the output. */
  rove_output(): number;
  /** Adds the input to the hash. */
  rove_hash(): void;
  /** Makes the hash the output, in hex, and returns its length. */
  rove_digest(): number;
  /** Examines the picture in the input, and returns the length of the output. */
  rove_picture(): number;
  /** Takes a step of the search for a location, and returns the length of the output. */
  rove_location(): number;
}

/** The limit of one call of `crypto.getRandomValues`. */
const RANDOM_BYTES = 65_536;

/** Tells the two builds apart: only the one with encryption has imports. */
export function hasEncryption(module: WebAssembly.Module): boolean {
  return WebAssembly.Module.imports(module).length > 0;
}

/** Gives OpenMLS its clock and its random numbers. */
async function instantiate(module: WebAssembly.Module): Promise<Exports> {
  const random = (start: number, length: number) => {
    const bytes = new Uint8Array(wasm.memory.buffer, start >>> 0, length >>> 0);
    for (let at = 0; at < bytes.length; at += RANDOM_BYTES) {
      crypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES));
    }
  };
  const { exports } = await WebAssembly.instantiate(module, { rove: { random, now: () => Date.now() } });
  const wasm = exports as unknown as Exports;
  return wasm;
}

/** The core's limit of a picture's file. */
const PICTURE_BYTES = 128 << 20;

/** Asks the core how to send a picture. It uses a new instance, because wasm memory only grows. */
export async function examinePicture(module: WebAssembly.Module, picture: Blob): Promise<Examined | undefined> {
  if (picture.size > PICTURE_BYTES) return undefined;
  const wasm = await instantiate(module);
  putInput(wasm, [new Uint8Array(await picture.arrayBuffer())]);
  return decode(outputOf(wasm, wasm.rove_picture())) as Examined | undefined;
}

/** 256 KiB: a read of a blob is slow, and a recording has a header every few kilobytes. */
const READ_AHEAD = 256 << 10;

/** Gives a new instance the parts of a file that it wants, until it has found all locations. */
export async function findLocation(module: WebAssembly.Module, data: Blob, name: string): Promise<Removal> {
  const wasm = await instantiate(module);
  let [at, read] = [0, new Uint8Array()];
  putInput(wasm, encode({ name, size: data.size }));
  for (;;) {
    const step = decode(outputOf(wasm, wasm.rove_location())) as Removal | { start: number; end: number };
    if ("patches" in step) return step;
    if (step.start < at || step.end > at + read.length) {
      at = step.start;
      read = new Uint8Array(
        await data
          .slice(at, Math.max(step.end, at + READ_AHEAD))
          .arrayBuffer()
          .catch(unreadable),
      );
    }
    putInput(wasm, [read.subarray(step.start - at, step.end - at)]);
  }
}

/** Hashes a file in pieces, which WebCrypto cannot. Each hash has its own instance of the wasm. */
export class Sha256 {
  private constructor(private readonly wasm: Exports) {}

  static async create(module: WebAssembly.Module): Promise<Sha256> {
    return new Sha256(await instantiate(module));
  }

  update(bytes: Uint8Array): void {
    putInput(this.wasm, [bytes]);
    this.wasm.rove_hash();
  }

  /** Returns the hash in hex. */
  finish(): string {
    return new TextDecoder().decode(outputOf(this.wasm, this.wasm.rove_digest()));
  }
}

function putInput(wasm: Exports, pieces: ArrayLike<number>[]): void {
  let at = wasm.rove_input(pieces.reduce((sum, piece) => sum + piece.length, 0)) >>> 0;
  // Each call may grow the memory, which replaces its buffer.
  const memory = new Uint8Array(wasm.memory.buffer);
  for (const piece of pieces) {
    memory.set(piece, at);
    at += piece.length;
  }
}

function outputOf(wasm: Exports, length: number): Uint8Array {
  return new Uint8Array(wasm.memory.buffer, wasm.rove_output() >>> 0, length);
}

/** The longest delay of `setTimeout`. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** The client of one store, for all tabs. */
export class Engine {
  readonly #wasm: Exports;
  readonly #host: Host;
  readonly #calls = new Map<number, { resolve(value: unknown): void; reject(error: RoveError): void }>();
  readonly #actions: Action[] = [];
  #isActing = false;
  #lastCall = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Why the engine has stopped. */
  #end: RoveError | undefined;

  private constructor(wasm: Exports, host: Host) {
    this.#wasm = wasm;
    this.#host = host;
  }

  /** Starts an engine. It loads the store, and connects when the first tab attaches. */
  static async start(module: WebAssembly.Module, host: Host, options: EngineOptions): Promise<Engine> {
    const engine = new Engine(await instantiate(module), host);
    engine.#step({ type: "start", ...options });
    return engine;
  }

  /** Makes a call of `Port` for a tab. It rejects with a `RoveError`. */
  call(tab: string, name: string, args: Args): Promise<unknown> {
    return this.#ask({ type: "call", tab, name, args });
  }

  /** Closes the feeds and conversations of a tab that has gone. Its waiting calls reject. */
  release(tab: string): void {
    this.#step({ type: "release", tab });
  }

  /** Rejects with the error that names an obstacle, in the same words as on other platforms. */
  explain(seen: Seen): Promise<never> {
    return this.#ask({ type: "explain", seen }).catch((error: RoveError) => {
      throw error.outage ? new ExplainedObstacle(error, seen) : error;
    }) as Promise<never>;
  }

  handle(event: NetworkEvent | Transferred): void {
    this.#step(event);
  }

  /**
   * Gives queued posts a second to be sent, ends the session, and waits for the store. Unanswered
   * calls then reject with the kind `interrupted`, so that other tabs repeat them.
   */
  async close(): Promise<void> {
    await this.#ask({ type: "close" }).catch(() => {});
    this.#stop(new RoveError({ ...toFailure(closed("the engine")), kind: "interrupted" }));
  }

  #ask(input: object): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#end) throw this.#end;
      const id = ++this.#lastCall;
      this.#calls.set(id, { resolve, reject });
      try {
        this.#step({ ...input, id });
      } catch (error) {
        this.#calls.delete(id);
        throw error;
      }
    });
  }

  /** Gives an input to the wasm. It throws only if the input cannot be encoded. */
  #step(input: object): void {
    if (this.#end) return;
    const random = crypto.getRandomValues(new Uint8Array(32));
    const pieces = encode({ ...input, clockMs: Math.floor(performance.now()), wallMs: Date.now(), random });
    try {
      for (const action of this.#exchange(pieces)) this.#actions.push(action);
      // The host may report an event at once. Its actions then follow those that wait here.
      if (this.#isActing) return;
      this.#isActing = true;
      for (const action of this.#actions) this.#act(action);
      this.#actions.length = 0;
      this.#isActing = false;
    } catch (thrown) {
      // After a panic, the state of the wasm is unknown.
      this.#stop(new RoveError({ kind: "internal", code: "internal", message: `the client has failed: ${thrown}` }));
    }
  }

  #exchange(pieces: ArrayLike<number>[]): Action[] {
    putInput(this.#wasm, pieces);
    return decode(outputOf(this.#wasm, this.#wasm.rove_step())) as Action[];
  }

  #act(action: Action): void {
    switch (action.type) {
      case "answer": {
        const call = this.#calls.get(action.id);
        this.#calls.delete(action.id);
        return action.failure ? call?.reject(new RoveError(action.failure)) : call?.resolve(action.value);
      }
      case "write":
        return void this.#report(action.id, () => this.#host.store.write(action.changes, action.durable));
      case "scan":
        return void this.#report(action.id, () => this.#host.store.scan(action));
      case "http":
        return void this.#report(action.id, async () => {
          const { status, body } = await this.#host.http(action, action.silenceMs);
          return { status, body };
        });
      case "files":
        return this.#host.files(action.action);
      case "wake":
        clearTimeout(this.#timer);
        this.#timer = setTimeout(
          () => this.#step({ type: "woke" }),
          Math.min(Math.ceil(action.atMs - performance.now()), MAX_DELAY_MS),
        );
        return;
      default:
        return this.#host.network(action);
    }
  }

  async #report(id: number, work: () => Promise<unknown>): Promise<void> {
    try {
      this.#step({ type: "done", id, value: await work() });
    } catch (thrown) {
      this.#step({ type: "done", id, error: toFailure(thrown).message, seen: explainedFacts(thrown) });
    }
  }

  #stop(reason: RoveError): void {
    this.#end ??= reason;
    clearTimeout(this.#timer);
    for (const call of this.#calls.values()) call.reject(this.#end);
    this.#calls.clear();
  }
}
