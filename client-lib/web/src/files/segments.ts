// The encryption of files: AES-256-GCM in segments (spec/files.md).

import { damaged } from "../error.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

/** Bytes of plaintext in each segment but the last. */
export const SEGMENT = 64 * 1024;
/** Bytes of ciphertext in each segment but the last. */
export const SEALED_SEGMENT = SEGMENT + 16;
/** A file is encrypted and stored in pieces of this many segments: 1 MiB. */
export const PIECE_SEGMENTS = 16;

/** The key and the length of one file. Its methods take whole segments, from the index `first`. */
export class Cipher {
  readonly #key: Promise<CryptoKey>;
  readonly #last: number;

  constructor(key: Bytes, plainSize: number) {
    this.#key = crypto.subtle.importKey("raw", key, "AES-GCM", false, ["encrypt", "decrypt"]);
    this.#last = Math.max(1, Math.ceil(plainSize / SEGMENT)) - 1;
  }

  seal(first: number, plain: Bytes): Promise<Bytes> {
    return this.#each("encrypt", first, plain, SEGMENT);
  }

  /** Fails with the kind `damaged` unless every segment is intact and in its place. */
  open(first: number, sealed: Bytes): Promise<Bytes> {
    return this.#each("decrypt", first, sealed, SEALED_SEGMENT).catch(() => {
      throw damaged("the file cannot be decrypted");
    });
  }

  async #each(operation: "encrypt" | "decrypt", first: number, bytes: Bytes, size: number): Promise<Bytes> {
    const key = await this.#key;
    const segments = Array.from({ length: Math.max(1, Math.ceil(bytes.length / size)) }, async (_, index) => {
      const iv = new DataView(new ArrayBuffer(12));
      iv.setBigUint64(3, BigInt(first + index));
      iv.setUint8(11, Number(first + index === this.#last));
      const segment = bytes.subarray(index * size, (index + 1) * size);
      return new Uint8Array(await crypto.subtle[operation]({ name: "AES-GCM", iv }, key, segment));
    });
    return concat(await Promise.all(segments));
  }
}

export function concat(pieces: readonly Uint8Array[]): Bytes {
  const all = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  pieces.reduce((at, piece) => (all.set(piece, at), at + piece.length), 0);
  return all;
}

export async function bytesOf(data: Uint8Array | Blob): Promise<Bytes> {
  return data instanceof Blob ? new Uint8Array(await data.arrayBuffer()) : (data as Bytes);
}
