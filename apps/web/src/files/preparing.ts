// Prepares the files of a tray, asks about their locations, and sends them.

import type { Conversation, OutgoingFile, Post, RoveError, SendFilesOptions } from "rove-client";
import { t } from "../base/language.ts";
import { client } from "../state/session.ts";
import { confirm } from "../ui/dialog.tsx";
import type { Attached, Preparation } from "./tray.ts";

export const isMedia = ({ data }: Attached) => /^(image|video)\//.test(data.type);

const prepared = new WeakMap<Attached, Promise<OutgoingFile>>();
let lastPrepared: Promise<unknown> = Promise.resolve();

/** Scales a picture and makes its preview, once. One runs at a time: each needs up to 200 MB. */
export function prepare(file: Attached): Promise<OutgoingFile> {
  if (!prepared.has(file)) {
    // If the file cannot be read, sending it shows the error.
    const result = lastPrepared.then(() => client.prepare(file)).catch(() => file);
    prepared.set(file, (lastPrepared = result));
  }
  return prepared.get(file)!;
}

/** Names the prepared files that may keep their location. The page's own recordings have none. */
export function locationWarning(files: readonly OutgoingFile[]): string | undefined {
  const names = files.filter((it) => it.locationWarning && it.described?.kind !== "voice").map(({ name }) => name);
  return names.length > 0
    ? t("Rove could not remove all location data that may be in: {files}", { files: names.join(", ") })
    : undefined;
}

/** The files that the user sends although they may keep their location. */
const accepted = new WeakSet<OutgoingFile>();

/** Cancels the sending if a file may keep its location, and asks the user. */
function askAboutLocation(files: OutgoingFile[], controller: AbortController, sendAgain: () => void): OutgoingFile[] {
  const text = locationWarning(files.filter((file) => !accepted.has(file)));
  if (text && !controller.signal.aborted) {
    controller.abort();
    const action = async () => (files.forEach((file) => accepted.add(file)), sendAgain());
    confirm({ title: t("Send with a possible location?"), text, submit: t("Send anyway"), action });
  }
  return files;
}

/** Prepares and sends files. If the user has to be asked first, it fails with an `AbortError`. */
export async function sendPrepared(
  { files, asFiles, share, controller }: Preparation,
  conversation: Conversation,
  options: SendFilesOptions,
  sendAgain: () => void,
): Promise<Post> {
  const all = files.map(async (file) => (asFiles && isMedia(file) ? { ...file, asFile: true } : prepare(file)));
  const outgoing = askAboutLocation(await Promise.all(all), controller, sendAgain);
  const onProgress = (done: number, total: number) => void (share.value = done / (total || 1));
  const accept = outgoing.some((file) => accepted.has(file)) ? "location" : undefined;
  return conversation
    .sendFiles(outgoing, { ...options, accept, signal: controller.signal, onProgress })
    .catch(explainChange);
}

function explainChange(error: RoveError): never {
  const file = error.detail?.cause === "fileChanged" && error.detail.subject;
  throw file ? new Error(t("{file} has changed or is gone. Remove it, and attach it again.", { file })) : error;
}
