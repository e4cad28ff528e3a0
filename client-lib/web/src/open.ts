// The way to an engine. `#platform` is the `platform.ts` of browsers, of Node or of React Native.

import * as platform from "#platform";
import type { Port } from "./port.ts";
import type { Carrier } from "./types.ts";

/** The options of a client. If several tabs share a store, those of the leading tab count. */
export interface Options {
  /**
   * Where the device keeps its account and its conversations. Use one store for each account;
   * `logInAsUser` does that by itself.
   *
   * - In a browser, the name of an IndexedDB database. The default is `rove`.
   * - In Node, a directory, which is created if needed. Without one, everything stays in memory.
   * - In React Native, leave it out: only the app's own store has background sending and push. A
   *   further store is the absolute path of a file.
   */
  readonly store?: string;
  /** The name and version of the app, for the server's logs. At most 64 bytes. */
  readonly app?: string;
  /** The transports to use, if the platform has them. By default and in React Native, all. */
  readonly carriers?: readonly Carrier[];
  /**
   * Sets how posts treat a new reader of a group whose other readers were all verified. By default
   * they wait, and `posted` fails with the risk `newReader`. With true, the app asks the user about
   * `unaccepted` of `Readers`, so `posted` waits too. With false, posts go to all readers.
   */
  readonly askAboutReaders?: boolean;
  /**
   * An outgoing proxy for Node: `http[s]://[user:password@]host:port`. The client tries the direct
   * path beside it. Other platforms ignore this option, and use the system's proxy.
   */
  readonly proxy?: string;
}

/** The files that the library loads. By default, it looks for them beside its own script. */
export interface Files {
  /**
   * The URL of `rove-client/worker.js`, or a function that starts it as a module. For a URL, the
   * library creates the Trusted Types policy `rove`. Node has no worker.
   */
  readonly worker?: string | URL | (() => Worker);
  /** The URL of `rove-client/rove.wasm`. In Node, its path. */
  readonly wasm?: string | URL;
  /**
   * The URL of `rove-client/rove-encryption.wasm`. In Node, its path. The library loads it only
   * when the device has keys for encryption, or is about to get them.
   */
  readonly encryptionWasm?: string | URL;
}

let files: Files = {};

/** Tells the library where a bundler has put its files. Call it before the first client opens. */
export function configure(where: Files): void {
  files = where;
}

/**
 * Calls `listener` when another tab has logged in with this store, so that a login screen can call
 * `Client.open`. Returns a function that stops this. In Node, the listener is never called.
 */
export function onLogIn(listener: () => void, options: Options = {}): () => void {
  return platform.onLogIn(listener, options);
}

/**
 * Whether the browser keeps what the client writes.
 * - `working`: The last write has succeeded.
 * - `full`: The disk or the site's quota is full. The client repeats the write each second.
 * - `failing`: Writes fail for another reason, and are repeated too.
 * - `deleted`: The browser or the user has deleted the store. Close the client, and log in again.
 */
export type StoreState = "working" | "full" | "failing" | "deleted";

/**
 * Calls `listener` with the state of an open store, at least for each change. Returns a function
 * that stops this. The listener is only called in browsers.
 */
export function onStoreState(listener: (state: StoreState) => void, options: Options = {}): () => void {
  return platform.onStoreState(listener, options);
}

/** @internal */
export function openPort(options: Options, isShared = false): Promise<Port> {
  return platform.openPort(options, files, isShared);
}
