// A vault in a directory. Each file has its hash as its name, or a random name while it is written.

import { randomUUID } from "node:crypto";
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Bytes } from "../files/segments.ts";
import type { Unfinished, Vault } from "../files/vault.ts";

/** The names of the vault's files. The app may keep others in the same directory. */
const OWN_NAME = /^([0-9a-f]{64}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\.part)$/;

export class FileVault implements Vault {
  constructor(private readonly directory: string) {}

  async create(): Promise<Unfinished> {
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    const path = join(this.directory, `${randomUUID()}.part`);
    const file = await open(path, "ax", 0o600);
    return {
      append: (piece) => file.appendFile(piece),
      finish: async (hash) => {
        await file.sync().finally(() => file.close());
        await rename(path, join(this.directory, hash));
        const directory = await open(this.directory);
        await directory.sync().finally(() => directory.close());
      },
      discard: () => file.close().finally(() => rm(path, { force: true })),
    };
  }

  async read(hash: string, start: number, end: number): Promise<Bytes | undefined> {
    const file = await open(join(this.directory, hash)).catch(unlessMissing);
    const bytes = new Uint8Array(file ? end - start : 0);
    const result = await file?.read(bytes, 0, bytes.length, start).finally(() => file.close());
    return result?.bytesRead === end - start ? bytes : undefined;
  }

  delete(hash: string): Promise<void> {
    return rm(join(this.directory, hash), { force: true });
  }

  async keepOnly(hashes: readonly string[]): Promise<void> {
    for (const name of (await readdir(this.directory).catch(unlessMissing)) ?? []) {
      if (OWN_NAME.test(name) && !hashes.includes(name)) await this.delete(name);
    }
  }
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}
