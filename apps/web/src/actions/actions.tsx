// Opens a conversation, to show it or for one action.

import type { Conversation } from "rove-client";
import { addressOf, go } from "../state/route.ts";

/** Shows a conversation that is being created or opened. */
export async function enter(opening: Promise<Conversation>): Promise<void> {
  await use(opening, async ({ id }) => go(addressOf(id)));
}

/** Runs one action in a conversation, and closes it. */
export async function use<T>(opening: Promise<Conversation>, action: (open: Conversation) => Promise<T>): Promise<T> {
  const conversation = await opening;
  return action(conversation).finally(() => conversation.close());
}
