// The lock of a directory. Node has no `flock`, and a file with a process id outlives a crash.
//
// Each contender listens on its own Unix socket in the directory, and then connects to all other
// sockets there. If one answers, the directory is in use. A socket that refuses belongs to a dead
// process. Two contenders at the same moment may both lose, but never both win.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdir, rm, symlink } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { RoveError } from "../error.ts";

const PREFIX = "lock-";

/** Locks a directory. Returns a function that releases the lock. */
export async function lock(directory: string): Promise<() => Promise<void>> {
  const own = PREFIX + randomBytes(8).toString("hex");
  const server = createServer((socket) => socket.destroy()).unref();
  const release = async () => {
    server.close();
    await rm(join(directory, own), { force: true });
  };
  // The path of a socket has at most about 100 bytes, so it leads through a short link.
  const link = join(tmpdir(), `rove-${own}`);
  await symlink(resolve(directory), link);
  try {
    await once(server.listen({ path: join(link, own), exclusive: true }), "listening");
    for (const name of await readdir(directory)) {
      if (!name.startsWith(PREFIX) || name === own) continue;
      if (await isAlive(join(link, name))) {
        throw new RoveError({
          kind: "storeBusy",
          message: `another client uses the store ${directory}; close it first`,
        });
      }
      await rm(join(directory, name), { force: true });
    }
    return release;
  } catch (error) {
    await release();
    throw error;
  } finally {
    await rm(link);
  }
}

async function isAlive(path: string): Promise<boolean> {
  const socket = connect(path);
  try {
    await once(socket, "connect");
    return true;
  } catch (error) {
    return !["ECONNREFUSED", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "");
  } finally {
    socket.destroy();
  }
}
