import { spawn } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { type Scope, temporaryDirectory, until } from "./basics.ts";
import { HOST, reservePort } from "./ports.ts";

export const PROXY_USER = "harbour";
export const PROXY_PASSWORD = "tide7Lantern4Rope";
/** The proxy connects from this address, so a test can refuse the direct path. */
export const PROXY_SOURCE = "127.0.0.2";

/** Starts a real proxy with a password, which reaches only loopback. Returns `host:port`. */
export async function startTinyproxy(scope: Scope): Promise<string> {
  const [dir, port] = [temporaryDirectory(), await reservePort()];
  const [config, hosts] = [join(dir, "config"), join(dir, "hosts")];
  fs.writeFileSync(hosts, "^127\\.0\\.0\\.1$\n");
  const lines = [
    `Listen ${HOST}`,
    `Port ${port}`,
    `Bind ${PROXY_SOURCE}`,
    `BasicAuth ${PROXY_USER} ${PROXY_PASSWORD}`,
    `Filter "${hosts}"`,
    "FilterDefaultDeny Yes",
    "MaxClients 100",
    "LogLevel Info",
  ];
  fs.writeFileSync(config, `${lines.join("\n")}\n`);
  const child = spawn("tinyproxy", ["-d", "-c", config], { stdio: ["ignore", "pipe", "inherit"] });
  scope.after(() => child.kill("SIGKILL"));
  let log = "";
  child.stdout.on("data", (text) => (log += text));
  await until("tinyproxy listens", () => log.includes("Accepting connections"));
  return `${HOST}:${port}`;
}
