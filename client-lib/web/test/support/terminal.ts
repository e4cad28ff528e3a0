import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { PASSWORD, TIMEOUT_MS, program, temporaryDirectory } from "./basics.ts";

/** A device that uses `rove`, the terminal chat. */
export class Terminal {
  readonly #profile = temporaryDirectory();

  static signUp(server: { address: string }, handle: string): Promise<Terminal> {
    return new Terminal().#enter("sign-up", handle, server.address);
  }

  static logIn(server: { address: string }, handle: string): Promise<Terminal> {
    return new Terminal().#enter("log-in", handle, server.address);
  }

  async #enter(command: string, handle: string, address: string): Promise<this> {
    await this.run(command, handle, "--server", address);
    return this;
  }

  /** Runs `rove` to its end, and returns its output. */
  async run(...words: string[]): Promise<string> {
    const env = { ...process.env, ROVE_PROFILE: this.#profile, ROVE_PASSWORD: PASSWORD };
    return (await promisify(execFile)(program("rove"), words, { env, timeout: TIMEOUT_MS })).stdout;
  }

  /** Sends a message to a handle or to `#TITLE`, and waits until the server has stored it. */
  async send(target: string, text: string): Promise<void> {
    await this.run("send", target, text);
  }

  /** Returns the texts of a conversation's messages, oldest first. */
  async texts(target: string): Promise<string[]> {
    const lines = (await this.run("history", target, "--json", "--limit", "1000")).split("\n").filter(Boolean);
    const events = lines.map((line) => JSON.parse(line) as { kind?: string; text: string });
    return events.filter((event) => event.kind === "Message").map((event) => event.text);
  }
}
