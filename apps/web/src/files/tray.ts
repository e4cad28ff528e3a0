// The files that wait in a composer, and sending them.

import { signal } from "@preact/signals";
import type { OutgoingFile, Post, SendFilesOptions } from "rove-client";
import { plural, t } from "../base/language.ts";
import { announce, toast } from "../base/notices.tsx";
import { loadExtras } from "../later.tsx";

declare module "../later.tsx" {
  interface Extras {
    sendPrepared: (files: Preparation, to: string, options: SendFilesOptions, sendAgain: () => void) => Promise<Post>;
  }
}

/** The limit of the protocol. */
const FILES_PER_MESSAGE = 16;

export interface Attached extends OutgoingFile {
  readonly name: string;
}

/** Files that the client scales and encrypts. Their message is not in the timeline yet. */
export interface Preparation {
  readonly files: readonly Attached[];
  readonly asFiles: boolean;
  readonly share: ReturnType<typeof signal<number>>;
  readonly controller: AbortController;
}

export class Tray {
  readonly files = signal<readonly Attached[]>([]);
  /** If true, pictures and videos are sent unchanged, and are shown as files. */
  readonly asFiles = signal(false);
  readonly preparations = signal<readonly Preparation[]>([]);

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

  /** Takes the files for a message, if there are any. They return if `send` fails. */
  take() {
    const [files, asFiles] = [this.files.value, this.asFiles.value];
    if (files.length === 0) return undefined;
    const preparation = { files, asFiles, share: signal(0), controller: new AbortController() };
    this.preparations.value = [...this.preparations.value, preparation];
    files.forEach((file) => this.remove(file));
    const send = async (conversation: string, options: SendFilesOptions, sendAgain: () => void) => {
      try {
        return await (await loadExtras()).sendPrepared(preparation, conversation, options, sendAgain);
      } catch (error) {
        this.files.value = [...files, ...this.files.value];
        this.asFiles.value ||= asFiles;
        throw error;
      } finally {
        this.preparations.value = this.preparations.value.filter((other) => other !== preparation);
      }
    };
    return { send };
  }
}
