import type { Client } from "../client.ts";

/** The conversation or the thread in which a composer writes. */
export interface Target {
  readonly client: Client;
  /** The id of the conversation. */
  readonly conversation: string;
  /** The position of a thread's root. */
  readonly thread?: number;
}
