// The facts that a platform has about a failed attempt. The wasm makes an `Outage` of them.

import { type Failure, RoveError } from "./error.ts";
import type { OutageCause } from "./types.ts";

export interface Seen {
  /** `httpStatus` is only for a WebSocket. The engine judges the answers to other requests. */
  readonly cause: OutageCause;
  /** `host:port` of the node or of the proxy, never with a password. */
  readonly at?: string;
  readonly detail?: string;
  readonly status?: number;
  /** True if a browser has failed to open a WebSocket, and hides why. */
  readonly isOfWebSocket?: boolean;
  /** The names in a certificate. */
  readonly subject?: string;
  readonly issuer?: string;
}

/** The failure of an attempt whose cause is known. */
export class Obstacle extends Error {
  constructor(readonly seen: Seen) {
    super(seen.detail ?? seen.cause);
  }
}

/** The error that the wasm has made of an obstacle. It keeps the facts for the wasm's next input. */
export class ExplainedObstacle extends RoveError {
  constructor(
    failure: Failure,
    readonly seen: Seen,
  ) {
    super(failure);
  }
}

export function explainedFacts(thrown: unknown): Seen | undefined {
  return thrown instanceof ExplainedObstacle ? thrown.seen : undefined;
}

export function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "http:" ? 80 : 443));
}

/** Returns `host:port`, also for a default port. */
export function authorityOf(address: string | URL): string {
  const url = new URL(address);
  return `${url.hostname}:${portOf(url)}`;
}

/** Returns the facts in anything that an attempt at `url` has thrown. */
export function seenIn(thrown: unknown, url: string): Seen {
  if (thrown instanceof Obstacle) return thrown.seen;
  return { cause: "noAnswer", at: authorityOf(url), detail: (thrown as Error | undefined)?.message };
}
