// Follows the messages that the page holds outside of timelines, such as quotes and results.

import type { MessageWatch, TimelineItem, WatchedMessage } from "rove-client";
import { client } from "./session.ts";

/** 1,000: a full timeline, and well below the limit of a feed. */
const FEED_COPIES = 1_000;

export interface Copy extends Omit<MessageWatch, "hasCopy"> {
  /** True if the page lacks the message, so that it is loaded at once. */
  isMissing?: boolean;
  /** Gets the newest version, or nothing if the message is gone. */
  onLoad(item?: TimelineItem): void;
}

/** The copies that were added together share a feed, because a tab may hold only so many feeds. */
interface CopyGroup {
  readonly copies: Set<Copy>;
  feed?: { close(): void };
}

let newest: CopyGroup | undefined;

/** Loads a message again after each change. Returns a function that stops. */
export function watch(copy: Copy): () => void {
  const group = newest && newest.copies.size < FEED_COPIES ? newest : beginGroup();
  group.copies.add(copy);
  return () => {
    group.copies.delete(copy);
    if (group.copies.size === 0) group.feed?.close();
  };
}

function beginGroup(): CopyGroup {
  const group: CopyGroup = { copies: new Set() };
  newest = group;
  queueMicrotask(() => {
    newest = undefined;
    if (group.copies.size > 0) follow(group).catch(console.error);
  });
  return group;
}

async function follow(group: CopyGroup): Promise<void> {
  const copies = [...group.copies];
  const feed = client.watchMessages(
    copies.map(({ conversation, position, id, expiresMs, isMissing }) => {
      return { conversation, position, id, expiresMs, hasCopy: !isMissing };
    }),
  );
  group.feed = feed;
  let before = new Set<WatchedMessage>();
  for await (const messages of feed) {
    for (const message of messages) {
      const copy = copies[message.index]!;
      if (!before.has(message) && group.copies.has(copy)) copy.onLoad(message.item);
    }
    before = new Set(messages);
  }
}
