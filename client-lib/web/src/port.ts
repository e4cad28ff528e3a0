import type { Calls, SealedFile } from "./calls.ts";

/** The calls that `shell.ts` and `files/service.ts` answer, beside those of the wasm. */
interface ShellCalls {
  /** Returns if the engine has encryption. Otherwise it replaces the engine, and is interrupted. */
  loadEncryption: { args: Record<never, never>; result: void };
  seal: { args: { seal: string; name: string; size: number; start: number; piece: Blob }; result: void };
  discardSeals: { args: { seals: readonly string[] }; result: void };
  readFile: { args: { id: string; start: number; end: number }; result: Uint8Array<ArrayBuffer> };
  readPicture: { args: { id: string }; result: Uint8Array<ArrayBuffer> };
  /** Returns nothing unless the file is a JPEG, PNG, WebP or GIF with a readable header. */
  examinePicture: { args: { data: Blob }; result: Examined | undefined };
  findLocation: { args: { data: Blob; name: string }; result: Removal };
  checkVersion: { args: Source; result: string };
}

/** The changes that remove the location of a file; see `Removal` of the core. */
export interface Removal {
  /** Each replaces a range by `bytes` and then by zeros. They are in the order of the file. */
  readonly patches: readonly { start: number; end: number; bytes: Uint8Array<ArrayBuffer>; zeros: number }[];
  readonly warning?: string;
}

/** How a picture is sent; see `OutgoingPicture` of the core. */
export interface Examined {
  /** If true, the picture is encoded anew, with sides of at most `photoSide`. */
  readonly isPhoto: boolean;
  /** If true, the picture has too many pixels, and must not be decoded. */
  readonly isFile: boolean;
  readonly hasProfile: boolean;
  readonly photoSide: number;
  readonly previewSide: number;
  /** The picture without its location and other metadata. */
  readonly stripped: Uint8Array<ArrayBuffer>;
}

/** A file as the app has given it. */
export type Source = {
  readonly data: Blob;
  readonly name?: string;
  /** The result of its first check. */
  readonly version?: string;
  /** If true, the check reads the whole file. */
  readonly checksLength?: boolean;
};

/** A file as a tab names it. `files/service.ts` adds the key and the hash, which no tab sees. */
export type Sealing = Omit<SealedFile, "key" | "sha256"> & { readonly seal: string };

export type Name = keyof (Calls & ShellCalls);
export type ArgsOf<N extends Name> = (Calls & ShellCalls)[N]["args"];
export type ResultOf<N extends Name> = (Calls & ShellCalls)[N]["result"];

/**
 * The arguments of any call, for the code that only carries them. They survive `structuredClone`,
 * and so does the result.
 */
export type Args = Readonly<Record<string, unknown>>;

/**
 * The way from one `Client` to the engine, which may run in a worker of another tab.
 *
 * Each port has its own id, the *tab* of `Engine.call`. Calls reach the engine in their order.
 */
export interface Port {
  /**
   * Calls the engine. It rejects with a `Failure`.
   *
   * If the engine goes away, every unanswered call rejects with the kind `interrupted`, and later
   * calls wait for the next engine. The port repeats no call.
   */
  call(name: string, args: Args): Promise<unknown>;

  /** Releases the tab, and closes the engine if it runs here. Unanswered calls reject. */
  close(): Promise<void>;
}
