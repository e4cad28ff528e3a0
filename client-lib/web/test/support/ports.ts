// Ports of 127.0.0.1 that stay free for this process, also while its server is down. A process owns
// a block of them while it listens on the first one; see `tests/support/ports.rs`.

import { createSocket } from "node:dgram";
import { type EventEmitter, once } from "node:events";
import { createServer } from "node:net";

export const HOST = "127.0.0.1";
const [FIRST, END, BLOCK] = [22_016, 32_768, 32];
const BLOCKS = (END - FIRST) / BLOCK;

function listens(socket: EventEmitter): Promise<boolean> {
  return once(socket, "listening").then(
    () => true,
    () => false,
  );
}

async function isFree(port: number): Promise<boolean> {
  const sockets = [createServer().listen(port, HOST), createSocket("udp4").bind(port, HOST)];
  const bound = await Promise.all(sockets.map(listens));
  await Promise.all(sockets.map((socket) => new Promise<void>((resolve) => socket.close(() => resolve()))));
  return bound.every(Boolean);
}

async function* ownPorts(): AsyncGenerator<number, never> {
  for (let block = 0; block < BLOCKS; block++) {
    const first = FIRST + BLOCK * ((process.pid + block) % BLOCKS);
    if (!(await listens(createServer().listen(first, HOST).unref()))) continue;
    for (let port = first + 1; port < first + BLOCK; port++) if (await isFree(port)) yield port;
  }
  throw new Error("no block of ports is free");
}

const ports = ownPorts();

/** Reserves a port for TCP and UDP until the process ends. */
export async function reservePort(): Promise<number> {
  return (await ports.next()).value;
}
