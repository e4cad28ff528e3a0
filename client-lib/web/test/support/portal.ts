// The answers that portals and proxies give in place of a server.

export interface Page {
  readonly status: number;
  /** The whole HTTP answer. Browsers may cache it. */
  readonly text: string;
}

export function page(status: number, body = "<h1>Please log in</h1>", ...more: string[]): Page {
  const type = body.startsWith("{") ? "application/json" : "text/html";
  const fields = [`content-type: ${type}`, `content-length: ${body.length}`, "cache-control: max-age=3600", ...more];
  return { status, text: [`HTTP/1.1 ${status} Portal`, "connection: close", ...fields, "", body].join("\r\n") };
}

export const PAGES = [
  ...[200, 401, 403, 404, 502, 511].map((status) => page(status)),
  page(307, "", "location: /portal"),
  page(401, '{"error":{"code":"Unauthenticated","message":"log in"}}'),
  page(403, "x".repeat(300_000)),
];

export const FOREIGN_JSON = page(200, '{"captive":true}');
