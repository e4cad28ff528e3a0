export * from "./hooks/index.ts";

export { Chat, type ChatProps } from "./components/chat.tsx";
export { Composer, type ComposerProps } from "./components/composer.tsx";
export { ConversationList, ConversationRow } from "./components/conversation-list.tsx";
export type { ConversationListProps, ConversationRowProps } from "./components/conversation-list.tsx";
export { MessageRow, type MessageRowProps } from "./components/message-row.tsx";
export { RichText } from "./components/rich-text.tsx";
export { RoveTexts, type RoveTextsProps, type Texts } from "./components/texts.tsx";
export { Timeline, type TimelineProps } from "./components/timeline.tsx";
