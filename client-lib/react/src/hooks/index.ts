// The hooks. React Native bundles this folder too, so it imports only "react" and "rove-client",
// has no JSX, and uses the DOM only after a check for it.

export type { ComposerActions, ComposerFile, ComposerState } from "./composer-model.ts";
export { type ComposerOptions, type ComposerResult, useComposer, useComposerActions } from "./composer.ts";
export type { ConversationName, ConversationResult } from "./conversations.ts";
export type { ConversationsOptions, ConversationsResult } from "./conversations.ts";
export { useConversation, useConversations, useTotalUnread } from "./conversations.ts";
export { type MessageResult, useMessage } from "./message.ts";
export { useReadBy, useTyping } from "./people.ts";
export type { ClientProps, LogInProps, RoveProviderProps, Session } from "./provider.ts";
export { RoveProvider, useClient, useConnection, useSession } from "./provider.ts";
export type { TimelineActions, TimelineStart, TimelineState } from "./timeline-model.ts";
export { type TimelineOptions, type TimelineResult, useTimeline } from "./timeline.ts";
