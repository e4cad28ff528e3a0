// The page's half of `service-worker.ts`: makes URLs for files, and answers the questions for them.

import { UNSAFE } from "../files/formats.ts";
import type { FileReader } from "../files/reader.ts";
import type { FileUrl, Progress } from "../types.ts";
import { FOLDER, PROBE, type Question, type Reply, nameOf } from "./file-channel.ts";

/** 10 s: browsers stop a service worker after 30 s without an event, even during a download. */
const KEEP_AWAKE_MS = 10_000;
/** How long the URL of a saved file outlives its last use. The user may still choose a folder. */
const SAVED_MS = 600_000;

interface Offer {
  readonly reader: FileReader;
  readonly type: string;
  /** Called for each question. */
  readonly used?: () => void;
}

const offers = new Map<string, Offer>();
let lastOffer = 0;
let lastProbeMs = 0;
/** The id of this page, once it answers questions. */
let page: Promise<string> | undefined;

/** Returns a URL of the service worker, if the page has one that serves files. */
export async function streamingUrl(reader: FileReader, { signal }: Progress): Promise<FileUrl | undefined> {
  const folder = await probe();
  return folder ? offer(folder, { reader, type: await reader.type(signal) }) : undefined;
}

/** Gives a file to the downloads of the browser. */
export async function save(reader: FileReader, progress: Progress): Promise<void> {
  const folder = await probe();
  let [timer, release] = [0, () => {}];
  const used = () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => release(), SAVED_MS);
  };
  if (folder) {
    // A file that cannot be read fails here, where the app can tell the user.
    await reader.type(progress.signal);
    const offered = await offer(folder, { reader, type: UNSAFE, used });
    // Chromium sends a link with `download` past the service worker, and a navigation of the page
    // itself would end its connections in Firefox.
    const frame = Object.assign(document.createElement("iframe"), { hidden: true, src: offered.url });
    document.body.append(frame);
    release = () => (offered.release(), frame.remove());
  } else {
    const href = URL.createObjectURL(new Blob([await reader.blob(progress)], { type: UNSAFE }));
    Object.assign(document.createElement("a"), { href, download: reader.file.name }).click();
    release = () => URL.revokeObjectURL(href);
  }
  used();
}

/** Returns the folder of the URLs, if the service worker of this page serves it. */
async function probe(): Promise<string | undefined> {
  lastProbeMs = performance.now();
  if (!navigator.serviceWorker?.controller) return undefined;
  const registration = await navigator.serviceWorker.getRegistration();
  const folder = `${registration?.scope}${FOLDER}/`;
  const response = registration && (await fetch(folder + PROBE).catch(() => undefined));
  return response?.status === 204 ? folder : undefined;
}

async function offer(folder: string, offered: Offer): Promise<FileUrl> {
  const file = `${++lastOffer}`;
  const url = `${folder}${await (page ??= listen())}/${file}/${encodeURIComponent(offered.reader.file.name)}`;
  offers.set(file, offered);
  return { url, type: offered.type, release: () => void offers.delete(file) };
}

function listen(): Promise<string> {
  const id = crypto.randomUUID();
  const channel = new BroadcastChannel(nameOf(id));
  channel.onmessage = async ({ data }: MessageEvent<Question>) => {
    channel.postMessage({ id: data.id, value: await answer(data).catch(() => undefined) } satisfies Reply);
  };
  // The page holds the lock until it goes.
  return new Promise((resolve) => navigator.locks.request(nameOf(id), () => new Promise(() => resolve(id))));
}

async function answer({ file, range }: Question): Promise<Reply["value"]> {
  const offered = offers.get(file);
  if (!offered) return undefined;
  if (performance.now() - lastProbeMs > KEEP_AWAKE_MS) void probe();
  const { reader, type, used } = offered;
  used?.();
  return range ? reader.piece(...range) : { size: reader.file.size, type, name: reader.file.name };
}
