// Requests that the page and the service worker make without the client.

/** 60 s: the server's deadline for a request, and a handshake on a very slow link. */
const ANSWER_MS = 60_000;

/** The error of a Rove server. */
export interface Refusal {
  code: string;
  message: string;
  retry_after_ms: number;
}

export type Answer<T> = { status: number } & ({ value: T; refusal?: never } | { value?: never; refusal: Refusal });

/** Returns an error for `describe`. */
function outage(status?: number): Error {
  const mayNeedNetworkLogIn = !!status && (status < 400 || [401, 403, 407, 511].includes(status));
  return Object.assign(new Error("the server was not reached"), {
    kind: "offline",
    outage: { status, mayNeedNetworkLogIn },
  });
}

/**
 * Returns the server's answer: a value with all these fields, or a refusal. Any other answer is
 * from a portal or a proxy, and fails with the kind `offline`. The request follows no redirect.
 */
export async function ask<T>(path: string, fields: (keyof T)[], request?: RequestInit): Promise<Answer<T>> {
  const signal = AbortSignal.timeout(ANSWER_MS);
  const response = await fetch(path, { ...request, signal, redirect: "manual", cache: "no-store" }).catch(() => {
    throw outage();
  });
  // Browsers hide the status of a redirect.
  const status = response.status || 302;
  const body = await response.json().catch(() => undefined);
  const has = (value: unknown, names: PropertyKey[]) => names.every((name) => name in Object(value));
  if (response.ok && has(body, fields)) return { status, value: body };
  if (status >= 400 && has(body?.error, ["code", "number", "message", "retry_after_ms"]))
    return { status, refusal: body.error };
  throw outage(status);
}
