// A slow link to several nodes. All its TCP and UDP share one rate in each direction.

import { type Socket as UdpSocket, createSocket } from "node:dgram";
import { once } from "node:events";
import { type Socket, connect, createServer } from "node:net";
import type { Scope } from "./basics.ts";
import { HOST, reservePort } from "./ports.ts";

const ROUND_TRIP_MS = 3_000;
/** 16 kbit/s. */
const BYTES_PER_MS = 2;
/** A UDP packet that would wait longer is dropped. */
const QUEUE_MS = 4_000;
const SEGMENT = 1_400;

const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms).unref());

/** One direction of the link. */
class Lane {
  #freeAtMs = 0;

  get waitMs(): number {
    return Math.max(0, this.#freeAtMs - performance.now());
  }

  /** Resolves when the bytes have left. */
  take(bytes: number): Promise<unknown> {
    this.#freeAtMs = performance.now() + this.waitMs + bytes / BYTES_PER_MS;
    return sleep(this.waitMs);
  }
}

export class SlowLink {
  isSlow = false;
  hasUdp = true;
  /** The address of each node on this link, by its own. */
  readonly fronts = new Map<string, string>();
  readonly #up = new Lane();
  readonly #down = new Lane();
  readonly #sockets = new Set<Socket>();

  constructor(private readonly scope: Scope) {
    scope.after(() => this.cut());
  }

  /** Ends all TCP connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Adds a node, and returns its address on this link. */
  async add(place: string): Promise<string> {
    const [port, target] = [await reservePort(), Number(place.split(":")[1])];
    const serve = async (near: Socket) => {
      this.#sockets.add(near.on("error", () => {}));
      // Loopback has answered at once, so the handshake of TCP delays the first bytes instead.
      if (this.isSlow) await sleep(ROUND_TRIP_MS);
      const far = connect({ port: target, host: HOST, noDelay: true, allowHalfOpen: true });
      this.#sockets.add(far.on("error", () => {}));
      await Promise.all([this.#pump(near, far, this.#up), this.#pump(far, near, this.#down)]);
    };
    const tcp = createServer({ noDelay: true, allowHalfOpen: true }, (near) => void serve(near));
    const flows = new Map<number, UdpSocket>();
    const udp = createSocket("udp4", (bytes, from) => {
      const back = (answer: Buffer) => void this.#carry(answer, this.#down, udp, from.port);
      if (!flows.has(from.port)) flows.set(from.port, createSocket("udp4", back));
      void this.#carry(bytes, this.#up, flows.get(from.port)!, target);
    });
    await Promise.all([once(tcp.listen(port, HOST), "listening"), once(udp.bind(port, HOST), "listening")]);
    this.scope.after(() => {
      this.hasUdp = false;
      for (const socket of [tcp, udp, ...flows.values()]) socket.close();
    });
    this.fronts.set(place, `${HOST}:${port}`);
    return `${HOST}:${port}`;
  }

  async #carry(bytes: Buffer, lane: Lane, socket: UdpSocket, port: number): Promise<void> {
    if (!this.hasUdp || lane.waitMs > QUEUE_MS) return;
    if (this.isSlow) await lane.take(bytes.length).then(() => sleep(ROUND_TRIP_MS / 2));
    if (this.hasUdp) socket.send(bytes, port, HOST);
  }

  async #pump(from: Socket, to: Socket, lane: Lane): Promise<void> {
    let arrived: Promise<unknown> = Promise.resolve();
    try {
      for await (const bytes of from as AsyncIterable<Buffer>) {
        for (let at = 0; at < bytes.length && !to.destroyed; at += SEGMENT) {
          const segment = bytes.subarray(at, at + SEGMENT);
          if (this.isSlow) await lane.take(segment.length);
          arrived = Promise.all([arrived, this.isSlow && sleep(ROUND_TRIP_MS / 2)]).then(() => to.write(segment));
        }
      }
    } catch {
      // A reset ends the other side too.
    }
    await arrived;
    to.end();
  }
}
