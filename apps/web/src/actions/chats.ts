// Finds conversations among all that the account has.

import { useMemo, useState } from "preact/hooks";
import type { ConversationOptions, ConversationSummary } from "rove-client";
import { t } from "../base/language.ts";
import { EVERY } from "../state/conversations.ts";
import { useFeed } from "../state/hooks.ts";
import { client } from "../state/session.ts";

/** The chats of a first list, and those that "Show more" adds. */
const PAGE = 50;

/**
 * Returns the chats that match a text. Until `isCurrent`, they are those of an earlier text, so
 * that the list does not flicker. `more` exists if there is another page.
 */
export function useChats(text: string, options: ConversationOptions) {
  const key = JSON.stringify([text, options]);
  const [wanted, setWanted] = useState({ key, count: PAGE });
  const count = wanted.key === key ? wanted.count : PAGE;
  const open = () => client.findConversations(text, { ...options, notesTitle: t("Notes"), limit: count + 1 });
  const current = useMemo(open, [key, count]);
  const { items = [], feed } = useFeed(() => current, [current]);
  const more = items.length > count ? () => setWanted({ key, count: count + PAGE }) : undefined;
  return { chats: items.slice(0, count), isCurrent: feed === current, more };
}

/** Returns the summaries of these conversations, by id. */
export function useSummaries(conversations: readonly string[]): Map<string, ConversationSummary> {
  const ids = [...new Set(conversations)].sort();
  const open = () => client.findConversations("", { filter: "anyStanding", ids, limit: EVERY });
  return new Map(useFeed(open, [ids.join()]).items?.map((summary) => [summary.id, summary]));
}
