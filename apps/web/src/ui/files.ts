import { t } from "../base/language.ts";
import { attempt } from "../state/errors.ts";

/** With a touch screen, Enter starts a new line, and the keyboard opens only on request. */
export const touch = matchMedia("(pointer: coarse)");

export function copy(text: string): Promise<boolean> {
  return attempt(navigator.clipboard.writeText(text), t("Copied"));
}

/** Lets the browser save a file. */
export function download(name: string, parts: string[]): void {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  // The browser reads the file after the click has returned.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** Opens the browser's file chooser. Returns no files if the user cancels. */
export function chooseFiles(attributes: { accept?: string; multiple?: ""; capture?: string }): Promise<File[]> {
  const input = Object.assign(document.createElement("input"), { type: "file", hidden: true });
  for (const [name, value] of Object.entries(attributes)) input.setAttribute(name, value);
  // Safari sends no events to an input that is not in the document.
  document.body.append(input);
  input.click();
  return new Promise((resolve) => {
    input.onchange = input.oncancel = () => (input.remove(), resolve([...input.files!]));
  });
}
