// The calls about files in React Native. The native library reads, encrypts and saves them by their
// paths, so their contents pass through JavaScript only if the app asks for that.

import type { Consent, FileInfo, FileUrl, OutgoingFile, Progress } from "rove-client/portable";
import { type ArgsOf, type Caller, RoveError, bars, damaged, unreadable } from "rove-client/porting";
import type { Calls, NewFile, NewPicture } from "../../c/calls.d.ts";
import type { DeviceFile } from "./device-file.ts";
import { type Base64, toBase64 } from "./json.ts";
import { nameIn, pathOf, uriOf } from "./uri.ts";

// build.mjs adds `DeviceFile` to the declarations of the classes.
type PreparedFile = OutgoingFile | DeviceFile;
type SendableFile = Blob | PreparedFile;
type SendablePicture = Blob | DeviceFile;

/** Limit of a file that is not given by its path. 32 MiB: JavaScript holds it several times. */
const MAX_BLOB_BYTES = 32 << 20;
/** The bytes of one step of `stream`. 256 KiB: decoding them does not delay a frame by much. */
const STREAM_PIECE = 256 << 10;

/** Makes a call of the C API. A signal cancels it. */
async function call<N extends keyof Calls>(
  caller: Caller,
  name: N,
  args: Calls[N]["args"],
  signal?: AbortSignal,
): Promise<Calls[N]["result"]> {
  if (signal?.aborted) throw reasonOf(signal);
  try {
    return (await caller.once(name as never, { ...args, signal } as never)) as Calls[N]["result"];
  } catch (error) {
    throw signal?.aborted ? reasonOf(signal) : error;
  }
}

/** The signals of React Native have no reason. */
function reasonOf(signal: AbortSignal): unknown {
  return signal.reason ?? Object.assign(new Error("the call was aborted"), { name: "AbortError" });
}

function checkFitsInMemory(bytes: number): void {
  if (bytes <= MAX_BLOB_BYTES) return;
  const message = "a file above 32 MiB needs a `file://` URI; copy it to the app's cache first";
  throw new RoveError({ kind: "invalidInput", code: "bodyTooLarge", message });
}

/** Returns the bytes of a blob in the form in which `json.ts` would send them. */
async function bytesOf(blob: Blob): Promise<Uint8Array> {
  checkFitsInMemory(blob.size);
  const url = await new Promise<string>((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  }).catch(unreadable);
  return { base64: url.slice(url.lastIndexOf(",") + 1) } satisfies Base64 as unknown as Uint8Array;
}

/** Expo replaces `fetch` by one that reads no `content://`, and does not decode a path. */
function blobAt(uri: string): Promise<Blob> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    const fail = () => reject(new Error(`${uri} has failed with the status ${request.status}`));
    // A file has the status 200, or none.
    request.onload = () => (request.status < 300 ? resolve(request.response as Blob) : fail());
    request.onerror = fail;
    request.open("GET", uri);
    request.responseType = "blob";
    request.send();
  });
}

/** The files of Expo are blobs, and also have a URI. */
async function contentsOf(source: Blob | DeviceFile): Promise<NewPicture> {
  if (!("uri" in source)) return { bytes: await bytesOf(source) };
  const path = pathOf(source.uri);
  if (path) return { path };
  checkFitsInMemory(source.size ?? 0);
  return { bytes: await bytesOf(await blobAt(source.uri).catch(unreadable)) };
}

function withOptions(file: SendableFile): PreparedFile {
  const { uri, data } = Object(file) as { uri?: unknown; data?: unknown };
  if (typeof uri === "string" || data instanceof Blob) return file as PreparedFile;
  if (file instanceof Blob) return { data: file };
  throw new RoveError({ kind: "invalidInput", code: "invalidArgument", message: "a file needs a `uri`, or a `Blob`" });
}

async function describe(given: SendableFile): Promise<NewFile> {
  const file = withOptions(given);
  const source = "uri" in file ? file : file.data;
  const name = file.name ?? (source as Partial<File>).name ?? ("uri" in source ? nameIn(source.uri) : undefined);
  const named = { ...(await contentsOf(source)), name };
  if (file.described) {
    const { preview, durationMs = 0, ...details } = file.described;
    return { ...named, ...details, durationMs: Math.round(durationMs), preview: preview && (await bytesOf(preview)) };
  }
  if (file.voice) {
    const { durationMs, waveform } = file.voice;
    return { ...named, kind: "voice", durationMs: Math.round(durationMs), sketch: bars(waveform) };
  }
  return file.asFile ? { ...named, kind: "file" } : named;
}

export function prepare(caller: Caller, given: Blob | OutgoingFile): Promise<OutgoingFile>;
export function prepare(caller: Caller, given: SendableFile): Promise<PreparedFile>;
export async function prepare(caller: Caller, given: SendableFile): Promise<PreparedFile> {
  const file = withOptions(given);
  const locationWarning = await call(caller, "locationWarning", { file: await describe(file) });
  // The properties of a class are not copied by `...`.
  return "uri" in file ? { ...file, uri: file.uri, name: file.name, locationWarning } : { ...file, locationWarning };
}

/** Queues a message with files, and returns the id of its item. */
export async function send(
  caller: Caller,
  message: ArgsOf<"send"> & Consent,
  given: readonly SendableFile[],
  { signal }: Progress,
): Promise<string> {
  return call(caller, "sendFiles", { ...message, files: await Promise.all(given.map(describe)) }, signal);
}

export async function setAvatar(caller: Caller, picture?: SendablePicture): Promise<void> {
  return call(caller, "setAvatar", { picture: picture && (await contentsOf(picture)) });
}

export async function setPicture(caller: Caller, conversation: string, picture?: SendablePicture): Promise<void> {
  return call(caller, "setPicture", { conversation, picture: picture && (await contentsOf(picture)) });
}

export async function pictureUrl(caller: Caller, id: string): Promise<FileUrl> {
  const type = "image/jpeg";
  return { url: `data:${type};base64,${toBase64(await call(caller, "readPicture", { id }))}`, type, release() {} };
}

export async function readPicture(caller: Caller, id: string): Promise<Blob> {
  return blobOf(await copy(caller, caller.newHandle(), id, true));
}

export async function download(caller: Caller, file: FileInfo, progress: Progress): Promise<Blob> {
  return blobOf(await fileUrl(caller, file, progress));
}

/** React Native makes blobs only from texts and from URIs. */
async function blobOf(copied: FileUrl): Promise<Blob> {
  const blob = await blobAt(copied.url)
    .catch(unreadable)
    .finally(() => copied.release());
  return blob.slice(0, blob.size, copied.type);
}

export async function fileUrl(caller: Caller, file: FileInfo, { signal, onProgress }: Progress): Promise<FileUrl> {
  const handle = caller.newHandle();
  const copying = copy(caller, handle, file.id, false, signal);
  let done = 0;
  async function report(): Promise<void> {
    while (onProgress && done < file.size) {
      const saved = await call(caller, "copied", { handle, after: done });
      if (saved > done) onProgress((done = saved), file.size);
    }
  }
  // The end of the copy has the reason of a failure.
  report().catch(() => {});
  const copied = await copying;
  if (done < file.size) onProgress?.((done = file.size), file.size);
  return copied;
}

async function copy(
  caller: Caller,
  handle: number,
  id: string,
  isPicture: boolean,
  signal?: AbortSignal,
): Promise<FileUrl> {
  const release = () => caller.release(handle);
  try {
    const { path, type } = await call(caller, "copyFile", { handle, id, isPicture }, signal);
    return { url: uriOf(path), type, release };
  } catch (error) {
    release();
    throw error;
  }
}

export function stream(caller: Caller, file: FileInfo, start = 0, end = Infinity): ReadableStream<Uint8Array> {
  if (typeof ReadableStream === "undefined") {
    throw new RoveError({ kind: "invalidInput", message: "this app has no `ReadableStream`; use `fileUrl`" });
  }
  const last = Math.min(end, file.size);
  return new ReadableStream({
    async pull(controller) {
      if (start >= last) return controller.close();
      const bytes = await call(caller, "readFile", { id: file.id, start, end: Math.min(last, start + STREAM_PIECE) });
      if (bytes.length === 0) throw damaged("the file is shorter than its description");
      start += bytes.length;
      controller.enqueue(bytes);
    },
  });
}

export async function save(_caller: Caller, _file: FileInfo, _progress: Progress): Promise<void> {
  throw new RoveError({ kind: "invalidInput", message: "only a browser saves files; share or copy the `fileUrl`" });
}
