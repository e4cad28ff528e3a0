// The main list of conversations, which the title of the tab and several dialogs use.

import { effect, signal } from "@preact/signals";
import type { ConversationSummary } from "rove-client";
import { t } from "../ui/language.ts";
import { announce } from "../ui/notices.tsx";
import { ignore } from "./errors.ts";
import { follow } from "./hooks.ts";
import { route } from "./route.ts";
import { client } from "./session.ts";

export const conversations = signal<readonly ConversationSummary[]>([]);
/** The requests and invitations that wait for an answer. */
export const requests = signal<readonly ConversationSummary[]>([]);

export function titleOf(summary: ConversationSummary): string {
  return summary.isNotes ? t("Notes") : summary.title || (summary.kind === "direct" ? "…" : t("Unnamed group"));
}

export function isMuted({ notify, notifyUntilMs = Infinity }: ConversationSummary): boolean {
  return (notify === "muted" || notify === "mentions") && notifyUntilMs > Date.now();
}

function wantsAttention(summary: ConversationSummary): boolean {
  if (!isMuted(summary) && summary.unread > 0) return true;
  return summary.notify !== "muted" && summary.unreadMentions.length > 0;
}

/** Keeps both lists, the title and the badge up to date. Returns a function that stops. */
export function followConversations(): () => void {
  const feed = client.conversations();
  follow(feed, (list) => {
    const waiting = list.filter(wantsAttention);
    const before = new Map(conversations.value.map(({ id, unread }) => [id, unread]));
    const news = waiting.find(({ id, unread }) => unread > (before.get(id) ?? unread));
    if (news && news.id !== route.value.conversation) announce(t("New message in {title}", { title: titleOf(news) }));
    conversations.value = list;
  });
  const asking = client.conversations("requests");
  follow(asking, (list) => (requests.value = list));
  const stop = effect(() => {
    const count = conversations.value.filter(wantsAttention).length + requests.value.length;
    document.title = count ? t("({count}) Rove", { count }) : "Rove";
    navigator.setAppBadge?.(count).catch(ignore);
  });
  return () => (stop(), feed.close(), asking.close());
}
