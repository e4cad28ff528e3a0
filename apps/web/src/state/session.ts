// The client of this tab, from the login to the log-out.

import { signal } from "@preact/signals";
import {
  Client,
  type ConnectionState,
  type Loss,
  type Policy,
  type RoveError,
  type StoreState,
  onLogIn,
  onStoreState,
} from "rove-client";
import { t } from "../base/language.ts";
import { forgetPush, isPushOn } from "../platform/push.ts";
import { ALERTS } from "../platform/shared.ts";
import { remember } from "../platform/storage.ts";
import { RETRY_MS, ignore } from "./errors.ts";

/** A key of `localStorage`. It chooses the first screen before the store is open. */
export const LOGGED_IN = "loggedIn";
/** A key of `localStorage`: the writing that closed pages could not save. */
export const UNSAVED = "unsaved";
/** The database with the files that are attached, but not sent. */
export const TRAYS = "trays";
/** A key of `localStorage`: the browser has deleted the store, and nobody has logged in since. */
const EVICTED = "evicted";
/** A key of `sessionStorage`: why the last session of this tab has ended. */
const FAREWELL = "farewell";
/** The key in `sessionStorage` of the searches of this tab. */
export const SEARCHES = "searches";

/** The options of every client of this page. */
export const OPTIONS = { askAboutReaders: true };

/** Only set in the phase `loggedIn`. */
export let client: Client;
/** The time at which this tab got its client. Earlier messages are history. */
export let beganMs: number;
export const phase = signal<"opening" | "loggedOut" | "loggedIn">(localStorage[LOGGED_IN] ? "opening" : "loggedOut");
export const connection = signal<ConnectionState>({ status: "connecting" });
/** An error that makes the whole page unusable. */
export const failure = signal<unknown>();
export const storeState = signal<StoreState>("working");
/** Counts the ends of trouble with the store. A read that has failed then succeeds. */
export const storeRecoveries = signal(0);
/** True while the worker or the wasm cannot be downloaded. */
export const isStalled = signal(false);
export const isVisible = signal(!document.hidden);
/** The account that was logged out in this browser, and what only its store has. */
export const kept = signal<{ handle: string; loss: Loss }>();
/** Resolves when `kept` is known. */
export let resumed: Promise<void>;

/** The last known policy of the server. It is stored, so that no button flashes at the start. */
const policy = signal<Partial<Policy>>(JSON.parse(localStorage.policy ?? "{}"));

/** Returns whether the server lets its users do this. A component that calls it is drawn again. */
export const may = (action: keyof Policy) => policy.value[action] !== false;

/** Returns whether the server lists its people and open groups. An unknown policy means no. */
export const isTeam = () => !!policy.value.browse;

export const farewell = sessionStorage.getItem(FAREWELL);
sessionStorage.removeItem(FAREWELL);

/** True while this tab ends the session itself. The state `closed` is then no news. */
let isLeaving = false;

document.addEventListener("visibilitychange", () => (isVisible.value = !document.hidden));

// Another tab has logged in.
onLogIn(() => phase.value === "loggedOut" && void resumeSession());

onStoreState((state) => {
  if (phase.value !== "loggedIn" || isLeaving) return;
  if (state === "working" && storeState.value !== state) storeRecoveries.value++;
  storeState.value = state;
  if (state !== "deleted") return;
  isLeaving = true;
  remember(EVICTED, "yes");
  void restart("");
});

/** Opens the store, if it has an account. */
export function resumeSession(): Promise<void> {
  return (resumed = resume());
}

async function resume(): Promise<void> {
  try {
    const opened = await Client.open(OPTIONS).finally(() => (isStalled.value = false));
    if (await opened.isLoggedIn()) return begin(opened);
    kept.value = { handle: opened.userId ?? opened.handle, loss: await opened.prepareLogOut() };
    await opened.close();
    if (phase.value === "opening") phase.value = "loggedOut";
  } catch (error) {
    const { kind } = error as RoveError;
    if (kind === "offline") {
      isStalled.value = true;
      await new Promise((done) => setTimeout(done, RETRY_MS));
      // The browser's cache may have kept the page of a portal.
      await fetch(ASSETS["worker.js"], { cache: "reload" })
        .then((it) => it.blob())
        .catch(ignore);
      return resume();
    }
    if (kind !== "loggedOut") failure.value = error;
    else if (phase.value !== "loggedIn") {
      // A log-out removes this key.
      if (localStorage[LOGGED_IN]) remember(EVICTED, "yes");
      if (localStorage[LOGGED_IN] || localStorage[EVICTED]) storeState.value = "deleted";
      forgetAccount();
      phase.value = "loggedOut";
    }
  }
}

/** Shows the conversations of a client that has logged in. */
export function begin(opened: Client): void {
  if (phase.value === "loggedIn") return void opened.close();
  client = opened;
  beganMs = Date.now();
  remember(LOGGED_IN, "yes");
  localStorage.removeItem(EVICTED);
  storeState.value = "working";
  phase.value = "loggedIn";
  isVisible.subscribe((value) => client.setForeground(value));
  void followConnection();
}

async function followConnection(): Promise<void> {
  for await (const state of client.states()) {
    connection.value = state;
    if (state.status === "connected") loadPolicy().catch(ignore);
  }
  if (isLeaving) return;
  const { code = "none" } = client.state;
  if (code === "none") return restart("");
  if (code === "internal") return void (failure.value = new Error(t("The client has stopped.")));
  // The store stays: it may have the only copy of messages, and a suspension may end.
  phase.value = "opening";
  await client.close().catch(console.error);
  await restart(t("This device was logged out, or the account is suspended. Log in again to continue."), true);
}

async function loadPolicy(): Promise<void> {
  policy.value = (await client.policy()) ?? policy.value;
  localStorage.policy = JSON.stringify(policy.value);
}

/** Deletes what the page keeps beside the client's store. */
export function forgetAccount(): void {
  localStorage.removeItem(LOGGED_IN);
  localStorage.removeItem(UNSAVED);
  indexedDB.deleteDatabase(TRAYS);
}

export type Proof = { password: string } | { idToken: string };

/** Ends the session with `end`, which returns the notice for the login screen. */
export async function leave(end: () => Promise<string>, hasStore = false): Promise<void> {
  isLeaving = true;
  // If the next start completes the logout, it must not blame the browser for the empty store.
  if (!hasStore) localStorage.removeItem(LOGGED_IN);
  try {
    const reason = await end();
    if (!hasStore) forgetAccount();
    await restart(reason, hasStore);
  } catch (error) {
    remember(LOGGED_IN, "yes");
    throw error;
  } finally {
    isLeaving = false;
  }
}

/** Loads the page again, so that nothing of the account stays in memory. */
async function restart(reason: string, hasStore = false): Promise<void> {
  if (isPushOn.value || localStorage[ALERTS]) await forgetPush().catch(console.error);
  localStorage.removeItem(ALERTS);
  if (!hasStore) localStorage.removeItem(LOGGED_IN);
  sessionStorage.removeItem(SEARCHES);
  sessionStorage[FAREWELL] = reason;
  void navigator.clearAppBadge?.().catch(() => {});
  history.replaceState(null, "", "/");
  location.reload();
}
