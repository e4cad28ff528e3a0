// Sends files from a tab: describes them, has them encrypted, and names them in a call.
//
// The tab hands over one piece at a time, so it can show progress and give up. An engine knows only
// the files that it has encrypted itself. After an interruption the tab begins again, with new
// keys.

import * as platform from "#platform";
import type { Caller } from "../caller.ts";
import { type RoveError, damaged } from "../error.ts";
import type { ArgsOf, ResultOf, Sealing, Source } from "../port.ts";
import type { Consent, FileDescription, OutgoingFile, Progress } from "../types.ts";
import { UNSAFE, formatOf } from "./formats.ts";
import { withoutLocation } from "./location.ts";
import { PIECE_SEGMENTS, SEGMENT, bytesOf } from "./segments.ts";
import { bars } from "./waveform.ts";

/** The protocol's limit of an avatar. */
const AVATAR_BYTES = 128 * 1024;

/** A file as it is encrypted, and its description for the readers. */
export type Prepared = FileDescription & { readonly data: Blob; readonly name: string; readonly type: string };

/** The source of each prepared blob. Its preview and its patches fit only one version. */
const sources = new WeakMap<Blob, Source>();

/** Fails if the blob is prepared already, and its file has changed since then. */
async function sourceOf(caller: Caller, data: Blob, name?: string, checksLength?: boolean): Promise<Source> {
  const source = { data, name, ...sources.get(data) };
  return { ...source, version: await caller.call("checkVersion", { ...source, checksLength }) };
}

/** Removes the location of a file, and describes it. Also returns why a location may remain. */
export async function prepare(caller: Caller, given: Blob | OutgoingFile): Promise<[Prepared, string | undefined]> {
  const file: OutgoingFile = given instanceof Blob ? { data: given } : given;
  const name = file.name ?? (file.data as Partial<File>).name ?? "";
  const source = await sourceOf(caller, file.data, name);
  const isUnchanged = file.asFile || file.described?.kind === "file";
  const { data, warning } = isUnchanged ? { data: file.data } : await withoutLocation(caller, file.data, name);
  const prepared = await describe(caller, { ...file, data }, name).finally(() => caller.call("checkVersion", source));
  sources.set(prepared.data, source);
  return [prepared, warning];
}

/** Prepares the files of a message. Fails if they break a limit, or lack consent. */
export async function prepareAll(
  caller: Caller,
  files: readonly (Blob | OutgoingFile)[],
  { text: caption, accept }: { readonly text: string } & Consent,
  signal?: AbortSignal,
): Promise<Prepared[]> {
  const all = [];
  // One at a time, because a decoded picture needs up to 200 MB.
  for (const file of files) {
    signal?.throwIfAborted();
    const [prepared, found] = await prepare(caller, file);
    // `Client.prepare` describes an unknown format as a file, which is not searched again.
    const warning = found ?? (file instanceof Blob || file.asFile ? undefined : file.locationWarning);
    if (warning) await caller.call("checkLocation", { warning, kind: prepared.kind, accept });
    all.push(prepared);
  }
  const sizes = all.map(({ data, preview }) => data.size + (preview?.size ?? 0));
  await caller.call("checkFiles", { caption, names: all.map(({ name }) => name), sizes });
  return all;
}

async function describe(
  caller: Caller,
  { data, asFile, voice, described }: OutgoingFile,
  name: string,
): Promise<Prepared> {
  const format = await formatOf(caller, data);
  const type = format.type === UNSAFE ? data.type || UNSAFE : format.type;
  const file = { data, name, type };
  if (described) return { ...file, ...described };
  if (voice) return { ...file, kind: "voice", durationMs: Math.round(voice.durationMs), sketch: bars(voice.waveform) };
  if (asFile || format.type === UNSAFE) return { ...file, kind: "file" };
  const kind = format.width ? "picture" : type.startsWith("video/") ? "video" : "audio";
  return platform.withPreview({ ...file, ...format, kind }, caller);
}

/** Returns the JPEG for an avatar or the picture of a group. */
export async function prepareAvatar(caller: Caller, picture: Blob): Promise<Blob> {
  const source = await sourceOf(caller, picture, "", true);
  const { width } = await formatOf(caller, picture);
  const jpeg = width && (await platform.toAvatar(picture, AVATAR_BYTES).catch(() => {}));
  if (!jpeg) throw damaged("this is no JPEG, PNG, WebP or GIF of at most 50 million pixels");
  // Only Node, which cannot scale a picture, can fail here.
  const bytes = await bytesOf(jpeg.slice(0, AVATAR_BYTES));
  await caller.call("checkVersion", source);
  if (jpeg.size <= AVATAR_BYTES && (await caller.call("isSmallJpeg", { bytes }))) {
    return (await withoutLocation(caller, new Blob([bytes]), "")).data;
  }
  throw damaged("the picture must be a JPEG of at most 128 KiB and 1 million pixels");
}

/** Encrypts files, and makes a call with them as its argument `files`. */
export async function callWithFiles<N extends "send" | "setPicture">(
  caller: Caller,
  [name, args]: readonly [N, ArgsOf<N>],
  files: readonly Prepared[],
  progress: Progress = {},
): Promise<ResultOf<N>> {
  for (;;) {
    const seals = files.map(() => crypto.randomUUID());
    try {
      await sealAll(caller, files, seals, progress);
      const described = files.map(({ data, preview, ...details }, index): Sealing => {
        return { ...details, seal: seals[index]!, size: data.size, previewSize: preview?.size };
      });
      return await caller.once(name, { ...args, files: described });
    } catch (error) {
      caller.tell("discardSeals", { seals });
      if ((error as RoveError).kind !== "interrupted") throw error;
    }
    const { conversation, tag } = args as { conversation: string; tag?: Uint8Array };
    const stored = tag && (await caller.call("findPost", { conversation, tag }));
    if (stored) return stored as ResultOf<N>;
  }
}

async function sealAll(caller: Caller, files: readonly Prepared[], seals: string[], { signal, onProgress }: Progress) {
  const plains = files.map(({ preview, data }) => (preview ? new Blob([preview, data]) : data));
  const total = plains.reduce((sum, { size }) => sum + size, 0);
  let done = 0;
  for (const [index, plain] of plains.entries()) {
    const { data, name } = files[index]!;
    // An empty file has one piece.
    for (let start = 0; start < Math.max(plain.size, 1); start += PIECE_SEGMENTS * SEGMENT) {
      signal?.throwIfAborted();
      const piece = plain.slice(start, start + PIECE_SEGMENTS * SEGMENT);
      await caller.once("seal", { seal: seals[index]!, name, size: plain.size, start, piece });
      done += piece.size;
      onProgress?.(done, total);
    }
    await sourceOf(caller, data, name, true);
  }
  signal?.throwIfAborted();
}
