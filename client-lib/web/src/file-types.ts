// The values about files that never reach the wasm, because they have blobs or functions.

import type { Consent, FileInfo, FileKind, SendOptions } from "./types.ts";

/** A file to send. A plain `Blob` means `{ data }`. */
export interface OutgoingFile {
  readonly data: Blob;
  /** By default, the name of the `File`. */
  readonly name?: string;
  /** If true, a picture or video is sent unchanged, with its location and without a preview. */
  readonly asFile?: boolean;
  /** Marks a voice message. The waveform has a byte for each bar; a long one is shortened. */
  readonly voice?: { readonly durationMs: number; readonly waveform?: Uint8Array };
  /**
   * If present, the file gets this description, and is not encoded anew. It loses its location,
   * unless the kind is `file`. `Client.prepare` makes a description.
   */
  readonly described?: FileDescription;
  /** From `Client.prepare`: says why the file may keep its location. */
  readonly locationWarning?: string;
}

/** The description of a file for its readers. `preview` is a JPEG of at most 60,000 bytes. */
export type FileDescription = { readonly kind: FileKind; readonly preview?: Blob } & Partial<
  Pick<FileInfo, "type" | "width" | "height" | "durationMs" | "sketch" | "url" | "description">
>;

/** Watches or cancels a call that takes time. A cancelled call rejects with the signal's reason. */
export interface Progress {
  readonly signal?: AbortSignal;
  /** Both numbers are bytes. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** The options of a message with files. The progress is that of the encryption, not the upload. */
export interface SendFilesOptions extends SendOptions, Progress, Consent {
  readonly caption?: string;
}

/** An address of a file for `<img>`, `<video>` or `<audio>`. It works until this page is closed. */
export interface FileUrl {
  readonly url: string;
  /**
   * The type by the first bytes. With `application/octet-stream`, do not show the file: save it.
   */
  readonly type: string;
  /** Ends the URL, and frees its memory. */
  release(): void;
}
