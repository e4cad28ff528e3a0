// A single message outside of a timeline.

import { useCallback } from "react";
import type { Conversation, TimelineItem } from "rove-client";
import { useClient } from "./provider.ts";
import { type Follower, useFollower } from "./store.ts";

export interface MessageResult {
  /** Absent while it loads, and if the message has expired or the user may not see it. */
  readonly item: TimelineItem | undefined;
  readonly isLoaded: boolean;
}

const NOT_LOADED: MessageResult = { item: undefined, isLoaded: false };

/** Returns the message at a position, such as `replyTo`, and follows its edits and its deletion. */
export function useMessage(conversation: Conversation | undefined, position: number | undefined): MessageResult {
  const client = useClient();
  const id = conversation?.id;
  const follower: Follower<MessageResult> = useCallback(
    (scope, show) => {
      if (!client || id === undefined || position === undefined) return;
      scope.follow(
        () =>
          scope.read(client.watchMessages([{ conversation: id, position, hasCopy: false }]), ([watched]) => {
            if (watched) show({ item: watched.item, isLoaded: true });
          }),
        () => show({ item: undefined, isLoaded: true }),
      );
    },
    [client, id, position],
  );
  return useFollower(follower) ?? NOT_LOADED;
}
