import type { ErrorCode, Outage, Risk } from "./types.ts";

/**
 * The errors, grouped by what an app does next.
 *
 * - `offline`: there is no connection, or no answer in time. Try again later.
 * - `loggedOut`: the store has no account, or the device was logged out. Show the login screen.
 * - `refused`: the server refuses the request. The code is the reason.
 * - `invalidInput`: an argument is invalid, such as an empty message.
 * - `needsConsent`: the call would disclose or destroy something, which the message tells in words
 *   for the user. If the user agrees, repeat the call with `risk` as its option `accept`.
 * - `notFound`: there is no such account, conversation or message, or this account may not see it.
 * - `storeBusy`: another program has the store open.
 * - `storeFailed`: the store is full or damaged, or a newer version of the app has used it.
 * - `damaged`: a file cannot be decrypted, or a picture is invalid or too large to decode.
 * - `closed`: the app has closed the client, the conversation or the feed.
 * - `interrupted`: the tab that ran the client was closed during a call that is not safe to repeat.
 *   The call may have taken effect.
 * - `internal`: a bug of the library or the server. Please report it.
 */
export type ErrorKind =
  | "offline"
  | "loggedOut"
  | "refused"
  | "invalidInput"
  | "needsConsent"
  | "notFound"
  | "storeBusy"
  | "storeFailed"
  | "damaged"
  | "closed"
  | "interrupted"
  | "internal";

/** What an app needs to explain an error in its own words. */
export interface ErrorDetail {
  /**
   * - `tooLong`: a text is longer than its limit.
   * - `fileTooLarge`: a file is larger than the server allows.
   * - `fileChanged`: a file has changed since the user chose it, or is gone.
   * - `storeBlocked`, `storeFull`, `storeBroken`: the store cannot be opened, because the browser's
   *   settings forbid it, because the storage is full, or for another reason.
   * - `wasmMissing`: the server answers the request for the wasm with the status 404.
   */
  readonly cause:
    "tooLong" | "fileTooLarge" | "fileChanged" | "storeBlocked" | "storeFull" | "storeBroken" | "wasmMissing";
  /** The name of the file, or of the text in English, such as "the title". */
  readonly subject?: string;
  /** The server's limit for a file, such as "4 MiB". */
  readonly limit?: string;
}

/** An error as plain data, which can be sent between tabs. */
export interface Failure {
  readonly kind: ErrorKind;
  /** A text in English. */
  readonly message: string;
  readonly code?: ErrorCode;
  readonly retryAfterMs?: number;
  readonly lacksKeys?: boolean;
  readonly outage?: Outage;
  readonly risk?: Risk;
  readonly detail?: ErrorDetail;
}

/** The reason why a call failed. */
export class RoveError extends Error implements Failure {
  override readonly name = "RoveError";
  readonly kind: ErrorKind;
  readonly code: ErrorCode;
  /** The wait before the next attempt, with the code `rateLimited`. Otherwise 0. */
  readonly retryAfterMs: number;
  /** True if this device or another account has no keys for encrypted conversations. */
  readonly lacksKeys?: boolean;
  /** The reason why the server was not reached, if the kind is `offline` and it is known. */
  readonly outage?: Outage;
  /** What the call would have to accept, if the kind is `needsConsent`. */
  readonly risk?: Risk;
  /** The exact cause, for some errors whose kind and code have several. */
  readonly detail?: ErrorDetail;

  constructor({ kind, message, code = "none", retryAfterMs = 0, lacksKeys, outage, risk, detail }: Failure) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.retryAfterMs = retryAfterMs;
    this.lacksKeys = lacksKeys;
    this.outage = outage;
    this.risk = risk;
    this.detail = detail;
  }
}

/** Converts anything that was thrown to plain data. A value without a kind is a bug. */
export function toFailure(thrown: unknown): Failure {
  const failure = Object(thrown) as Partial<Failure>;
  const { kind = "internal", message = String(thrown), code, retryAfterMs, lacksKeys, outage, risk, detail } = failure;
  const more = {
    ...(lacksKeys && { lacksKeys }),
    ...(outage && { outage }),
    ...(risk && { risk }),
    ...(detail && { detail }),
  };
  return { kind, message, code: typeof code === "string" ? code : "none", retryAfterMs: retryAfterMs ?? 0, ...more };
}

/** Explains an error of the platform that keeps a store from opening. */
export function storeDetail(thrown: unknown): ErrorDetail {
  const { name } = Object(thrown) as Partial<Error>;
  if (name === "SecurityError") return { cause: "storeBlocked" };
  return { cause: name === "QuotaExceededError" ? "storeFull" : "storeBroken" };
}

export function damaged(message: string): RoveError {
  return new RoveError({ kind: "damaged", message });
}

/** Returns the error for a call of an object that the app has closed. */
export function closed(what: string): RoveError {
  return new RoveError({ kind: "closed", message: `${what} is closed; open it again` });
}

/** Throws the error for a blob whose file has changed or is gone. */
export function unreadable(cause: unknown): never {
  throw new RoveError({ kind: "invalidInput", message: `the file cannot be read; choose it again: ${cause}` });
}
