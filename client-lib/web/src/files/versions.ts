// Notices that the file behind a blob has changed.
//
// Chromium and Node refuse to read a file with another time, but a program can restore the time.
// Firefox checks nothing: it returns the new bytes, and cuts each slice at the old size.

import { RoveError } from "../error.ts";
import type { Source } from "../port.ts";
import type { Bytes } from "./segments.ts";

/** A version covers this much of each end. 8 MiB: a whole photo, or the metadata of a video. */
const END_BYTES = 8 << 20;
/** The errors of Chromium and Firefox for a file that was deleted. */
const DELETED = ["NotFoundError", "AbortError"];

export function changed(name = ""): never {
  const file = `the file ${name}`.trim();
  const message = `${file} has changed or cannot be read; choose it again`;
  throw new RoveError({ kind: "invalidInput", message, detail: { cause: "fileChanged", subject: name || undefined } });
}

/** Reads a slice of a file. Fails if bytes are missing. */
export async function readSlice(slice: Blob): Promise<{ bytes: Bytes; digest: string }> {
  const bytes = new Uint8Array(await slice.arrayBuffer());
  if (bytes.length !== slice.size) changed();
  return { bytes, digest: new Uint32Array(await crypto.subtle.digest("SHA-256", bytes)).join() };
}

/** Returns the version of a file, and fails unless it is the given one. */
export async function checkVersion({ data, name, version, checksLength }: Source): Promise<string> {
  try {
    const head = await readSlice(data.slice(0, END_BYTES));
    const tail = data.size > END_BYTES ? (await readSlice(data.slice(-END_BYTES))).digest : "";
    const found = `${head.digest} ${tail}`;
    if (found === (version ?? found) && (!checksLength || (await lengthOf(data)) === data.size)) return found;
  } catch (error) {
    // A prepared photo no longer needs its file. For other files, the encryption fails.
    if (version && DELETED.includes((error as Error).name)) return version;
  }
  return changed(name);
}

/** Only a stream of the whole blob shows that its file has become longer. */
async function lengthOf(data: Blob): Promise<number> {
  // In Node, a longer file cannot be read at all, so this pass is not needed.
  if (typeof FileReader === "undefined") return data.size;
  const reader = data.stream().getReader();
  let length = 0;
  for (let part; (part = (await reader.read()).value);) length += part.length;
  return length;
}
