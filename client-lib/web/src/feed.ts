import type { Caller } from "./caller.ts";
import type { Changes, Feeds } from "./calls.ts";
import { type RoveError, closed } from "./error.ts";
import type { ArgsOf, ResultOf } from "./port.ts";

/** The name and the arguments of each feed whose items are of the type `T`. */
export type Shows<T> = {
  [N in keyof Feeds]: Feeds[N]["result"] extends T ? { readonly shows: N } & Feeds[N]["args"] : never;
}[keyof Feeds];

/** What all descriptions of feeds have in common. */
type Description = { readonly shows: keyof Feeds; readonly items?: number; readonly position?: number };

/**
 * A list that keeps itself up to date.
 *
 * ```ts
 * for await (const items of conversation.timeline()) render(items);
 * ```
 *
 * Each turn of the loop gets a new array, in which unchanged items are the same objects as before.
 * A slow loop skips versions. Leaving the loop closes the feed, and the loop ends when the feed or
 * the client is closed. A feed has one loop.
 */
export class Feed<T> implements AsyncIterable<readonly T[]> {
  readonly #caller: Caller;
  readonly #handle: number;
  /** What the feed shows. Every call contains it, so that a new engine can open the feed again. */
  readonly #shows: Description;
  /** The open feeds of the conversation, which closes them. */
  readonly #siblings: Set<Feed<unknown>> | undefined;
  #items: readonly T[] = [];
  #isNewest = true;
  #hasOlder = false;
  #firstUnread: string | undefined;
  #isClosed = false;

  /** @internal */
  constructor(caller: Caller, shows: Shows<T>, siblings?: Set<Feed<unknown>>) {
    this.#caller = caller;
    this.#handle = caller.newHandle();
    this.#shows = shows;
    this.#siblings = siblings?.add(this);
  }

  /** The list that the loop has received last. */
  get items(): readonly T[] {
    return this.#items;
  }

  /** True if `items` contains the newest item. New items then appear by themselves. */
  get isNewest(): boolean {
    return this.#isNewest;
  }

  /** True if this is a timeline in which `older` can load more. */
  get hasOlder(): boolean {
    return this.#hasOlder;
  }

  /** The id of the message at which `unreadTimeline` has opened. It stays when it is read. */
  get firstUnread(): string | undefined {
    return this.#firstUnread;
  }

  /**
   * Loads more conversations, or older items of a timeline. Returns whether the list then reaches
   * that end.
   *
   * A timeline has at most 1,000 items. If there are more, the newest ones leave it until `newer`.
   */
  older(count = 50): Promise<boolean> {
    return this.#call("older", { handle: this.#handle, count });
  }

  /** Loads newer items of a timeline. Returns whether it then contains the newest item. */
  newer(count = 50): Promise<boolean> {
    return this.#call("newer", { handle: this.#handle, count });
  }

  /** Closes the feed, and ends its loop. A second call has no effect. */
  close(): void {
    if (!this.#isClosed) this.#caller.release(this.#handle);
    this.#isClosed = true;
    this.#siblings?.delete(this);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly T[], void> {
    try {
      for (;;) {
        this.#apply(await this.#call("next", { handle: this.#handle }));
        if (this.#isClosed) return;
        yield this.#items;
      }
    } catch (error) {
      // The state of the connection shows the reason.
      if (!["closed", "loggedOut"].includes((error as RoveError).kind)) throw error;
    } finally {
      this.close();
    }
  }

  async #call<N extends "next" | "older" | "newer">(name: N, args: ArgsOf<N>): Promise<ResultOf<N>> {
    while (!this.#isClosed) {
      try {
        return await this.#caller.once(name, { ...this.#reopening(), ...args });
      } catch (error) {
        if ((error as RoveError).kind !== "interrupted") throw error;
      }
    }
    throw closed("the feed");
  }

  /** Describes the feed as it is now, so that a new engine shows about the same items. */
  #reopening(): Description {
    const middle = this.#items[this.#items.length >> 1] as { position?: number } | undefined;
    if (!middle || this.#shows.shows === "thread") return this.#shows;
    const items = Math.max(this.#items.length, this.#shows.items ?? 0);
    return { ...this.#shows, items, position: this.#isNewest ? undefined : middle.position };
  }

  #apply({ changes, isNewest, hasOlder, firstUnread }: Changes): void {
    const items = [...this.#items];
    for (const { at, remove = items.length, insert } of changes) items.splice(at, remove, ...(insert as T[]));
    this.#items = items;
    this.#isNewest = isNewest;
    this.#hasOlder = hasOlder;
    // A new engine opens the feed again, when the message may be read.
    const isShown = (item: { id?: string; kind?: string }) => item.id === this.#firstUnread && item.kind === "message";
    if (firstUnread !== this.#firstUnread && !(items as object[]).some(isShown)) this.#firstUnread = firstUnread;
  }
}

/** Yields the items of a feed whose changes replace the whole list. */
export async function* only<T>(feed: Feed<T>): AsyncGenerator<T, void> {
  for await (const items of feed) yield* items;
}
