// The values that a timeline gives to its rows. They seldom change, so the rows seldom render.

import { createContext, useContext } from "react";
import type { Conversation } from "rove-client";
import type { ComposerActions, TimelineActions } from "../hooks/index.ts";

/** The parts of a conversation's summary that change how messages are shown. */
export interface ConversationTraits {
  readonly canPost: boolean;
  /** Members can also react where only others may post. */
  readonly canReact: boolean;
  readonly isDirect: boolean;
  readonly isEncrypted: boolean;
  readonly isPreserved: boolean;
}

export interface RowContextValue extends ConversationTraits {
  readonly conversation: Conversation;
  readonly composer: ComposerActions;
  readonly timeline: Pick<TimelineActions, "toggleReaction" | "remove" | "retry" | "cancel" | "stop">;
}

export const RowContext = /* @__PURE__ */ createContext<RowContextValue | undefined>(undefined);

export function useRowContext(): RowContextValue {
  const value = useContext(RowContext);
  if (!value) throw new Error("<MessageRow> works only in a row of <Timeline> or <Chat>");
  return value;
}
