// The files that wait in a composer, and sending them.

import { type ReadonlySignal, type Signal, computed, signal } from "@preact/signals";
import type { Conversation, OutgoingFile, Post, SendFilesOptions } from "rove-client";
import { type ComposerModel, type ComposerState, NONE, type Preparation as Sendable } from "rove-client/models";
import { plural, t } from "../base/language.ts";
import { announce, toast } from "../base/notices.tsx";
import { loadExtras } from "../later.tsx";

declare module "../later.tsx" {
  interface Extras {
    sendPrepared: (
      files: Preparation,
      to: Conversation,
      options: SendFilesOptions,
      sendAgain: () => void,
    ) => Promise<Post>;
  }
}

/** The limit of the protocol. */
const FILES_PER_MESSAGE = 16;

export interface Attached extends OutgoingFile {
  readonly name: string;
}

/** Files that the client scales and encrypts. Their message is not in the timeline yet. */
export interface Preparation extends Sendable {
  readonly files: readonly Attached[];
  readonly asFiles: boolean;
  readonly share: Signal<number>;
  readonly controller: AbortController;
}

export class Tray {
  readonly files = computed(() => this.state.value.files as readonly Attached[]);
  /** If true, pictures and videos are sent unchanged, and are shown as files. */
  readonly asFiles = signal(false);
  /** The list stays the same while only texts are sent, so that they cause no work for the stored trays. */
  readonly preparations = computed((): readonly Preparation[] => {
    const all = this.#outgoing.value.flatMap(({ preparation }) => (preparation as Preparation | undefined) ?? []);
    return all.length > 0 ? all : NONE;
  });
  readonly #outgoing = computed(() => this.state.value.outgoing);

  constructor(
    readonly model: ComposerModel,
    readonly state: ReadonlySignal<ComposerState>,
  ) {}

  add(files: readonly (File | Attached)[]): void {
    if (files.length === 0) return;
    const room = Math.max(FILES_PER_MESSAGE - this.files.value.length, 0);
    if (files.length > room)
      toast(t("A message can have {limit} files. The rest was left out.", { limit: FILES_PER_MESSAGE }));
    this.model.actions.attach(
      files.slice(0, room).map((it) => (it instanceof File ? { data: it, name: it.name } : it)),
    );
    announce(plural(this.files.value.length, "{count} file attached", "{count} files attached"));
  }

  remove(file: Attached): void {
    this.model.actions.detach(file);
    if (this.files.value.length === 0) this.asFiles.value = false;
  }

  /** Describes the files of the message that the user sends. They return if that fails. */
  prepare(): Preparation {
    const controller = new AbortController();
    const preparation: Preparation = {
      files: this.files.value,
      asFiles: this.asFiles.value,
      share: signal(0),
      controller,
      signal: controller.signal,
      send: async (conversation, options) => {
        try {
          return await (
            await loadExtras()
          ).sendPrepared(preparation, conversation, options, () => this.model.sendMessage());
        } catch (error) {
          this.asFiles.value ||= preparation.asFiles;
          throw error;
        }
      },
    };
    this.asFiles.value = false;
    return preparation;
  }
}
