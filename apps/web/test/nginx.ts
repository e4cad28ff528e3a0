// A real nginx with the blocks of docs/operating/reverse-proxy.md.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type Server, until } from "../../../client-lib/web/test/support/index.ts";

/** Returns the configuration for one node. Only addresses and paths are replaced. */
export function fromManual(server: Server, front: string): string {
  const blocks = readFileSync("../../docs/operating/reverse-proxy.md", "utf8").matchAll(/```nginx\n(.*?)```/gs);
  const [upstream, site] = [...blocks].map((block) => block[1]);
  const changes = {
    "127.0.0.1:7683": server.place,
    "listen 443": `listen ${front}`,
    "listen [::]:443": "#",
    "chat.example": "test",
    "/etc/ssl/certs/ca-certificates.crt": "cert.pem",
    "/etc/rove/": "",
  };
  return Object.entries(changes).reduce((text, [old, next]) => {
    assert.ok(text.includes(old), old);
    return text.replaceAll(old, next);
  }, `${upstream}${site}`);
}

/** Starts nginx in `dir` with these lines in its `http` block. Returns a reader of its access log. */
export async function startNginx(t: TestContext, dir: string, http: string, port: number): Promise<() => string> {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path temp;`).join("");
  const main = "daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {}";
  writeFileSync(join(dir, "nginx.conf"), `${main}\nhttp { access_log access.log; ${paths}\n${http}\n}`);
  const child = spawn("nginx", ["-e", "nginx.log", "-c", "nginx.conf", "-p", dir], { stdio: "ignore" });
  t.after(() => child.kill("SIGKILL"));
  const read = (name: string) => readFileSync(join(dir, name), "utf8");
  await until("nginx listens", () => {
    if (child.exitCode !== null) throw new Error(read("nginx.log"));
    const socket = connect(port, "127.0.0.1");
    return once(socket, "connect").then(
      () => !!socket.destroy(),
      () => false,
    );
  });
  return () => read("access.log");
}
