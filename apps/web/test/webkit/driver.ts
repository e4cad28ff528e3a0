// Drives WebKitGTK, which has the engine of Safari, over WebDriver. Puppeteer cannot do that.

import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { TIMEOUT_MS, reservePort, temporaryDirectory, until } from "../../../../client-lib/web/test/support/index.ts";

/** WebDriver's code of the key. */
export const ENTER = "\ue007";

async function request<T>(url: string, body?: object): Promise<T> {
  const method = body ? "POST" : "GET";
  const response = await fetch(url, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(TIMEOUT_MS) });
  const { value } = await response.json();
  if (!response.ok) throw new Error(`${url}: ${value.error} ${value.message}`);
  return value;
}

/** Starts a program with an empty home directory, until the test ends. Returns its process id. */
export async function onOwnScreen(t: TestContext, ...command: string[]): Promise<number> {
  const home = temporaryDirectory();
  const env = { PATH: process.env.PATH, HOME: home, TMPDIR: home, LIBGL_ALWAYS_SOFTWARE: "1", NO_AT_BRIDGE: "1" };
  // Two files that start at once would find the same free display.
  const display = [`--server-num=${100 + (process.pid % 10_000)}`, "--auto-servernum"];
  const child = spawn("xvfb-run", [...display, ...command], { env, detached: true, stdio: "ignore" });
  await once(child, "spawn");
  t.after(() => process.kill(-child.pid!));
  return child.pid!;
}

export class WebKit {
  private constructor(private readonly session: string) {}

  static async launch(t: TestContext): Promise<WebKit> {
    const port = await reservePort();
    await onOwnScreen(t, "WebKitWebDriver", `--port=${port}`);
    const url = `http://127.0.0.1:${port}`;
    await until("WebDriver listens", () => request(`${url}/status`).catch(() => false));
    const { sessionId } = await request<{ sessionId: string }>(`${url}/session`, { capabilities: {} });
    return new WebKit(`${url}/session/${sessionId}`);
  }

  async goto(url: string): Promise<void> {
    await request(`${this.session}/url`, { url });
  }

  async reload(): Promise<void> {
    await request(`${this.session}/refresh`, {});
  }

  /** Runs the body of a function in the page. */
  run<T>(script: string, args: unknown[] = []): Promise<T> {
    return request(`${this.session}/execute/sync`, { script, args });
  }

  /** Runs a function in the page. */
  evaluate<A extends unknown[], T>(run: (...args: A) => T, ...args: A): Promise<Awaited<T>> {
    return this.run(`return (${run.toString()})(...arguments)`, args);
  }

  /** Waits until a function in the page returns a true value. A failure names the page's text. */
  async until<A extends unknown[], T>(what: string, check: (...args: A) => T, ...args: A) {
    try {
      return await until(what, () => this.evaluate(check, ...args).catch(() => undefined));
    } catch (error) {
      throw new Error(`${String(error)}; the page shows: ${await this.evaluate(() => document.body.innerText)}`);
    }
  }

  async #element(selector: string, text: string): Promise<string> {
    const find = (selector: string, text: string) =>
      [...document.querySelectorAll(selector)].find((it) => (it.ariaLabel ?? it.textContent!).includes(text));
    const found = await this.until(`${selector} with "${text}"`, find, selector, text);
    return `${this.session}/element/${Object.values(found)[0]}`;
  }

  async sees(selector: string, text = ""): Promise<void> {
    await this.#element(selector, text);
  }

  async click(selector: string, text = ""): Promise<void> {
    await request(`${await this.#element(selector, text)}/click`, {});
  }

  async type(selector: string, text: string): Promise<void> {
    await request(`${await this.#element(selector, "")}/value`, { text });
  }
}
