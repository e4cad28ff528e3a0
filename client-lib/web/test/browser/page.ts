// The script of the page in the browser tests. It uses the built package, as an app would.

import * as rove from "rove-client";
import { IndexedStore } from "../../src/browser/store.ts";
import * as files from "../support/files.ts";
import * as feeds from "../support/feeds.ts";
import * as contract from "../support/store-contract.ts";
import * as media from "./media.ts";
import { unusualPictures } from "./pictures.ts";

/** How many of the next workers of `cut-worker.ts` cannot open IndexedDB. */
let refusedWorkers = 0;

/** Chooses the worker's script, and returns the policy. The page may have one policy only. */
function useWorker(script: string) {
  const rules = { createScriptURL: (url: string) => url };
  const { trustedTypes } = globalThis as { trustedTypes?: { createPolicy<T>(name: string, rules: T): T } };
  const policy = trustedTypes?.createPolicy("rove", rules) ?? rules;
  const nextName = () => (refusedWorkers-- > 0 ? "refused" : "");
  rove.configure({ worker: () => new Worker(policy.createScriptURL(script), { type: "module", name: nextName() }) });
  return policy;
}

/** Makes the worker of `cut-worker.ts` lose its connections to IndexedDB, and waits for that. */
async function cutStore(how: "once" | "for good", laterWorkers = 0): Promise<void> {
  refusedWorkers = laterWorkers;
  const channel = new BroadcastChannel("cut");
  channel.postMessage(how);
  await media.eventOf(channel, "message");
  channel.close();
}

async function useServiceWorker(): Promise<void> {
  const policy = useWorker("/assets/worker.js");
  const controlled = new Promise((resolve) => (navigator.serviceWorker.oncontrollerchange = resolve));
  await navigator.serviceWorker.register(policy.createScriptURL("/sw.js"));
  if (!navigator.serviceWorker.controller) await controlled;
}

/** Counts the rows of a store whose keys begin with this byte. */
async function countRows(store: string, table: number): Promise<number> {
  const opening = indexedDB.open(store);
  await media.eventOf(opening, "success");
  const keys = IDBKeyRange.bound(Uint8Array.of(table), Uint8Array.of(table + 1));
  const count = opening.result.transaction("rows").objectStore("rows").count(keys);
  await media.eventOf(count, "success");
  opening.result.close();
  return count.result;
}

const helpers = {
  ...rove,
  ...feeds,
  ...files,
  ...contract,
  ...media,
  IndexedStore,
  countRows,
  cutStore,
  unusualPictures,
  useServiceWorker,
  useWorker,
};

declare global {
  /** What the tests use in a page, and what they keep there between their steps. */
  var app: typeof helpers & { client: rove.Client; chat: rove.Conversation; waiting: Promise<unknown> };
}

globalThis.app = helpers as typeof app;
