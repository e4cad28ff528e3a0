// Actions of the user that must complete although their component is gone.

import type { Client } from "../client.ts";
import type { Conversation } from "../conversation.ts";

const pending = new WeakMap<Client, Set<Promise<unknown>>>();

/** Keeps the session from closing the client until `work` has ended. */
export function keepOpenFor<T>(client: Client, work: Promise<T>): Promise<T> {
  const works = pending.get(client) ?? new Set();
  const forget = (): void => void works.delete(work);
  pending.set(client, works.add(work));
  work.then(forget, forget);
  return work;
}

/** Waits for all work of `keepOpenFor`, also for the work that begins meanwhile. */
export async function finishPending(client: Client): Promise<void> {
  const works = pending.get(client);
  while (works?.size) await Promise.allSettled(works);
}

/** Runs an action with its own handle of a conversation, which no component can close. */
export function withConversation<T>(client: Client, id: string, act: (chat: Conversation) => Promise<T>): Promise<T> {
  const work = client.conversation(id).then((chat) => act(chat).finally(() => chat.close()));
  return keepOpenFor(client, work);
}
