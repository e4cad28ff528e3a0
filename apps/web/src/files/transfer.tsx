// Downloads that the user has started, and the ring that shows the progress of a transfer.

import { signal } from "@preact/signals";
import { useLayoutEffect, useMemo } from "preact/hooks";
import type { FileInfo, FileUrl } from "rove-client";
import { t } from "../base/language.ts";
import { type Explanations, attempt, describe } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { Icon } from "../ui/icon.tsx";

const ERRORS: Explanations = {
  damaged: t("This file is damaged, or not safe to show."),
  notFound: t("This file is no longer available."),
};

export const NOT_SHOWN = t("This file cannot be opened here. You can still save it.");

export interface TransferOptions {
  signal: AbortSignal;
  onProgress(done: number, total: number): void;
}

/** One download at a time, which the user can cancel. */
export class Download {
  /** From 0 to 1. Absent while no download runs. */
  readonly progress = signal<number>();
  readonly error = signal("");
  #controller?: AbortController;
  #url?: FileUrl;

  readonly cancel = (): void => {
    this.#controller?.abort();
    this.progress.value = undefined;
  };

  save(file: FileInfo): Promise<void> {
    return this.#run((options) => client.save(file, options));
  }

  /** Returns an address that works until `close`, if the first bytes of the file are of these types. */
  open(file: FileInfo, types: RegExp): Promise<string | undefined> {
    return this.#run(async (options) => {
      const url = await client.fileUrl(file, options);
      if (options.signal.aborted || !types.test(url.type)) {
        url.release();
        throw new Error(NOT_SHOWN);
      }
      this.#url?.release();
      this.#url = url;
      return url.url;
    });
  }

  close(): void {
    this.cancel();
    this.#url?.release();
  }

  async #run<T>(work: (options: TransferOptions) => Promise<T>): Promise<T | undefined> {
    this.cancel();
    const { signal } = (this.#controller = new AbortController());
    const report = (share?: number) => signal.aborted || (this.progress.value = share);
    this.error.value = "";
    report(0);
    try {
      return await work({ signal, onProgress: (done, total) => report(done / (total || 1)) });
    } catch (error) {
      if (!signal.aborted) this.error.value = describe(error, ERRORS);
    } finally {
      report(undefined);
    }
  }
}

/** Returns a download that ends with the component. */
export function useDownload(): Download {
  const download = useMemo(() => new Download(), []);
  useLayoutEffect(() => () => download.close(), []);
  return download;
}

export async function saveAll(files: readonly FileInfo[]): Promise<void> {
  for (const file of files) if (!(await attempt(client.save(file), undefined, ERRORS))) return;
}

/** The cross of a button that cancels a transfer, in a ring that is filled to `share`. */
export function Ring({ share }: { share: number }) {
  return (
    <span class="ring" style={{ "--share": share }}>
      <Icon name="close" />
    </span>
  );
}

export function Failure({ text }: { text: string }) {
  if (!text) return null;
  return (
    <small class="failure" role="alert">
      {text}
    </small>
  );
}
