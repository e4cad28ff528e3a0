// The backend of an app, on a development server.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { program } from "./basics.ts";
import type { Server } from "./servers.ts";

export class Backend {
  private constructor(
    private readonly server: Server,
    private readonly key: string,
  ) {}

  /**
   * Creates the backend `shop`, whose users `ria` and `agent` are in the conversation `order-1`.
   */
  static async create(server: Server): Promise<Backend> {
    const backend = new Backend(server, await admin(server, "bot", "key", "create", "shop", "--scopes", "all"));
    await backend.call("PUT users/ria", {});
    await backend.call("PUT users/agent", { name: "Sam Smith" });
    await backend.call("PUT conversations/order-1", { title: "Order", members: { ria: "member", agent: "member" } });
    return backend;
  }

  /** Sends a request such as `PUT users/ria`, which must succeed. */
  async call(line: string, body?: object): Promise<Record<string, unknown>> {
    const [method, path] = line.split(" ");
    const headers = { authorization: `Bearer ${this.key}`, "content-type": "application/json" };
    const response = await fetch(`${this.server.url}/v1/app/${path}`, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${line}: ${text}`);
    return JSON.parse(text || "{}");
  }

  /** Erases an account as the operator. */
  async erase(handle: string): Promise<void> {
    await admin(this.server, "account", "delete", handle, "--now");
  }

  async token(userId: string): Promise<string> {
    return (await this.call(`POST users/${userId}/token`)).token as string;
  }

  /** Sends a piece of the streamed message `a` in `order-1`. */
  stream(piece: object): Promise<Record<string, unknown>> {
    return this.call("POST conversations/order-1/streams/a", piece);
  }
}

/** Runs an admin command, and returns its output. */
async function admin(server: Server, ...command: string[]): Promise<string> {
  const env = { ...process.env, ROVE_DATA_DIR: join(server.dir, "data") };
  return (await promisify(execFile)(program("rove-server"), ["admin", ...command], { env })).stdout.trim();
}
