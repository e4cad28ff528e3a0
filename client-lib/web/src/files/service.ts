// The work on files beside the engine: the calls of tabs that carry contents, and the engine's
// actions on files. The engine says where a file is and what its key is, but sees no contents.

import type { SealedFile } from "../calls.ts";
import { type Engine, type FileAction, type Store, examinePicture, findLocation } from "../engine.ts";
import { RoveError, damaged } from "../error.ts";
import type { Args, ArgsOf, Sealing } from "../port.ts";
import type { Io } from "../shell.ts";
import { Cache } from "./cache.ts";
import { type Ask, Ranges, isAvatar } from "./ranges.ts";
import { Sealer } from "./sealer.ts";
import { type Bytes, Cipher, bytesOf } from "./segments.ts";
import { Transfers } from "./transfers.ts";
import type { Vault } from "./vault.ts";
import { checkVersion } from "./versions.ts";

/** Begins the names of the calls that return keys or tokens. Tabs cannot make them. */
const PRIVATE = "shell.";

/** Where a platform keeps files. */
export interface FileStorage {
  readonly vault: Vault;
  /** Holds the cache. Its writes may overlap. */
  readonly cache: Store;
}

export class FileService {
  readonly #vault: Vault;
  readonly #cache: Cache;
  readonly #sealer: Sealer;
  readonly #transfers: Transfers;
  readonly #ranges: Ranges;
  /** The deletions in the vault so far. A new file waits for them, or a sweep could delete it. */
  #deleted: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly module: WebAssembly.Module,
    { vault, cache }: FileStorage,
    io: Io,
    private readonly engine: () => Engine,
  ) {
    this.#vault = vault;
    this.#cache = new Cache(cache);
    this.#sealer = new Sealer(vault, module);
    this.#transfers = new Transfers(io, vault);
    this.#ranges = new Ranges(this.#transfers);
  }

  /** Makes a call of `Port`. Those without contents go straight to the engine. */
  async call(tab: string, name: string, args: Args): Promise<unknown> {
    const ask: Ask = (name, args) => this.engine().call(tab, name, args as Args) as Promise<never>;
    switch (name) {
      case "seal":
        return this.#deleted.then(() => this.#sealer.add(tab, args as ArgsOf<"seal">));
      case "discardSeals":
        return this.#delete(() => this.#sealer.discard((_, id) => (args.seals as string[]).includes(id)));
      case "readFile":
        return this.#read(ask, args as ArgsOf<"readFile">, false);
      case "readPicture":
        return this.#readPicture(ask, args as ArgsOf<"readPicture">);
      case "examinePicture":
        return examinePicture(this.module, args.data as Blob);
      case "checkVersion":
        return checkVersion(args as ArgsOf<"checkVersion">);
      case "findLocation":
        return findLocation(this.module, args.data as Blob, args.name as string);
    }
    if (name.startsWith(PRIVATE)) throw new RoveError({ kind: "invalidInput", message: `there is no call ${name}` });
    return Array.isArray(args.files) ? this.#withFiles(tab, name, args) : this.engine().call(tab, name, args);
  }

  act(action: FileAction): void {
    switch (action.type) {
      case "transfer":
        return void this.#transfers.upload(action).then((event) => this.engine().handle(event));
      case "abortTransfer":
        return this.#transfers.abortUpload(action.transfer);
      case "discardFile":
        return this.#delete(() => this.#vault.delete(action.sha256));
      case "keepFiles":
        return this.#delete(() => this.#vault.keepOnly(action.hashes));
      case "evictFiles":
        this.#ranges.forget();
        return this.#cache.evict(action.prefix);
      case "forgetFiles":
        this.#transfers.abortAll();
        this.#ranges.forget();
        this.#cache.evict("");
        return this.#delete(() => this.#sealer.discard(() => true).then(() => this.#vault.keepOnly([])));
    }
  }

  /** Deletes the files that a tab was encrypting when it went. */
  release(tab: string): void {
    this.#delete(() => this.#sealer.discard((owner) => owner === tab));
  }

  async close(): Promise<void> {
    this.#transfers.abortAll();
    this.#delete(() => this.#sealer.discard(() => true));
    await Promise.all([this.#deleted, this.#cache.settled()]);
  }

  /** After a failure, the sweep of the next start deletes the file. */
  #delete(work: () => Promise<void>): void {
    this.#deleted = this.#deleted.then(work).catch(() => {});
  }

  /** Makes a call that names encrypted files. Only those of a queued message stay in the vault. */
  async #withFiles(tab: string, name: string, args: Args): Promise<unknown> {
    const files = (args.files as Sealing[]).map((file): SealedFile => ({ ...file, ...this.#sealer.take(file.seal) }));
    let areNeeded = name === "send";
    try {
      return await this.engine().call(tab, name, { ...args, files });
    } catch (error) {
      // The engine may have stored the message before it has stopped. The next one finds out.
      areNeeded &&= (error as RoveError).kind === "interrupted";
      throw error;
    } finally {
      if (!areNeeded) for (const { sha256 } of files) this.act({ type: "discardFile", sha256 });
    }
  }

  /** Returns a preview or an avatar, if it is a small JPEG. */
  async #readPicture(ask: Ask, args: ArgsOf<"readPicture">): Promise<Bytes> {
    const bytes = await this.#read(ask, args, true);
    if (await ask("isSmallJpeg", { bytes })) return bytes;
    throw damaged("the picture is no JPEG of at most 1 million pixels");
  }

  async #read(ask: Ask, args: ArgsOf<"readFile" | "readPicture">, isCached: boolean): Promise<Bytes> {
    const { path, sealed } = await ask(`${PRIVATE}locate`, { ...args, isPicture: isCached });
    const own = sealed && (await this.#vault.read(sealed.sha256, sealed.start, sealed.end));
    let kept = own ? await bytesOf(own) : isCached && path ? await this.#cache.get(path) : undefined;
    // Version 0.1.0 may have cached the page of a portal as an avatar.
    if (kept && !sealed && !(await isAvatar(path!, kept))) kept = undefined;
    const bytes = kept ?? (await this.#download(ask, path, sealed && [sealed.start, sealed.end]));
    const plain = sealed ? await new Cipher(sealed.key, sealed.plainSize).open(sealed.first, bytes) : bytes;
    if (isCached && path && !kept) this.#cache.put(path, bytes);
    return sealed ? plain.slice(sealed.skip, sealed.skip + sealed.length) : plain;
  }

  async #download(ask: Ask, path?: string, range?: readonly [number, number]): Promise<Bytes> {
    // The message may have been posted since it was located. Then the next attempt has a path.
    if (!path) throw new RoveError({ kind: "refused", code: "unavailable", message: "the file is not sent yet" });
    return range ? this.#ranges.read(ask, path, ...range) : this.#ranges.avatar(ask, path);
  }
}
