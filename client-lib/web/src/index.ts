export { Client, type ConversationOptions, type LogInOptions } from "./client.ts";
export { Conversation, type Post } from "./conversation.ts";
export { type ErrorDetail, type ErrorKind, RoveError } from "./error.ts";
export { Feed } from "./feed.ts";
export { type Files, type Options, type StoreState, configure, onLogIn, onStoreState } from "./open.ts";
export type { FetchToken } from "./user-store.ts";
export type * from "./types.ts";
