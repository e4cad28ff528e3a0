// The library in React Native. Each port is a client of the C API.

import type { LogInOptions, Options } from "rove-client/portable";
import { type Files, type Port, RoveError, Turns } from "rove-client/porting";
import { decode, encode } from "./json.ts";
import NativeRove, { type Spec } from "./NativeRove.ts";
import { pathOf } from "./uri.ts";

/** Names the store of the adapter for Android or iOS, whose path only that adapter knows. */
const APP_STORE = "rove:app";
const NO_TAG = new Uint8Array();

const logIns = new Turns();
/** The user whose login has begun last, by the store. A store serves one user at a time. */
const wantedUsers = new Map<string | undefined, string>();

export const checksPins: boolean = true;

export async function openPort(options: LogInOptions, _files: Files, _isShared: boolean): Promise<Port> {
  const native = NativeRove;
  if (!native) {
    const message = "the app lacks the native code of rove-react-native; build it again, Expo Go cannot load it";
    throw new RoveError({ kind: "internal", message });
  }
  const { app, deviceName, askAboutReaders } = options;
  // The classes of client-lib/web add fields that only the wasm needs.
  const ignoreUnknownFields = true;
  const store = storePath(options);
  const client = native.open(encode({ store, app, deviceName, askAboutReaders, ignoreUnknownFields }));
  return {
    async call(name, { signal, ...args }) {
      // A login whose token comes late must not close the client of the next user.
      if (args.userId !== undefined && args.userId !== wantedUsers.get(options.store)) {
        throw new RoveError({ kind: "closed", message: "the app has logged in another user meanwhile" });
      }
      return call(native, client, name, args, signal as AbortSignal | undefined);
    },
    close: () => new Promise((resolve) => native.close(client, () => resolve())),
  };
}

function call(native: Spec, client: number, name: string, args: object, signal?: AbortSignal): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const cancel = () => native.cancel(client, number);
    const number = native.call(client, name, encode(args), (isError, json) => {
      signal?.removeEventListener("abort", cancel);
      if (isError) reject(decode(json));
      else resolve(decode(json));
    });
    signal?.addEventListener("abort", cancel);
  });
}

function storePath({ store = APP_STORE }: Options): string | undefined {
  if (store === APP_STORE) return undefined;
  const path = pathOf(store);
  if (path) return path;
  const message = `the store "${store}" is no absolute path; leave \`store\` out to use the store of the app`;
  throw new RoveError({ kind: "invalidInput", code: "invalidArgument", message });
}

export function onLogIn(_listener: () => void, _options: Options): () => void {
  return () => {};
}

export function onStoreState(_listener: unknown, _options: Options): () => void {
  return () => {};
}

/** The native library is never replaced during a call, so no call is repeated. */
export const newTag = (): Uint8Array => NO_TAG;

// The native library chooses the store of each user itself.

export const storeName = (options: Options): string | undefined => options.store ?? APP_STORE;
export const ownStore = async (named: string, _userId: string): Promise<string> => named;
export const hasStore = async (_store: string): Promise<boolean> => true;

/** Runs `work` after the earlier logins of this user. Those of other users fail. */
export function inTurn<T>(store: string, work: () => Promise<T>, userId: string): Promise<T> {
  wantedUsers.set(store, userId);
  return logIns.take(JSON.stringify([store, userId]), work);
}
