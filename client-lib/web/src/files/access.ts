// The calls about files in a browser and in Node. `#files` is this file, except in React Native.

import * as platform from "#platform";
import type { Caller } from "../caller.ts";
import type { ArgsOf } from "../port.ts";
import type { Consent, FileInfo, FileUrl, OutgoingFile, Progress } from "../types.ts";
import { FileReader, readPicture } from "./reader.ts";
import { bytesOf } from "./segments.ts";
import * as sender from "./sender.ts";

export { readPicture };

export async function prepare(caller: Caller, file: Blob | OutgoingFile): Promise<OutgoingFile> {
  const [{ data, name, ...described }, locationWarning] = await sender.prepare(caller, file);
  return { data, name, described, locationWarning };
}

/** Queues a message with files, and returns the id of its item. */
export async function send(
  caller: Caller,
  message: ArgsOf<"send"> & Consent,
  files: readonly (Blob | OutgoingFile)[],
  progress: Progress,
): Promise<string> {
  const prepared = await sender.prepareAll(caller, files, message, progress.signal);
  return sender.callWithFiles(caller, ["send", message], prepared, progress);
}

export async function setAvatar(caller: Caller, picture?: Blob): Promise<void> {
  const jpeg = picture && (await bytesOf(await sender.prepareAvatar(caller, picture)));
  return caller.call("setAvatar", { jpeg });
}

export async function setPicture(caller: Caller, conversation: string, picture?: Blob): Promise<void> {
  if (!picture) return caller.call("setPicture", { conversation });
  const file = { data: await sender.prepareAvatar(caller, picture), kind: "picture", name: "", type: "" } as const;
  return sender.callWithFiles(caller, ["setPicture", { conversation }], [file]);
}

export async function pictureUrl(caller: Caller, id: string): Promise<FileUrl> {
  return urlOf(await readPicture(caller, id));
}

export function download(caller: Caller, file: FileInfo, progress: Progress): Promise<Blob> {
  return new FileReader(caller, file).blob(progress);
}

export function stream(caller: Caller, file: FileInfo, start?: number, end?: number): ReadableStream<Uint8Array> {
  return new FileReader(caller, file).stream(start, end);
}

export async function fileUrl(caller: Caller, file: FileInfo, progress: Progress): Promise<FileUrl> {
  const streaming = await platform.streamingUrl(new FileReader(caller, file), progress);
  return streaming ?? urlOf(await download(caller, file, progress));
}

export function save(caller: Caller, file: FileInfo, progress: Progress): Promise<void> {
  return platform.save(new FileReader(caller, file), progress);
}

function urlOf(blob: Blob): FileUrl {
  const url = URL.createObjectURL(blob);
  return { url, type: blob.type, release: () => URL.revokeObjectURL(url) };
}
