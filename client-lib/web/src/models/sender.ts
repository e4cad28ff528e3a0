// The messages and edits between a composer's field and the client's store.

import type { Conversation, Post } from "../conversation.ts";
import type { SavedDraft, SendFilesOptions } from "../types.ts";
import { NONE } from "./store.ts";

/** A file to send: a `Blob` or a `File` in a browser, and a description on React Native. */
export type ComposerFile = Parameters<Conversation["sendFiles"]>[0][number];

/** The files of a sent message, until the client has stored them. */
export interface Preparation {
  readonly files: readonly ComposerFile[];
  /** Ends the wait for earlier messages. `send` must then fail. */
  readonly signal?: AbortSignal;
  send(chat: Conversation, options: SendFilesOptions): Promise<Post>;
}

/** A message or an edit that has left the field, and is not stored yet. */
export interface Outgoing {
  content: SavedDraft;
  readonly preparation?: Preparation;
  /** The newest position of the conversation before it was sent. */
  readonly after?: number;
  /** The final text, from the moment at which the client gets it. */
  text?: string;
}

/** What a sender needs of its composer. */
interface SenderOwner {
  /** Gets the posts that have failed, oldest first. They have left `outgoing`. */
  onEnd(failed: readonly Outgoing[]): void;
  onError(thrown: unknown): void;
}

/** Stores posts in their order. Files may take minutes, so they have a queue of their own. */
export class Sender {
  /** Oldest first. */
  outgoing: readonly Outgoing[] = NONE;
  /** The end of each queue. */
  readonly ends: Record<"texts" | "files", Promise<unknown>> = { texts: Promise.resolve(), files: Promise.resolve() };
  readonly #failed = new Set<Outgoing>();
  readonly #owner: SenderOwner;

  constructor(owner: SenderOwner) {
    this.#owner = owner;
  }

  /** Queues a post. The result resolves when `store` has ended, also with a failure. */
  add(post: Outgoing, store: () => Promise<void>): Promise<void> {
    const queue = post.preparation ? "files" : "texts";
    const earlier = this.ends[queue];
    const stopped = new Promise((resolve) => post.preparation?.signal?.addEventListener("abort", resolve));
    const work = Promise.race([earlier, stopped])
      .then(store)
      .catch((thrown) => {
        this.#failed.add(post);
        this.#owner.onError(thrown);
      })
      .then(() => this.#end(post));
    this.outgoing = [...this.outgoing, post];
    this.ends[queue] = earlier.then(() => work);
    return work;
  }

  /** Texts that fail return to the field together, so that they keep their order there. */
  #end(post: Outgoing): void {
    const rest = this.outgoing.filter((other) => other !== post || this.#failed.has(other));
    const hasTexts = rest.some((other) => !other.preparation && !this.#failed.has(other));
    const failed = rest.filter((other) => this.#failed.has(other) && (other.preparation || !hasTexts));
    for (const other of failed) this.#failed.delete(other);
    this.outgoing = rest.filter((other) => !failed.includes(other));
    this.#owner.onEnd(failed);
  }
}
