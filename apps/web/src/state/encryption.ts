// The keys of this device. Reading them does not load the wasm with encryption.

import { computed, signal } from "@preact/signals";
import type { EncryptionState } from "rove-client";
import { follow } from "./hooks.ts";
import { client } from "./session.ts";

/** What the device knows without the server. `off` can also mean that it needs a link. */
export const encryption = signal<EncryptionState>();

/** True if this device can post in encrypted conversations. */
export const hasKeys = computed(() => ["on", "registering"].includes(encryption.value?.status ?? ""));

/** Returns whether the user has verified the present keys of an account. */
export const isVerified = (account: string): boolean => !!encryption.value?.verifiedAccounts.includes(account);

/** Keeps `encryption` up to date. Returns a function that stops. */
export function followEncryption(): () => void {
  const feed = client.encryption();
  follow(feed, ([state]) => {
    // A browser that translates a page sends its texts to its maker.
    if (state && !["off", "unsupported"].includes(state.status)) document.documentElement.translate = false;
    encryption.value = state;
  });
  return () => feed.close();
}
