// Carries out the engine's actions on connections and streams.
//
// Both carriers have the interface of WebTransport, so only dialling differs. Each connection opens
// its streams in order. Each stream has one write under way, and is read only while the engine
// listens, so back-pressure reaches the peer in both directions.

import Session from "@moq/qmux";
import type { NetworkAction, NetworkEvent } from "./engine.ts";
import { concat } from "./files/segments.ts";
import { Obstacle, type Seen } from "./obstacle.ts";
import { checkOffsets } from "./offsets.ts";

export const SESSION_PATH = "/v1/session";
export const SUBPROTOCOL = "qmux-02.rove-1";

/** The silence that ends a first request for a file: ten round trips of a very slow link. */
export const HTTP_TIMEOUT_MS = 30_000;
/** Limit for the size of an HTTP answer: a list of a few hundred devices. */
const MAX_ANSWER = 256 * 1024;
/** Limit of datagrams that wait for the carrier. The engine sends a few each second. */
const MAX_DATAGRAMS = 16;
/** How long the reason for the end of a connection may arrive after its streams have failed. */
const REASON_WAIT_MS = 250;
/** Pause before the next attempt to open a stream: about the round trip that frees one. */
const OPEN_AGAIN_MS = 50;
/** The error code `Internal`, for a stream that failed without a code. */
const INTERNAL = 1;

export type Connect = Extract<NetworkAction, { type: "connect" }>;

/** Hears how far an attempt to connect has come. See the events of the same names. */
export interface Steps {
  readonly dialing: () => void;
  readonly reached: () => void;
  readonly obstructed: (seen: Seen) => void;
}

/** How a platform reaches a node. Both functions give up when `signal` aborts. */
export interface Dialer {
  /** Starts to connect. It rejects with an `Obstacle` if it knows the cause. */
  dial(action: Connect, signal: AbortSignal, steps: Steps): Promise<WebTransport>;
  /** Resolves if the node answers. */
  probe(origin: string, signal: AbortSignal): Promise<void>;
}

type Report = (event: NetworkEvent) => void;

const ignore = () => {};

/** Runs QMux in a WebSocket that was opened with `SUBPROTOCOL`. */
export function overWebSocket(socket: WebSocket): WebTransport {
  // The server opens no streams, and chooses the idle timeout. The window has room for 64 full
  // streams, so that streams which the engine does not read cannot block the control stream.
  const config = { maxStreamsBidi: 0n, maxStreamsUni: 0n, maxIdleTimeout: 0n, maxData: 16n << 20n };
  // The types of the library lack the statistics of WebTransport, which are not used here.
  const transport = new Session(socket as never, { config }) as unknown as WebTransport;
  checkOffsets(socket);
  return transport;
}

export function closeTransport(transport: WebTransport, closeCode: number): void {
  const close = () => transport.close({ closeCode });
  try {
    close();
  } catch {
    // A browser may refuse to close a connection that is not established yet.
    transport.ready.then(close).catch(ignore);
  }
}

/** Reads the body of an HTTP answer. An error page that is too large or broken counts as empty. */
export async function readBody(
  { status, body }: { status: number; body: ReadableStream<Uint8Array> | null },
  expectedBytes = 0,
  progress = ignore,
): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  const write = (piece: Uint8Array) => {
    progress();
    length += piece.length;
    if (length > Math.max(MAX_ANSWER, expectedBytes)) {
      throw new Obstacle({ cause: "foreignAnswer", status, detail: `HTTP status ${status}, and too large` });
    }
    pieces.push(piece);
  };
  progress();
  try {
    await body?.pipeTo(new WritableStream({ write }));
    return concat(pieces);
  } catch (error) {
    if (status < 300) throw error;
    return new Uint8Array();
  }
}

/** The connections of one engine. */
export class Network {
  readonly #connections = new Map<number, Connection>();
  readonly #streams = new Map<number, Stream>();
  readonly #probes = new Set<AbortController>();

  constructor(
    private readonly dialer: Dialer,
    private readonly report: Report,
  ) {}

  act(action: NetworkAction): void {
    switch (action.type) {
      case "connect": {
        const connection = new Connection(action.connection, (event) => {
          if (event.type === "lost") this.#disconnect(event.connection, 0);
          this.report(event);
        });
        this.#connections.set(action.connection, connection);
        return void connection.run((signal, steps) => this.dialer.dial(action, signal, steps));
      }
      case "probe":
        return this.#probe(action);
      case "disconnect":
        return this.#disconnect(action.connection, action.code);
      case "datagram":
        return this.#connections.get(action.connection)?.sendDatagram(action.bytes);
      case "open": {
        const connection = this.#connections.get(action.connection);
        if (connection) this.#streams.set(action.stream, new Stream(action.stream, connection, action.priority));
        return;
      }
      case "transmit":
        return this.#streams.get(action.stream)?.transmit(action.bytes);
      case "listen":
        return this.#streams.get(action.stream)?.listen(action.on);
      case "finish":
      case "reset":
        this.#streams.get(action.stream)?.end(action.type);
        return void this.#streams.delete(action.stream);
    }
  }

  /** Ends all connections. */
  close(): void {
    for (const id of this.#connections.keys()) this.#disconnect(id, 0);
    for (const probe of this.#probes) probe.abort();
  }

  #probe({ probe, node, origin, waitMs }: Extract<NetworkAction, { type: "probe" }>): void {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), waitMs);
    this.#probes.add(controller);
    void this.dialer
      .probe(origin, controller.signal)
      .then(() => this.report({ type: "probeAnswered", probe, node }), ignore)
      .finally(() => {
        clearTimeout(timer);
        this.#probes.delete(controller);
      });
  }

  #disconnect(id: number, code: number): void {
    this.#connections.get(id)?.close(code);
    this.#connections.delete(id);
    for (const stream of this.#streams.values()) {
      if (stream.connection.id === id) this.#streams.delete(stream.id);
    }
  }
}

class Connection {
  readonly #ended = new AbortController();
  #transport: WebTransport | undefined;
  #datagrams: WritableStreamDefaultWriter<Uint8Array> | undefined;
  #waitingDatagrams = 0;
  #lastOpening: Promise<unknown> = Promise.resolve();

  constructor(
    readonly id: number,
    private readonly handle: Report,
  ) {}

  /** Reports an event, unless the connection has ended. */
  report(event: NetworkEvent): void {
    if (!this.#ended.signal.aborted) this.handle(event);
  }

  async run(dial: (signal: AbortSignal, steps: Steps) => Promise<WebTransport>): Promise<void> {
    const steps: Steps = {
      dialing: () => this.report({ type: "dialing", connection: this.id }),
      reached: () => this.report({ type: "reached", connection: this.id }),
      obstructed: (seen) => this.report({ type: "obstructed", connection: this.id, seen }),
    };
    let code: number | undefined;
    try {
      const transport = (this.#transport = await dial(this.#ended.signal, steps));
      transport.closed.catch(ignore);
      if (!this.#ended.signal.aborted) await transport.ready;
      if (this.#ended.signal.aborted) return this.close(0);
      // Newer browsers replace `writable` with `createWritable`.
      const datagrams = transport.datagrams as WebTransportDatagramDuplexStream & {
        createWritable?(): WritableStream;
      };
      this.#datagrams = (datagrams.createWritable?.() ?? datagrams.writable).getWriter();
      const write = (bytes: Uint8Array) => this.report({ type: "datagram", connection: this.id, bytes });
      datagrams.readable.pipeTo(new WritableStream({ write })).catch(ignore);
      this.report({ type: "connected", connection: this.id });
      code = (await transport.closed).closeCode;
    } catch (thrown) {
      if (thrown instanceof Obstacle) steps.obstructed(thrown.seen);
    }
    this.report({ type: "lost", connection: this.id, code });
  }

  /** Opens a stream after all earlier ones, so that the control stream is the first. */
  open(sendOrder: number): Promise<WebTransportBidirectionalStream> {
    const opening = this.#lastOpening.then(() => this.#openWhenAllowed(sendOrder));
    this.#lastOpening = opening.catch(ignore);
    return opening;
  }

  /** At the server's limit of streams, Chromium fails where it should wait. */
  async #openWhenAllowed(sendOrder: number): Promise<WebTransportBidirectionalStream> {
    for (;;) {
      this.#ended.signal.throwIfAborted();
      try {
        return await this.#transport!.createBidirectionalStream({ sendOrder });
      } catch {
        await new Promise((resolve) => setTimeout(resolve, OPEN_AGAIN_MS));
      }
    }
  }

  sendDatagram(bytes: Uint8Array): void {
    if (!this.#datagrams || this.#waitingDatagrams >= MAX_DATAGRAMS) return;
    this.#waitingDatagrams += 1;
    this.#datagrams.write(bytes).then(() => (this.#waitingDatagrams -= 1), ignore);
  }

  close(closeCode: number): void {
    this.#ended.abort();
    if (this.#transport) closeTransport(this.#transport, closeCode);
  }
}

interface Ends {
  readonly reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly writer: WritableStreamDefaultWriter<Uint8Array>;
}

class Stream {
  readonly #ends: Promise<Ends>;
  /** Pending while the engine does not listen. */
  #pause: Promise<void> | undefined;
  #resume = ignore;
  /** Firefox gives a code only to the writer, also when the reader fails. */
  #stopCode: number | undefined;
  #hasEnded = false;

  constructor(
    readonly id: number,
    readonly connection: Connection,
    priority: number,
  ) {
    this.#ends = connection
      .open(priority)
      .then(({ readable, writable }) => ({ reader: readable.getReader(), writer: writable.getWriter() }));
    this.#read().catch((error) => this.#failed(error));
  }

  transmit(bytes: Uint8Array): void {
    this.#ends
      .then(({ writer }) => writer.write(bytes))
      .then(
        () => this.#report({ type: "sent", stream: this.id }),
        (error) => this.#failed(error),
      );
  }

  listen(on: boolean): void {
    this.#resume();
    this.#pause = on ? undefined : new Promise((resolve) => (this.#resume = resolve));
  }

  end(how: "finish" | "reset"): void {
    this.#hasEnded = true;
    this.#ends
      .then(({ reader, writer }) => Promise.all([how === "finish" ? writer.close() : writer.abort(), reader.cancel()]))
      .catch(ignore);
  }

  async #read(): Promise<void> {
    const { reader, writer } = await this.#ends;
    writer.closed.catch((error) => (this.#stopCode = codeOf(error)));
    for (;;) {
      while (this.#pause) await this.#pause;
      const { value } = await reader.read();
      // When the server closes the session, Chromium ends a stream before it reports the code.
      if (!value) return this.#endSoon(() => undefined);
      this.#report({ type: "received", stream: this.id, bytes: value });
    }
  }

  #report(event: NetworkEvent): void {
    if (!this.#hasEnded) this.connection.report(event);
  }

  /** Reports an end a little later, unless the connection ends first and has the real reason. */
  #endSoon(code: () => number | undefined): void {
    if (this.#hasEnded) return;
    setTimeout(() => this.#report({ type: "ended", stream: this.id, code: code() }), REASON_WAIT_MS);
  }

  #failed(error: unknown): void {
    const code = codeOf(error);
    if (code === undefined) this.#endSoon(() => this.#stopCode ?? INTERNAL);
    else this.#report({ type: "ended", stream: this.id, code });
  }
}

/** Returns the code with which the server has reset or stopped a stream. */
function codeOf(error: unknown): number | undefined {
  const { source, streamErrorCode } = Object(error) as Partial<WebTransportError>;
  return source === "stream" ? (streamErrorCode ?? undefined) : undefined;
}
