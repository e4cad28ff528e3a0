// The names and the presence of accounts.

import { type Signal, signal } from "@preact/signals";
import type { Account, Presence, Status } from "rove-client";
import { isOver } from "../base/clock.ts";
import { formatMoment } from "../base/format.ts";
import { isEnglish, t } from "../base/language.ts";
import { ignore } from "./errors.ts";
import { useFeed } from "./hooks.ts";
import { client, connection } from "./session.ts";

/** 10 s: the client has its own cache, so this only saves a call for each drawing. */
const FRESH_MS = 10_000;

const known = new Map<string, { account: Signal<Account>; loadedMs: number }>();

/** Returns an account, at first without names. A component that calls it is drawn again. */
export function accountOf(id: string, maxAgeMs = FRESH_MS): Account {
  const entry = known.get(id) ?? { account: signal({ id, handle: "", name: "", isDeleted: false }), loadedMs: 0 };
  known.set(id, entry);
  if (Date.now() - entry.loadedMs >= maxAgeMs) {
    entry.loadedMs = Date.now();
    client.accountInfo(id).then((account) => (entry.account.value = account), ignore);
  }
  return entry.account.value;
}

/** Returns the name of an account for a sentence. Only English has one "you" for all sentences. */
export function nameOf(id: string, self = isEnglish() ? t("you") : ""): string {
  return id === client.account && self ? self : accountOf(id).name || t("Somebody");
}

/** Returns whether the handle is a random one, as users of a backend have. It tells nothing. */
export function goesByName({ name, handle }: Account): boolean {
  return name !== handle && /^u[\da-f]{16}$/.test(handle);
}

/** Returns the handle, or the app's id for a user of a backend, whose handle is random. */
export function usernameOf({ handle, userId }: Pick<Account, "handle" | "userId">): string {
  return userId && /^u[\da-f]{16}$/.test(handle) ? userId : handle;
}

/** Watches up to 100 accounts: two such lists stay below the limit of the client. */
export function usePresence(accounts: readonly string[]): Map<string, Presence> {
  const watched = accounts.slice(0, 100).sort();
  const { items = [] } = useFeed(() => client.presence(watched), [watched.join()]);
  // Without a connection, nobody reports that an account has left.
  const current = connection.value.status === "connected" ? items : items.filter(({ isOnline }) => !isOnline);
  return new Map(current.map((presence) => [presence.account, presence]));
}

/** Returns the status of a profile or a presence, until it ends. */
export function statusOf({ status }: { status?: Status } = {}): Status | undefined {
  return isOver(status?.untilMs) ? undefined : status;
}

export function describePresence(presence?: Presence): string {
  const seen = presence?.lastSeenMs && t("last seen {time}", { time: formatMoment(presence.lastSeenMs) });
  return [presence?.isOnline ? t("online") : seen, statusOf(presence)?.text].filter(Boolean).join(" · ");
}
