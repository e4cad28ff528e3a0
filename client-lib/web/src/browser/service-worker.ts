// `rove-client/service-worker`: serves the URLs of `Client.fileUrl` and `Client.save`.
//
// It has no state, no token and no key. It asks the page that has made a URL for the decrypted
// bytes, one piece at a time. So a video can seek, and a large file is never in memory.

import { UNSAFE } from "../files/formats.ts";
import { type Description, FOLDER, PROBE, type Question, type Reply, nameOf } from "./file-channel.ts";

/** Keeps a file from running anything in this origin, even if a browser took it for a page. */
const GUARDS = {
  "content-security-policy": "sandbox allow-downloads; default-src 'none'",
  "x-content-type-options": "nosniff",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "no-store",
  "accept-ranges": "bytes",
};

/**
 * Returns the response if the request is for a file of the library. Call it in a service worker:
 *
 * ```js
 * addEventListener("fetch", (event) => {
 *   const file = serveFile(event.request);
 *   if (file) event.respondWith(file);
 * });
 * ```
 */
export function serveFile(request: Request): Promise<Response> | undefined {
  const folder = `${(globalThis as { registration?: ServiceWorkerRegistration }).registration?.scope}${FOLDER}/`;
  if (!request.url.startsWith(folder)) return undefined;
  const [page = "", file = ""] = request.url.slice(folder.length).split("/");
  return page === PROBE ? Promise.resolve(new Response(null, { status: 204 })) : serve(request, page, file);
}

async function serve(request: Request, page: string, file: string): Promise<Response> {
  const description = (await ask(page, { file })) as Description | undefined;
  if (!description) return new Response(null, { status: 404, headers: GUARDS });
  const { size, type, name } = description;
  const range = rangeOf(request.headers.get("range"), size);
  let [start, end] = range ?? [0, size];
  if (range && start >= end) {
    return new Response(null, { status: 416, headers: { ...GUARDS, "content-range": `bytes */${size}` } });
  }
  const encodedName = encodeURIComponent(name).replace(/['()*]/g, (mark) => `%${mark.charCodeAt(0).toString(16)}`);
  const headers = {
    ...GUARDS,
    "content-type": type,
    "content-length": `${end - start}`,
    "content-disposition": `${type === UNSAFE ? "attachment" : "inline"}; filename*=UTF-8''${encodedName}`,
    ...(range && { "content-range": `bytes ${start}-${end - 1}/${size}` }),
  };
  const body = new ReadableStream({
    async pull(controller) {
      if (start >= end) return controller.close();
      const bytes = (await ask(page, { file, range: [start, end] })) as Uint8Array | undefined;
      if (!bytes) throw new Error("the file can no longer be read");
      start += bytes.length;
      controller.enqueue(bytes);
    },
  });
  return new Response(body, { status: range ? 206 : 200, headers });
}

/** Parses a single range. Any other header counts as absent (RFC 9110, 14.2). */
function rangeOf(header: string | null, size: number): [start: number, end: number] | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header ?? "") ?? [];
  if (first) return [Number(first), last ? Math.min(Number(last) + 1, size) : size];
  return last ? [Math.max(0, size - Number(last)), size] : undefined;
}

const ignore = () => undefined;

/** Returns nothing if the page has gone: its lock is free then. */
async function ask(page: string, question: Omit<Question, "id">): Promise<Reply["value"]> {
  const [id, channel, answered] = [crypto.randomUUID(), new BroadcastChannel(nameOf(page)), new AbortController()];
  try {
    return await new Promise((resolve) => {
      channel.onmessage = ({ data }: MessageEvent<Reply>) => data.id === id && resolve(data.value);
      channel.postMessage({ ...question, id } satisfies Question);
      // Firefox keeps the callback of an aborted request. It must not lead to the bytes.
      navigator.locks.request(nameOf(page), { signal: answered.signal }, ignore).then(resolve, ignore);
    });
  } finally {
    answered.abort();
    channel.close();
  }
}
