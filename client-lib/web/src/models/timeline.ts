// The state and the actions of a timeline.

import type { Client } from "../client.ts";
import type { Conversation, Post } from "../conversation.ts";
import type { RoveError } from "../error.ts";
import type { Feed } from "../feed.ts";
import type { StreamedMessage, TimelineItem } from "../types.ts";
import { withConversation } from "./pending.ts";
import { Reading, type Sight } from "./reading.ts";
import { Scope, hasKind, toError } from "./scope.ts";
import { NONE, Store } from "./store.ts";

/** 50: the items with which a timeline begins and by which it grows, several screens. */
const PAGE = 50;

/** 100: the items around a position at which a timeline opens, a few screens on each side. */
const AROUND = 100;

/** 200 ms: the item of an ended answer comes a few milliseconds later, unless it was withdrawn. */
const ITEM_WAIT_MS = 200;

/**
 * The place at which a timeline opens. Without an unread message, `unread` means `newest`. A number
 * is a position, which a thread ignores.
 */
export type TimelineStart = "unread" | "newest" | number;

export interface TimelineState {
  /** Oldest first, with unsent messages at the end. Unchanged items stay the same objects. */
  readonly items: readonly TimelineItem[];
  /** The messages that the backend is still writing. Show them after `items`. */
  readonly streamed: readonly StreamedMessage[];
  /** False until `items` comes from the store. */
  readonly isLoaded: boolean;
  /** Grows when the list opens at a new place. Then scroll to `firstUnread`, or to the end. */
  readonly jumps: number;
  /** The id of the item at which the list has opened, if that was unread. */
  readonly firstUnread: string | undefined;
  readonly hasOlder: boolean;
  /** True if the list lacks the newest items, because it has opened earlier or holds 1,000. */
  readonly hasNewer: boolean;
  readonly isLoadingOlder: boolean;
  /** True if unread messages lie above the screen. Then offer `showUnread` and `markRead`. */
  readonly hasUnseen: boolean;
  /** The last failure, until the next action or `clearError`. */
  readonly error: Error | undefined;
}

/** These functions stay the same for one conversation. They report a failure in `error`. */
export interface TimelineActions {
  /** Adds older items. Call it whenever the top of the list is on the screen. */
  readonly loadOlder: () => void;
  /** Adds newer items. Call it whenever the bottom of the list is on the screen. */
  readonly loadNewer: () => void;
  /** Opens the list at the first unread message, or else at its end. */
  readonly showUnread: () => void;
  /** Opens the list at its end. The messages that this skips stay unread. */
  readonly showNewest: () => void;
  /**
   * Reports the items on the screen, and whether the window has the focus. Call it when either
   * changes. The items become read, unless the user has not seen an earlier message.
   */
  readonly setVisible: (items: readonly TimelineItem[], hasFocus: boolean) => void;
  /** Marks all items and all earlier messages as read, also those that the user has not seen. */
  readonly markRead: () => void;
  /** Reacts to a message. An empty text removes the own reactions. */
  readonly react: (item: TimelineItem, text: string) => void;
  /** Adds this reaction, or removes it if it is one of the user's. Their other reactions stay. */
  readonly toggleReaction: (item: TimelineItem, text: string) => void;
  /** Deletes a message for all members. */
  readonly remove: (item: TimelineItem) => void;
  /** Sends a refused message again. */
  readonly retry: (item: TimelineItem) => void;
  /** Removes a message that is refused or not sent yet. */
  readonly cancel: (item: TimelineItem) => void;
  /** Asks the backend to stop a message of `streamed`. */
  readonly stop: (message: StreamedMessage) => void;
  readonly clearError: () => void;
}

interface TimelineSource {
  readonly client: Client;
  readonly conversation: Conversation;
  readonly thread?: number;
}

const NOT_LOADED: TimelineState = {
  items: NONE,
  streamed: NONE,
  isLoaded: false,
  jumps: 0,
  firstUnread: undefined,
  hasOlder: false,
  hasNewer: false,
  isLoadingOlder: false,
  hasUnseen: false,
  error: undefined,
};

function sightOf(items: readonly TimelineItem[]): Sight | undefined {
  const positions = items.flatMap((item) => item.position ?? []);
  return positions.length > 0 ? { first: Math.min(...positions), last: Math.max(...positions) } : undefined;
}

/**
 * Returns the texts for `Conversation.react` that add a reaction of an account, or remove it. The
 * client can only remove all reactions of the account, so the others are sent again.
 */
export function toggledReactions({ reactions }: TimelineItem, account: string, text: string): string[] {
  const own = reactions.filter((reaction) => reaction.account === account).map((reaction) => reaction.text);
  return own.includes(text) ? ["", ...own.filter((other) => other !== text)] : [text];
}

export class TimelineModel {
  readonly store: Store<TimelineState> = new Store(NOT_LOADED);
  readonly #source: TimelineSource | undefined;
  /** The scope of the feed, which each jump replaces. Absent while no component is mounted. */
  #feedScope: Scope | undefined;
  #feed: Feed<TimelineItem> | undefined;
  /** The id of the item beyond which each end is loading. */
  #loading: { older?: string; newer?: string } = {};
  readonly #reading = new Reading(
    async (first, last) => !!(await this.#source?.conversation.markSeen(first, last, this.#source.thread)),
    (hasUnseen) => this.store.update({ hasUnseen }),
  );
  /** The newest streamed messages. The state may still have one that has ended. */
  #streamed: readonly StreamedMessage[] = NONE;

  readonly actions: TimelineActions = {
    loadOlder: () => this.load("older"),
    loadNewer: () => this.load("newer"),
    showUnread: () => this.jump("unread"),
    showNewest: () => this.jump("newest"),
    setVisible: (items, hasFocus) => this.see(hasFocus ? sightOf(items) : undefined),
    markRead: () => this.#markRead(),
    react: (item, text) => this.#act((chat) => chat.react(item.id, text).then(this.#reportRefusal)),
    toggleReaction: (item, text) => this.#toggleReaction(item, text),
    remove: (item) => this.#act((chat) => chat.delete(item.id).then(this.#reportRefusal)),
    retry: (item) => this.#act((chat) => chat.retry(item.id)),
    cancel: (item) => this.#act((chat) => chat.cancel(item.id)),
    stop: (message) => this.#act((chat) => chat.stopStreamed(message.id)),
    clearError: () => this.store.update({ error: undefined }),
  };

  constructor(source: TimelineSource | undefined) {
    this.#source = source;
  }

  /** Follows the conversation. Returns a function that stops this. */
  start(start: TimelineStart): () => void {
    const scope = new Scope();
    if (!this.#source) return scope.close;
    const { conversation, thread } = this.#source;
    const showStreamed = (all: readonly StreamedMessage[]): void => {
      const streamed = all.filter((message) => message.thread === thread);
      const hasEnded = this.store.get().streamed.some((shown) => !streamed.some(({ id }) => id === shown.id));
      this.#streamed = streamed;
      // Its item replaces an ended message in one step, so that the list does not shrink meanwhile.
      if (hasEnded) void scope.pause(ITEM_WAIT_MS).then(() => this.store.update({ streamed: this.#streamed }));
      else this.store.update({ streamed });
    };
    scope.follow(() => scope.read(conversation.streamedMessages(), showStreamed), this.#fail);
    this.#open(this.#source, start);
    scope.onClose(() => {
      this.#feedScope?.close();
      this.#feedScope = undefined;
      this.#reading.see(undefined);
    });
    return scope.close;
  }

  /** Opens the list at another place. The old items stay until the new ones arrive. */
  jump(start: TimelineStart): void {
    if (!this.#source || !this.#feedScope) return;
    this.actions.clearError();
    this.#open(this.#source, start);
  }

  /** Adds items at one end, unless they are on their way. */
  load(end: "older" | "newer", count: number = PAGE): void {
    const feed = this.#feed;
    const scope = this.#feedScope;
    if (!feed || !scope || (end === "older" ? !feed.hasOlder : feed.isNewest)) return;
    const loading = this.#loading;
    const edge = feed.items[end === "older" ? 0 : feed.items.length - 1]?.id ?? "";
    if (loading[end] === edge) return;
    const setLoading = (id: string | undefined): void => {
      loading[end] = id;
      if (scope.isOpen) this.store.update({ isLoadingOlder: loading.older !== undefined });
    };
    const finish = (): void => {
      if (loading[end] === edge) setLoading(undefined);
    };
    setLoading(edge);
    scope.follow(
      () => feed[end](count).then(finish),
      (error) => {
        this.#fail(error);
        finish();
      },
    );
  }

  /** Like `setVisible`, for a view that knows how the user has moved. */
  see(sight: Sight | undefined): void {
    if (this.#feedScope) this.#reading.see(sight);
  }

  readonly #fail = (thrown: unknown): void => {
    if (!hasKind(thrown, "closed")) this.store.update({ error: toError(thrown) });
  };

  /** A refused reaction or deletion has no item that could show the refusal. */
  readonly #reportRefusal = (post: Post): void => {
    post.posted().catch((error: RoveError) => {
      if (error.kind === "refused" && error.code !== "cancelled") this.#fail(error);
    });
  };

  #open({ conversation, thread }: TimelineSource, start: TimelineStart): void {
    const scope = new Scope();
    const jumps = this.store.get().jumps + 1;
    const openFeed = (): Feed<TimelineItem> => {
      if (start === "unread") return conversation.unreadTimeline(thread, PAGE);
      if (thread !== undefined) return conversation.thread(thread);
      return start === "newest" ? conversation.timeline(PAGE) : conversation.timelineAt(start, AROUND);
    };
    this.#feedScope?.close();
    this.#feedScope = scope;
    this.#feed = undefined;
    this.#loading = {};
    this.store.update({ isLoadingOlder: false });
    scope.follow(() => {
      const feed = openFeed();
      return scope.read(feed, (items) => {
        const { hasOlder, isNewest, firstUnread } = feed;
        this.#feed = feed;
        const streamed = this.#streamed;
        this.store.update({ items, streamed, isLoaded: true, jumps, hasOlder, hasNewer: !isNewest, firstUnread });
        // A message on the screen may have been decrypted now.
        if (this.store.get().hasUnseen) this.#reading.repeat();
      });
    }, this.#fail);
  }

  #markRead(): void {
    const posted = this.store.get().items.filter((item) => item.position !== undefined);
    const newest = posted[posted.length - 1];
    const thread = this.#source?.thread;
    if (!newest) return;
    this.#act(async (chat) => {
      await (thread === undefined ? chat.markRead(newest.id) : chat.markThreadRead(thread, newest.position!));
      this.store.update({ hasUnseen: false });
    });
  }

  #toggleReaction(item: TimelineItem, text: string): void {
    const texts = toggledReactions(item, this.#source?.client.account ?? "", text);
    this.#act(async (chat) => {
      for (const each of texts) this.#reportRefusal(await chat.react(item.id, each));
    });
  }

  #act(action: (chat: Conversation) => Promise<unknown>): void {
    if (!this.#source) return;
    this.actions.clearError();
    withConversation(this.#source.client, this.#source.conversation.id, action).catch(this.#fail);
  }
}
