// The files that wait in a composer, and sending them.

import { signal } from "@preact/signals";
import type { OutgoingFile, SendOptions } from "rove-client";
import { loadExtras } from "../later.tsx";
import { use } from "../list/actions.tsx";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { plural, t } from "../ui/language.ts";
import { announce, toast } from "../ui/notices.tsx";

/** The limit of the protocol. */
const FILES_PER_MESSAGE = 16;

export interface Attached extends OutgoingFile {
  readonly name: string;
}

/** Files that the client scales and encrypts. Their message is not in the timeline yet. */
export interface Preparation {
  readonly label: string;
  readonly share: ReturnType<typeof signal<number>>;
  cancel(): void;
}

/** A tray lasts as long as the page, so the user can look at another conversation meanwhile. */
const trays = new Map<string, Tray>();

export class Tray {
  readonly files = signal<readonly Attached[]>([]);
  /** If true, pictures and videos are sent unchanged, and are shown as files. */
  readonly asFiles = signal(false);
  readonly preparations = signal<readonly Preparation[]>([]);

  /** Returns the tray of a conversation or of a thread. */
  static of(key: string): Tray {
    if (!trays.has(key)) trays.set(key, new Tray());
    return trays.get(key)!;
  }

  add(files: readonly (File | Attached)[]): void {
    if (files.length === 0) return;
    const all = [...this.files.value, ...files.map((it) => (it instanceof File ? { data: it, name: it.name } : it))];
    if (all.length > FILES_PER_MESSAGE)
      toast(t("A message can have {limit} files. The rest was left out.", { limit: FILES_PER_MESSAGE }));
    this.files.value = all.slice(0, FILES_PER_MESSAGE);
    announce(plural(this.files.value.length, "{count} file attached", "{count} files attached"));
  }

  remove(file: Attached): void {
    this.files.value = this.files.value.filter((other) => other !== file);
    if (this.files.value.length === 0) this.asFiles.value = false;
  }

  /** Returns whether the device has stored the message. Otherwise the files are in the tray again. */
  async send(
    conversation: string,
    options: SendOptions & { caption: string },
    sendAgain: () => void,
  ): Promise<boolean> {
    const [files, asFiles] = [this.files.value, this.asFiles.value];
    files.forEach((file) => this.remove(file));
    const controller = new AbortController();
    const label = files.length === 1 ? files[0]!.name : plural(files.length, "{count} file", "{count} files");
    const preparation = { label, share: signal(0), cancel: () => controller.abort() };
    const onProgress = (done: number, total: number) => void (preparation.share.value = done / (total || 1));
    const outgoing = loadExtras().then((it) => it.prepareAll(files, asFiles, controller, sendAgain));

    this.preparations.value = [...this.preparations.value, preparation];
    // The user may leave the conversation meanwhile, which closes the page's own handle.
    const sending = use(client.conversation(conversation), async (target) =>
      target.sendFiles(await outgoing, { ...options, signal: controller.signal, onProgress }),
    );
    const isStored = await attempt(sending);
    this.preparations.value = this.preparations.value.filter((other) => other !== preparation);
    if (isStored) return true;
    this.files.value = [...files, ...this.files.value];
    this.asFiles.value ||= asFiles;
    return false;
  }
}

// Closing the page would lose a message that the user has sent already.
addEventListener("beforeunload", (event) => {
  if ([...trays.values()].some(({ preparations }) => preparations.value.length > 0)) event.preventDefault();
});
