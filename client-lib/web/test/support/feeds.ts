// Helpers for feeds. They run in Node and in browsers, so they import no code.

import type { Conversation, TimelineItem } from "rove-client";

/** Returns the first value that `accepts`, and closes the feed. */
export async function first<T>(feed: AsyncIterable<T>, accepts: (value: T) => unknown = () => true): Promise<T> {
  for await (const value of feed) if (accepts(value)) return value;
  throw new Error(`the feed has ended before: ${accepts}`);
}

/** Returns the texts of the messages that the server has stored. */
export function textsOf(items: readonly TimelineItem[]): string[] {
  return items.filter((item) => item.kind === "message" && item.position).map((item) => item.text);
}

/** Waits until a conversation has the message `last`, and returns the texts of all its messages. */
export async function textsUntil(conversation: Conversation, last: string): Promise<string[]> {
  return textsOf(await first(conversation.timeline(500), (items) => textsOf(items).includes(last)));
}
