// The hooks. React Native bundles them as `rove-react/hooks`, so this folder imports only "react"
// and "rove-client", has no JSX, and uses the DOM only after a check for it.

export type { ComposerActions, ComposerFile, ComposerState } from "rove-client/models";
export type { TimelineActions, TimelineStart, TimelineState } from "rove-client/models";
export { type ComposerOptions, type ComposerResult, useComposer, useComposerActions } from "./composer.ts";
export type { ConversationName, ConversationResult } from "./conversations.ts";
export type { ConversationsOptions, ConversationsResult } from "./conversations.ts";
export { useConversation, useConversations, useTotalUnread } from "./conversations.ts";
export { type MessageResult, useMessage } from "./message.ts";
export { useReadBy, useTyping } from "./people.ts";
export type { ClientProps, LogInProps, RoveProviderProps, Session } from "./provider.ts";
export { RoveProvider, useClient, useConnection, useSession } from "./provider.ts";
export { type TimelineOptions, type TimelineResult, useTimeline } from "./timeline.ts";
