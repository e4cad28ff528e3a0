// Joins an engine with the I/O of a platform.
//
// There are two builds of the wasm. A shell starts the small one, unless the store has keys. When a
// call needs encryption, the platform closes the shell, and starts another with the larger build.
// For the tabs, that is a takeover like any other.

import { Engine, type Host, type HttpAnswer, type HttpRequest, type Store, hasEncryption } from "./engine.ts";
import { RoveError, storeDetail } from "./error.ts";
import { FileService, type FileStorage } from "./files/service.ts";
import { type Dialer, Network } from "./network.ts";
import { seenIn } from "./obstacle.ts";
import type { Options } from "./open.ts";
import type { Args } from "./port.ts";
import { unlessSilent } from "./silence.ts";
import type { Carrier } from "./types.ts";

/** A store that one engine uses alone, until it is closed. */
export interface OpenStore extends Store {
  close(): Promise<void>;
}

/** What a platform can do on the network. */
export interface Io extends Dialer {
  readonly carriers: readonly Carrier[];
  readonly isBrowser?: boolean;
  /** Makes one request without cookies. A redirect is an answer. `progress` marks signs of life. */
  http(request: HttpRequest, signal: AbortSignal, progress?: () => void): Promise<HttpAnswer>;
}

/** How a platform changes to the wasm with encryption. */
export interface Upgrade {
  load(): Promise<WebAssembly.Module>;
  /** Closes the shell, and starts one with this module on the same store. */
  restart(module: WebAssembly.Module): Promise<unknown>;
}

export interface Shell {
  readonly hasEncryption: boolean;
  /** Makes a call of `Port` for a tab. */
  call(tab: string, name: string, args: Args): Promise<unknown>;
  /** Frees all that belongs to a tab that has gone. */
  release(tab: string): void;
  networkChanged(): void;
  /** Closes the engine, then its connections and its store. */
  close(): Promise<void>;
}

/** Starts an engine, which then owns the store. */
export async function startShell(
  module: WebAssembly.Module,
  { store, ...storage }: { readonly store: OpenStore } & FileStorage,
  io: Io,
  options: Options,
  upgrade: Upgrade,
): Promise<Shell> {
  const network = new Network(io, (event) => engine.handle(event));
  const http: Io["http"] = (request, signal, progress) =>
    io.http(request, signal, progress).catch((thrown) => engine.explain(seenIn(thrown, request.url)));
  const files = new FileService(module, storage, { ...io, http }, () => engine);
  const requests = new Set<AbortController>();
  const host: Host = {
    store,
    network: (action) => network.act(action),
    files: (action) => files.act(action),
    http(request, silenceMs) {
      const controller = new AbortController();
      requests.add(controller);
      const answer = unlessSilent(silenceMs, controller, (progress) => http(request, controller.signal, progress));
      return answer.finally(() => requests.delete(controller));
    },
  };

  let engine: Engine;
  try {
    const carriers = io.carriers.filter((carrier) => options.carriers?.includes(carrier) ?? true);
    if (carriers.length === 0) {
      const message = `this platform has none of these carriers; allow ${io.carriers.join(" or ")}`;
      throw new RoveError({ kind: "invalidInput", message });
    }
    const settings = { app: options.app, carriers, isBrowser: io.isBrowser, askAboutReaders: options.askAboutReaders };
    engine = await Engine.start(module, host, settings);
    // If the store cannot be read, the first tab learns the reason when it attaches.
    if (!hasEncryption(module) && (await engine.call("", "shell.hasKeys", {}).catch(() => false))) {
      module = await load(upgrade);
      engine = await Engine.start(module, host, settings);
    }
  } catch (error) {
    await store.close();
    throw error;
  }

  let isClosed = false;
  let restarted: Promise<unknown> | undefined;
  const loadEncryption = async () => {
    if (hasEncryption(module)) return;
    restarted ??= load(upgrade).then((larger) => isClosed || upgrade.restart(larger));
    // After a failure, this engine goes on, and the next call tries again.
    await restarted.finally(() => (restarted = undefined));
    throw new RoveError({ kind: "interrupted", message: "the client has loaded its encryption; try again" });
  };

  const close = async () => {
    isClosed = true;
    await engine.close();
    network.close();
    for (const request of requests) request.abort();
    await files.close();
    await store.close();
  };
  return {
    hasEncryption: hasEncryption(module),
    call: (tab, name, args) => (name === "loadEncryption" ? loadEncryption() : files.call(tab, name, args)),
    release: (tab) => (engine.release(tab), files.release(tab)),
    networkChanged: () => engine.handle({ type: "networkChanged" }),
    close,
  };
}

async function load(upgrade: Upgrade): Promise<WebAssembly.Module> {
  const module = await upgrade.load();
  if (hasEncryption(module)) return module;
  throw new RoveError({ kind: "internal", message: "`encryptionWasm` of `configure` is not rove-encryption.wasm" });
}

/** Returns the error for a store that cannot be opened. */
export function storeFailed(name: string, cause: unknown): RoveError {
  if (cause instanceof RoveError) return cause;
  const message = `the store ${name} cannot be opened: ${cause}`;
  return new RoveError({ kind: "storeFailed", message, detail: storeDetail(cause) });
}
