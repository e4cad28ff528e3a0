import { attempt } from "../state/errors.ts";

export function copy(text: string): Promise<boolean> {
  return attempt(navigator.clipboard.writeText(text), "Copied");
}

/** Lets the browser save a file. */
export function download(name: string, parts: string[]): void {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  // The browser reads the file after the click has returned.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
