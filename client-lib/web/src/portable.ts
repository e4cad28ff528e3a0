// `rove-client/portable`: the API without its functions for bundlers and tabs. The package for
// another platform bundles it from source, with its own `#platform` and `#files`.

export { Client, type ConversationOptions, type LogInOptions } from "./client.ts";
export { Conversation, type Post } from "./conversation.ts";
export { type ErrorDetail, type ErrorKind, RoveError } from "./error.ts";
export { Feed } from "./feed.ts";
export { type Options, onLogIn } from "./open.ts";
export type * from "./types.ts";
export type { FetchToken } from "./user-store.ts";
