// The hooks for the field in which a user writes.

import { useEffect, useMemo } from "react";
import type { Conversation } from "rove-client";
import { type ComposerActions, ComposerModel, type ComposerState, composerOf } from "rove-client/models";
import { useClient } from "./provider.ts";
import { useStore } from "./store.ts";

/** Returns the model that all components of one conversation or thread share. */
export function useComposerModel(conversation: Conversation | undefined, thread: number | undefined): ComposerModel {
  const client = useClient();
  const id = conversation?.id;
  return useMemo(
    () => (client && id ? composerOf({ client, conversation: id, thread }) : new ComposerModel(undefined)),
    [client, id, thread],
  );
}

export interface ComposerOptions {
  /** The position of a thread's root, to write in that thread. */
  readonly thread?: number;
}

export interface ComposerResult extends ComposerState, ComposerActions {}

function useStartedModel(conversation: Conversation | undefined, { thread }: ComposerOptions): ComposerModel {
  const model = useComposerModel(conversation, thread);
  useEffect(() => model.start(), [model]);
  return model;
}

/** Returns the state and the actions of a composer. It takes no input without a conversation. */
export function useComposer(conversation: Conversation | undefined, options: ComposerOptions = {}): ComposerResult {
  const model = useStartedModel(conversation, options);
  const state = useStore(model.store);
  return useMemo(() => ({ ...state, ...model.actions }), [state, model]);
}

/** Returns only the actions, so that a list can offer `reply` without a render for each key. */
export function useComposerActions(
  conversation: Conversation | undefined,
  options: ComposerOptions = {},
): ComposerActions {
  return useStartedModel(conversation, options).actions;
}
