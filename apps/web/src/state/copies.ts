// Follows the messages that the page holds outside of feeds: quotes, pins, results, notifications.

import type { TimelineItem } from "rove-client";
import { ignore } from "./errors.ts";
import { client } from "./session.ts";

/** 1 s: a look reads only the memory of the client. */
const LOOK_MS = 1_000;
/** 5 s: the pause between two loads of a message that has expired only by this device's clock. */
const EXPIRED_MS = 5_000;

export interface Copy {
  conversation: string;
  position: number;
  expiresMs?: number;
  /** The revision that the copy has. With -1, the next look loads the message. */
  revision?: number;
  /** Gets the newest version, or nothing if the message is gone. */
  onLoad(item?: TimelineItem): void;
}

const copies = new Set<Copy>();
let isLooking = false;

/** Loads a message again after each change. Returns a function that stops. */
export function watch(copy: Copy): () => void {
  copies.add(copy);
  if (!isLooking) void keepLooking();
  return () => copies.delete(copy);
}

async function keepLooking(): Promise<void> {
  for (isLooking = true; copies.size > 0;) {
    await new Promise((done) => setTimeout(done, LOOK_MS));
    for (const id of new Set([...copies].map((copy) => copy.conversation))) await look(id).catch(ignore);
  }
  isLooking = false;
}

/** Loads the changed messages of a conversation now. */
export async function look(id: string): Promise<void> {
  const some = [...copies].filter(({ conversation }) => conversation === id);
  const positions = some.map(({ position }) => position);
  const revisions = await client.revisions(id, positions);
  for (const [index, copy] of some.entries()) {
    const { position, revision = 0, expiresMs = Infinity } = copy;
    const hasExpired = expiresMs <= Date.now();
    if (!copies.has(copy) || (revision === revisions[index] && !hasExpired)) continue;
    const item = await load(id, position).catch((error) => {
      // After other errors, the next look tries again.
      if (!hasExpired && !["notFound", "forbidden"].includes(error.code)) throw error;
      return undefined;
    });
    copy.revision = revisions[index];
    copy.expiresMs = item?.expiresMs && Math.max(item.expiresMs, Date.now() + EXPIRED_MS);
    if (copies.has(copy)) copy.onLoad(item);
  }
}

async function load(id: string, position: number): Promise<TimelineItem | undefined> {
  const conversation = await client.conversation(id);
  return conversation.message(position).finally(() => conversation.close());
}
