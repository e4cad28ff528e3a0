// Removes the location of a picture or a video. The core decides which bytes change.

import type { Caller } from "../caller.ts";

/** The zeros of a long patch repeat one blob of this size. */
const ZEROS = 1 << 20;

/** The new blob refers to the unchanged parts of the old one, so a video is not copied. */
export async function withoutLocation(
  caller: Caller,
  data: Blob,
  name: string,
): Promise<{ data: Blob; warning?: string }> {
  const { patches, warning } = await caller.call("findLocation", { data, name });
  if (patches.length === 0) return { data, warning };
  const blank = new Blob([new Uint8Array(ZEROS)]);
  const parts: Blob[] = [];
  let at = 0;
  for (const { start, end, bytes, zeros } of patches) {
    parts.push(data.slice(at, start), new Blob([bytes]));
    for (let left = zeros; left > 0; left -= ZEROS) parts.push(blank.slice(0, Math.min(left, ZEROS)));
    at = end;
  }
  return { data: new Blob([...parts, data.slice(at)], { type: data.type }), warning };
}
