import { execFile, spawn, type ChildProcess } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import * as fs from "node:fs";
import { get } from "node:https";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { promisify } from "node:util";
import { program, temporaryDirectory, until, type Scope } from "./basics.ts";
import { HOST, reservePort } from "./ports.ts";

export interface ServerOptions {
  /** Variables for the process, such as `ROVE_WEB_DIR`. */
  env?: Record<string, string>;
}

export interface ClusterOptions extends ServerOptions {
  /** The number of nodes; three by default. */
  nodes?: number;
  /** Lines of the table `[accounts]`. By default, strangers need no requests. */
  accounts?: string;
  /** More tables of the configuration. */
  tables?: string;
  /** Returns the address that a node tells its clients, such as that of a relay. */
  advertise?: (place: string) => Promise<string>;
}

const run = promisify(execFile);

/** A `rove-server` process. */
export class Server {
  /** `host:port`, for UDP and TCP. It stays the same after a restart. */
  place = "";
  pin = "";
  #process?: ChildProcess;

  constructor(
    scope: Scope,
    readonly dir: string,
    private readonly command: (place: string) => string[],
    private readonly options: ServerOptions,
  ) {
    scope.after(() => this.kill());
  }

  /** The address for the terminal and for Node. */
  get address(): string {
    return `rove://${this.place}?pin=${this.pin}`;
  }

  /** The address for browsers. Only a development server answers plain HTTP. */
  get url(): string {
    return this.command("")[0] === "dev" ? `http://localhost:${this.place.split(":")[1]}` : `https://${this.place}`;
  }

  get log(): string {
    return fs.readFileSync(join(this.dir, "log"), "utf8");
  }

  /** Starts the process, also after `kill`, and waits until it accepts clients. */
  async start(): Promise<this> {
    this.place ||= `${HOST}:${await reservePort()}`;
    const ready = join(this.dir, "ready");
    fs.rmSync(ready, { force: true });
    const log = fs.openSync(join(this.dir, "log"), "a");
    const child = spawn(program("rove-server"), [...this.command(this.place), "--ready-file", ready], {
      env: { ...process.env, ...this.options.env },
      stdio: ["ignore", "ignore", log],
    });
    fs.closeSync(log);
    this.#process = child;
    await until("the server listens", () => {
      if (child.exitCode !== null) throw new Error(`the server has stopped:\n${this.log}`);
      return fs.existsSync(ready);
    });
    [, this.place = "", this.pin = ""] = /quic=(\S+).* pin=(\S+)/.exec(fs.readFileSync(ready, "utf8")) ?? [];
    await until("the server is ready", () => this.#isReady());
    return this;
  }

  /** Runs `rove-server` in the directory of a node of a cluster, with its configuration. */
  async operate(words: string): Promise<void> {
    await run(program("rove-server"), [...words.split(" "), "--config", "rove.toml"], { cwd: this.dir });
  }

  /** Sends SIGKILL, and waits for the end of the process. */
  async kill(): Promise<void> {
    if (this.#process?.kill("SIGKILL")) await once(this.#process, "exit");
  }

  /** Sends a signal. SIGSTOP silences the server while its connections stay open; SIGCONT ends that. */
  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal);
  }

  #isReady(): Promise<boolean> {
    return new Promise((resolve) => {
      const request = get(`https://${this.place}/readyz`, { rejectUnauthorized: false, agent: false });
      request.on("response", (response) => resolve(response.resume().statusCode === 200));
      request.on("error", () => resolve(false));
    });
  }
}

/** Starts `rove-server dev` on a free port, with its data in `dir`. */
export function startServer(scope: Scope, options: ServerOptions = {}, dir = temporaryDirectory()): Promise<Server> {
  const command = (place: string) => ["dev", "--data-dir", join(dir, "data"), "--listen", place];
  return new Server(scope, dir, command, options).start();
}

/** Returns another URL of a development server, where UDP is dropped, and counts those packets. */
export async function withoutUdp(scope: Scope, server: Server): Promise<{ url: string; dropped(): number }> {
  const [host, target] = server.place.split(":");
  const tcp = createServer((socket) => pipeline(socket, connect(Number(target), host), socket, () => {}));
  const port = await reservePort();
  await once(tcp.listen(port, host), "listening");
  let dropped = 0;
  const udp = createSocket("udp4", () => dropped++).bind(port, host);
  scope.after(() => [tcp.close(), udp.close()]);
  return { url: `http://${host}:${port}`, dropped: () => dropped };
}

/** Starts the nodes of a cluster. They share a certificate that WebTransport accepts by its hash. */
export async function startCluster(scope: Scope, options: ClusterOptions = {}): Promise<Server[]> {
  const { nodes = 3, accounts = 'consent = "open"', tables = "" } = options;
  const ids = Array.from({ length: nodes }, (_, index) => index + 1);
  // Each node has a port for clients, and one for the other nodes.
  const ports = await Promise.all(Array.from({ length: 2 * nodes }, reservePort));
  const place = (node: number, offset = 0) => `${HOST}:${ports[2 * (node - 1) + offset]}`;
  const peers = ids.map((node) => `[[cluster.peers]]\nnode = ${node}\naddress = "${place(node, 1)}"\n`).join("");

  const cwd = temporaryDirectory();
  const command = (name: string, words: string) => run(name, words.split(" "), { cwd });
  await command(program("rove-server"), "pki ca --cluster test --out ca");
  await command(
    "openssl",
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 10 -keyout key.pem -out cert.pem " +
      `-subj /CN=test -addext subjectAltName=IP:${HOST} -addext basicConstraints=CA:FALSE`,
  );

  const prepare = async (node: number) => {
    const dir = join(cwd, `${node}`);
    fs.mkdirSync(dir);
    for (const file of ["cert.pem", "key.pem"]) fs.copyFileSync(join(cwd, file), join(dir, file));
    await command(program("rove-server"), `init --dir ${node} --host ${HOST} --listen ${place(node)}`);
    await command(program("rove-server"), `pki node --ca ca --node ${node} --out ${node}`);
    const config = join(dir, "rove.toml");
    const advertised = await options.advertise?.(place(node));
    const written = fs.readFileSync(config, "utf8");
    const lines = [
      (advertised ? `advertise = "${advertised}"\n${written.replace(/^advertise = .*/m, "")}` : written).replace(
        "\nnode_id = 1\n",
        `\nnode_id = ${node}\n`,
      ),
      `[accounts]\nrate_limits = false\n${accounts.includes("sign_up") ? "" : 'sign_up = "open"\n'}${accounts}`,
      `[cluster]\nname = "test"\nlisten = "${place(node, 1)}"\nca = "ca.pem"`,
      `certificate = "node-${node}.pem"\nkey = "node-${node}.key"`,
      peers,
      tables,
    ];
    fs.writeFileSync(config, lines.join("\n"));
    return new Server(scope, dir, () => ["serve", "--config", config], options);
  };
  const servers = await Promise.all(ids.map(prepare));
  if (nodes > 1) await command(program("rove-server"), "cluster init --config 1/rove.toml");
  return Promise.all(servers.map((server) => server.start()));
}
