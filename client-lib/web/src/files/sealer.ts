// Encrypts the files that tabs hand over into the vault, and hashes the ciphertext on the way.
// Each piece is read again at the end, so that a file is never a mix of two versions.

import { Sha256 } from "../engine.ts";
import { RoveError } from "../error.ts";
import { type Bytes, Cipher, SEGMENT } from "./segments.ts";
import type { Unfinished, Vault } from "./vault.ts";
import { changed, readSlice } from "./versions.ts";

/** Limit of files that no call has named yet: 16 messages with 16 files. */
const MAX_SEALS = 256;

/** A piece of plaintext, as `sender.ts` sends it. */
export interface Piece {
  readonly seal: string;
  readonly name?: string;
  /** The length of the whole plaintext. */
  readonly size: number;
  readonly start: number;
  readonly piece: Blob;
}

interface Seal {
  readonly tab: string;
  readonly key: Bytes;
  readonly cipher: Cipher;
  /** The pieces so far, with the digests of their plaintext. */
  readonly pieces: [Blob, string][];
  readonly opened: Promise<Unfinished>;
  /** Resolves when all pieces so far are written. */
  written: Promise<Writing>;
  /** Where the next piece must start. No segment is encrypted twice: that would reuse its nonce. */
  next: number;
  /** Present when the file is complete. */
  hash?: string;
}

type Writing = readonly [Unfinished, Sha256];

export class Sealer {
  readonly #seals = new Map<string, Seal>();

  constructor(
    private readonly vault: Vault,
    private readonly module: WebAssembly.Module,
  ) {}

  /** Takes the next piece. It is written while the tab sends the one after it. */
  async add(tab: string, { seal: id, name, size, start, piece }: Piece): Promise<void> {
    const seal = this.#seals.get(id) ?? (start === 0 ? this.#begin(tab, id, size) : undefined);
    if (seal?.next !== start) throw unknownSeal();
    seal.next += Math.max(piece.size, 1);
    const read = (slice: Blob) => readSlice(slice).catch(() => changed(name));
    const plain = await read(piece);
    seal.pieces.push([piece, plain.digest]);
    const sealed = await seal.cipher.seal(start / SEGMENT, plain.bytes);
    const writing = await seal.written.catch(notStored);
    const [file, sha256] = writing;
    (seal.written = file.append(sealed).then(() => writing)).catch(() => {});
    sha256.update(sealed);
    if (seal.next < size) return;
    for (const [slice, digest] of seal.pieces.splice(0)) if ((await read(slice)).digest !== digest) changed(name);
    const hash = sha256.finish();
    await seal.written.then(() => file.finish(hash)).catch(notStored);
    seal.hash = hash;
  }

  /** Hands over a complete file. The caller must delete it. */
  take(id: string): { key: Bytes; sha256: string } {
    const { key, hash } = this.#seals.get(id) ?? {};
    if (!key || !hash) throw unknownSeal();
    this.#seals.delete(id);
    return { key, sha256: hash };
  }

  /** Deletes the files that `isOver` selects. After a failure, the next start deletes them. */
  async discard(isOver: (tab: string, id: string) => boolean): Promise<void> {
    const over = [...this.#seals].filter(([id, { tab }]) => isOver(tab, id) && this.#seals.delete(id));
    const remove = async ({ hash, written, opened }: Seal) => {
      await written.catch(() => {});
      await (hash ? this.vault.delete(hash) : (await opened).discard());
    };
    await Promise.allSettled(over.map(([, seal]) => remove(seal)));
  }

  #begin(tab: string, id: string, size: number): Seal {
    if (this.#seals.size >= MAX_SEALS) {
      throw new RoveError({ kind: "invalidInput", code: "limitExceeded", message: "too many files are sent at once" });
    }
    const [key, opened] = [crypto.getRandomValues(new Uint8Array(32)), this.vault.create()];
    const written = Promise.all([opened, Sha256.create(this.module)]);
    written.catch(() => {});
    const seal = { tab, key, cipher: new Cipher(key, size), pieces: [], opened, written, next: 0 };
    this.#seals.set(id, seal);
    return seal;
  }
}

function unknownSeal(): RoveError {
  return new RoveError({ kind: "interrupted", message: "another tab has begun to encrypt the file" });
}

function notStored(cause: unknown): never {
  throw new RoveError({ kind: "storeFailed", message: `the file cannot be stored on this device: ${cause}` });
}
