// Helpers for tests of files. They run in Node and in browsers.

import type { Conversation, RoveError, TimelineItem } from "rove-client";
import { first } from "./feeds.ts";

/** Returns the bytes from `start` of an endless file whose byte `i` is `i` mod 251. */
export function pattern(length: number, start = 0): Uint8Array<ArrayBuffer> {
  return new Uint8Array(length).map((_, index) => (start + index) % 251);
}

export async function bytesOf(data: Blob | ReadableStream<Uint8Array>): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await new Response(data).arrayBuffer());
}

export async function sha256Of(data: Blob | Uint8Array<ArrayBuffer>): Promise<string> {
  const hash = await crypto.subtle.digest("SHA-256", data instanceof Blob ? await data.arrayBuffer() : data);
  return Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Waits for the first item that `accepts`. */
export async function itemWhere(chat: Conversation, accepts: (item: TimelineItem) => unknown): Promise<TimelineItem> {
  return (await first(chat.timeline(500), (items) => items.some(accepts))).find(accepts)!;
}

/** Waits until the message with this caption is posted. */
export function postedItem(chat: Conversation, caption: string): Promise<TimelineItem> {
  return itemWhere(chat, (item) => item.position && item.text === caption && item.files.length > 0);
}

/** Returns the kind of a call's error. */
export function kindOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "no error",
    (error: RoveError) => error.kind ?? error.name,
  );
}

/** Returns the header of a JPEG with one colour channel. No decoder can show it. */
export function jpegHeader(width: number, height: number): Blob {
  const size = [height >> 8, height & 255, width >> 8, width & 255];
  return new Blob([Uint8Array.of(0xff, 0xd8, 0xff, 0xc0, 0, 11, 8, ...size, 1, 1, 0x11, 0, 0xff, 0xda)]);
}

/** Files that claim to be pictures or are pages, and must never be shown. */
export function hostileFiles(): File[] {
  const script = "<script>localStorage.ran = 'yes'</script>";
  const svg = `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`;
  const bytes = (text: string) => Uint8Array.from(text, (letter) => letter.charCodeAt(0));
  const png = bytes("\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\xff\xff\0\0\xff\xff\x08\x02\0\0\0\0\0\0\0");
  // The screen has one pixel, and the first frame 65,535 × 65,535.
  const gif = bytes("GIF89a\x01\0\x01\0\0\0\0,\0\0\0\0\xff\xff\xff\xff\0\x02\0;");
  return [
    new File([svg], "drawing.svg", { type: "image/svg+xml" }),
    new File([`<!doctype html>${script}`], "../../page\u202e\n.html", { type: "text/html" }),
    new File([svg], "photo.jpg", { type: "image/jpeg" }),
    new File([jpegHeader(65_000, 65_000)], "bomb.jpg", { type: "image/jpeg" }),
    new File([png], "bomb.png", { type: "image/png" }),
    new File([gif], "bomb.gif", { type: "image/gif" }),
  ];
}
