// The API of `rove-client`, without its functions for bundlers and tabs.

import "./async-iterator.ts";

export { Client, type ConversationOptions, type LogInOptions } from "../../web/src/client.ts";
export { Conversation, type Post } from "../../web/src/conversation.ts";
export { type ErrorDetail, type ErrorKind, RoveError } from "../../web/src/error.ts";
export { Feed } from "../../web/src/feed.ts";
export { type Options, onLogIn } from "../../web/src/open.ts";
export type * from "../../web/src/types.ts";
export type { FetchToken } from "../../web/src/user-store.ts";
export type { DeviceFile } from "./device-file.ts";
