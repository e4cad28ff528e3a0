// Opens the WebSockets of a browser.
//
// After many failures, Chromium delays each new WebSocket by 1 to 5 s. So in a long outage, the
// sockets of the next attempts are created ahead of time. That adds no packets: a browser connects
// one WebSocket to an address at a time (RFC 6455, section 4.1), and the others wait in line.

import { SESSION_PATH, SUBPROTOCOL, overWebSocket } from "../network.ts";

/** The abandoned attempts in a row from which there are spares. The delay is still short then. */
const OUTAGE_ATTEMPTS = 4;
/** Attempts last 4 s, so the first of three spares has always waited for more than 5 s. */
const SPARES = 3;
/** A line ends if no attempt follows in this time. In a tunnel, the engine waits 250 ms at most. */
const IDLE_MS = 1_000;

interface Opening {
  readonly transport: WebTransport;
  close(): void;
}

/** The sockets that wait for one node, oldest first. */
interface Line {
  readonly openings: Opening[];
  abandoned: number;
  timer?: ReturnType<typeof setTimeout>;
}

/** The lines between two attempts, by origin. */
const idle = new Map<string, Line>();

function open(origin: string): Opening {
  const socket = new WebSocket(origin.replace("http", "ws") + SESSION_PATH, SUBPROTOCOL);
  return { transport: overWebSocket(socket), close: () => socket.close() };
}

function endIdle(origin: string): void {
  const line = idle.get(origin);
  idle.delete(origin);
  clearTimeout(line?.timer);
  for (const opening of line?.openings ?? []) opening.close();
}

/** Returns the first socket to `origin` that opens. An abort ends only the oldest one. */
export function webSocket(origin: string, signal: AbortSignal): Promise<WebTransport> {
  const line = idle.get(origin) ?? { openings: [], abandoned: 0 };
  idle.delete(origin);
  clearTimeout(line.timer);
  const { openings } = line;
  while (openings.length <= (line.abandoned < OUTAGE_ATTEMPTS ? 0 : SPARES)) openings.push(open(origin));

  return new Promise((resolve, reject) => {
    // The next attempt may begin in the same task, so this cannot wait for a promise.
    const abandon = () => {
      openings.shift()?.close();
      endIdle(origin);
      idle.set(origin, line);
      line.abandoned += 1;
      line.timer = setTimeout(() => endIdle(origin), IDLE_MS);
      reject(signal.reason);
    };
    const settle = (winner?: Opening) => {
      if (signal.aborted) return;
      signal.removeEventListener("abort", abandon);
      for (const opening of openings) if (opening !== winner) opening.close();
      if (winner) resolve(winner.transport);
      else reject(new Error("the WebSocket has failed"));
    };
    signal.addEventListener("abort", abandon);
    Promise.race(openings.map((opening) => opening.transport.ready.then(() => opening))).then(settle, () => settle());
  });
}
