// The titles of conversations, and the count in the title of the tab.

import { signal } from "@preact/signals";
import type { ConversationSummary } from "rove-client";
import { isOver } from "../base/clock.ts";
import { t } from "../base/language.ts";
import { ignore } from "./errors.ts";
import { follow } from "./hooks.ts";
import { client } from "./session.ts";

/** The limit of a feed that must have every match. */
export const EVERY = 1e9;

/** The number of requests and invitations that wait for an answer. */
export const requestCount = signal(0);

export function titleOf(summary: ConversationSummary): string {
  return summary.isNotes ? t("Notes") : summary.title || (summary.kind === "direct" ? "…" : t("Unnamed group"));
}

export function isMuted({ notify, notifyUntilMs = Infinity }: ConversationSummary): boolean {
  return (notify === "muted" || notify === "mentions") && !isOver(notifyUntilMs);
}

/** Keeps the count, the title and the badge up to date. Returns a function that stops. */
export function followConversations(): () => void {
  const feed = client.totalUnread();
  follow(feed, ([total]) => {
    requestCount.value = total!.requests;
    const count = total!.unmuted + total!.requests;
    document.title = count ? t("({count}) Rove", { count }) : "Rove";
    navigator.setAppBadge?.(count).catch(ignore);
  });
  return () => feed.close();
}
