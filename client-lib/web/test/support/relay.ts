import { type Socket as UdpSocket, createSocket } from "node:dgram";
import { once } from "node:events";
import { type Socket, connect, createServer } from "node:net";
import type { Scope } from "./basics.ts";
import { type Page, page } from "./portal.ts";
import { HOST, reservePort } from "./ports.ts";
import type { Server } from "./servers.ts";

/** A network between a browser and a development server, with TCP and UDP. */
export interface Relay {
  readonly url: string;
  /** Only connections that began on the present network carry anything. The others stay open. */
  network: number;
  /** If it returns true for a request, a captive portal answers that. */
  isCaptive(request: string): boolean;
  portal: Page;
}

export async function startRelay(scope: Scope, server: Server): Promise<Relay> {
  const [port, target] = [await reservePort(), Number(server.place.split(":")[1])];
  const relay: Relay = { url: `http://${HOST}:${port}`, network: 0, isCaptive: () => false, portal: page(200) };
  const sockets: Socket[] = [];
  const tcp = createServer({ noDelay: true }, (near) => {
    const [own, far] = [relay.network, connect({ port: target, host: HOST, noDelay: true })];
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.push(from);
      from.on("error", () => {}).on("close", () => own === relay.network && to.end());
      from.on("data", (bytes) => {
        if (own !== relay.network) return;
        if (from === near && relay.isCaptive(bytes.toString())) near.end(relay.portal.text);
        else to.write(bytes);
      });
    }
  });
  const flows = new Map<number, { own: number; far: UdpSocket }>();
  const udp = createSocket("udp4", (bytes, from) => {
    if (!flows.has(from.port)) {
      const own = relay.network;
      flows.set(from.port, {
        own,
        far: createSocket("udp4", (answer) => own === relay.network && udp.send(answer, from.port, HOST)),
      });
    }
    const { own, far } = flows.get(from.port)!;
    if (own === relay.network && !relay.isCaptive("")) far.send(bytes, target, HOST);
  });
  await Promise.all([once(tcp.listen(port, HOST), "listening"), once(udp.bind(port, HOST), "listening")]);
  scope.after(() => {
    for (const socket of sockets) socket.destroy();
    for (const socket of [tcp, udp, ...[...flows.values()].map(({ far }) => far)]) socket.close();
  });
  return relay;
}
