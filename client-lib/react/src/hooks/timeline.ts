// The hook for the messages of a conversation.

import { useEffect, useMemo } from "react";
import type { Conversation } from "rove-client";
import { type TimelineActions, TimelineModel, type TimelineStart, type TimelineState } from "rove-client/models";
import { useComposerModel } from "./composer.ts";
import { useClient } from "./provider.ts";
import { useStore } from "./store.ts";

export interface TimelineOptions {
  /** `unread` by default. Then scroll to `firstUnread`, and call `setVisible` and `loadNewer`. */
  readonly start?: TimelineStart;
  /** The position of a thread's root, to show that thread. */
  readonly thread?: number;
}

export interface TimelineResult extends TimelineState, TimelineActions {}

/** Returns the messages of a conversation. Give rows `item.id` as their key, and `memo` them. */
export function useTimeline(conversation: Conversation | undefined, options: TimelineOptions = {}): TimelineResult {
  const { start = "unread", thread } = options;
  const client = useClient();
  const model = useMemo(
    () => new TimelineModel(client && conversation && { client, conversation, thread }),
    [client, conversation, thread],
  );
  useEffect(() => model.start(start), [model, start]);

  // The user must see an own new message, also after scrolling far back.
  const composer = useComposerModel(conversation, thread);
  useEffect(() => {
    return composer.onNewMessage(() => {
      if (model.store.get().hasNewer) model.actions.showNewest();
    });
  }, [composer, model]);

  const state = useStore(model.store);
  return useMemo(() => ({ ...state, ...model.actions }), [state, model]);
}
