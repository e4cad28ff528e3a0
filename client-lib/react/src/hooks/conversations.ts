// The list of conversations, and one open conversation.

import { useCallback, useMemo, useState } from "react";
import type { Client, Conversation, ConversationSummary, Filter, TotalUnread } from "rove-client";
import { NONE, RETRY_MS, type Scope, hasKind, toError } from "rove-client/models";
import { useClient } from "./provider.ts";
import { type Follower, useFollower } from "./store.ts";

/** 50: the conversations with which a list begins and by which it grows, several screens. */
const PAGE = 50;

export interface ConversationsOptions {
  /** `all` by default. */
  readonly filter?: Filter;
  /** Shows only the matches among all conversations, by title or name. */
  readonly search?: string;
}

export interface ConversationsResult {
  /** Favourites first, then by the newest message. Unchanged items stay the same objects. */
  readonly items: readonly ConversationSummary[];
  /** False until `items` comes from the store. Show "No conversations" only after that. */
  readonly isLoaded: boolean;
  /** True if `loadMore` may find more. */
  readonly hasMore: boolean;
  readonly error: Error | undefined;
  /** Extends the list. Call it whenever its end is on the screen. */
  readonly loadMore: () => void;
}

const NO_LIST: ConversationsResult = { items: NONE, isLoaded: false, hasMore: false, error: undefined, loadMore() {} };

/** Returns the conversations of the user. A new search keeps the old items until it has its own. */
export function useConversations({ filter = "all", search = "" }: ConversationsOptions = {}): ConversationsResult {
  const client = useClient();
  const follower: Follower<ConversationsResult> = useCallback(
    (scope, show) => {
      if (!client) return;
      const onError = (error: Error): void => show({ ...NO_LIST, error });
      scope.follow(() => followList(scope, client, { filter, search }, show), onError);
    },
    [client, filter, search],
  );
  return useFollower(follower, client) ?? NO_LIST;
}

function followList(
  scope: Scope,
  client: Client,
  { filter, search }: Required<ConversationsOptions>,
  show: (list: ConversationsResult) => void,
): Promise<void> {
  const feed = client.findConversations(search, { filter, limit: PAGE });
  // The length at which `older` has reached the end. A longer list may have more again.
  let wholeLength = PAGE - 1;
  let isLoading = false;
  const showItems = (error?: Error): void =>
    show({ items: feed.items, isLoaded: true, hasMore: feed.items.length > wholeLength, error, loadMore });
  function loadMore(): void {
    if (isLoading || !scope.isOpen) return;
    isLoading = true;
    const before = feed.items.length;
    const onLoaded = (isWhole: boolean): void => {
      if (isWhole) wholeLength = before + PAGE;
      showItems();
    };
    void feed
      .older(PAGE)
      .finally(() => (isLoading = false))
      .then(onLoaded, (thrown) => showItems(toError(thrown)));
  }
  return scope.read(feed, () => showItems());
}

/** Returns what is unread in all conversations, for a badge. */
export function useTotalUnread(): TotalUnread | undefined {
  const client = useClient();
  const follower: Follower<TotalUnread | undefined> = useCallback(
    (scope, show) => {
      if (client) scope.follow(() => scope.read(client.totalUnread(), ([total]) => show(total)));
    },
    [client],
  );
  return useFollower(follower);
}

/** Names a conversation by its id, or by the key that your backend has given to it. */
export interface ConversationName {
  readonly id?: string | undefined;
  /** It counts only without an `id`. */
  readonly key?: string | undefined;
}

export interface ConversationResult {
  /** Pass it to the other hooks. The hook closes it. */
  readonly conversation: Conversation | undefined;
  /** The title, the rights and the unread count. Present together with `conversation`. */
  readonly summary: ConversationSummary | undefined;
  /** After the kind `notFound`, the conversation opens by itself once the user is a member. */
  readonly error: Error | undefined;
  readonly retry: () => void;
}

type Opened = Omit<ConversationResult, "retry">;

const NOT_OPENED: Opened = { conversation: undefined, summary: undefined, error: undefined };

/** Keeps a conversation open while the component is mounted. Without a name, it opens none. */
export function useConversation({ id, key }: ConversationName = {}): ConversationResult {
  const client = useClient();
  const [attempt, setAttempt] = useState(0);
  const retry = useCallback(() => setAttempt((count) => count + 1), []);
  const follower: Follower<Opened> = useCallback(
    (scope, show) => {
      if (!client || (id ?? key) === undefined) return;
      const onError = (error: Error): void => {
        show({ ...NOT_OPENED, error });
        if (hasKind(error, "notFound")) scope.follow(() => awaitMembership(scope, client, { id, key }, retry));
      };
      scope.follow(() => followConversation(scope, client, { id, key }, show, retry), onError);
    },
    // Each attempt needs a new follower.
    [client, id, key, retry, attempt],
  );
  const opened = useFollower(follower) ?? NOT_OPENED;
  return useMemo(() => ({ ...opened, retry }), [opened, retry]);
}

async function followConversation(
  scope: Scope,
  client: Client,
  { id, key }: ConversationName,
  show: (opened: Opened) => void,
  retry: () => void,
): Promise<void> {
  const conversation = await (id === undefined ? client.conversationByKey(key!) : client.conversation(id));
  scope.onClose(() => conversation.close());
  let awaitsSuccessor = false;
  for await (const summary of conversation.summaries()) {
    show({ conversation, summary, error: undefined });
    // A backend can delete a conversation, and give its key to a new one.
    if (id !== undefined || summary.role !== "none" || awaitsSuccessor) continue;
    awaitsSuccessor = true;
    scope.follow(() => awaitMembership(scope, client, { key }, retry, conversation.id));
  }
}

/** Calls `onMember` when the conversation enters the list. A backend may create it a bit late. */
async function awaitMembership(
  scope: Scope,
  client: Client,
  name: ConversationName,
  onMember: () => void,
  exceptId?: string,
): Promise<void> {
  await scope.pause(RETRY_MS);
  const isNamed = ({ id, key }: ConversationSummary): boolean => (name.id ? id === name.id : key === name.key);
  return scope.read(client.conversations("anyStanding"), (items) => {
    if (items.some((summary) => isNamed(summary) && summary.role !== "none" && summary.id !== exceptId)) onMember();
  });
}
