/** The cache in which the page leaves the reader token for the service worker. */
export const PUSH_CACHE = "push";

/** The key of the token in that cache. The token can only read the contents of notifications. */
export const READER_TOKEN = "/reader-token";

/** The key of a `Tap` in that cache. */
export const LAST_TAP = "/last-tap";

/** The last tap on a notification, until a page has followed it. */
export interface Tap {
  address: string;
  timeMs: number;
}

/** The cache in which the page leaves its language for the service worker. */
export const LANGUAGE_CACHE = "language";

/** The key of the language in that cache, and its address at the server. */
export const LANGUAGE = "/language.json";

/** The key of `Alerts` in the cache for pushes, and in `localStorage`. */
export const ALERTS = "/alerts";

/** How this browser tells of new messages. */
export interface Alerts {
  /** Absent until the user has decided. */
  notifies?: boolean;
  hasSound: boolean;
  hasPreview: boolean;
}

/** The `data` of a notification: its messages, with the texts that it shows. */
export type Notified = { position: number; text?: string; expiresMs?: number }[];
