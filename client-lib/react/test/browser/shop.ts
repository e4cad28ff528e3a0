// A shop for the tests: a Rove server, its backend with a web page, and Chromium. The user `agent`
// chats from Node, and the others from the page.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type IncomingMessage, createServer } from "node:http";
import { build } from "esbuild";
import type { Page } from "puppeteer-core";
import { Client, type Conversation } from "rove-client";
import { Backend } from "../../../web/test/support/backend.ts";
import { TIMEOUT_MS, type Scope } from "../../../web/test/support/basics.ts";
import { type Server, launch, reservePort, startServer, temporaryDirectory } from "../../../web/test/support/index.ts";
import { HOST } from "../../../web/test/support/ports.ts";
import type { AppProps } from "./page.tsx";

type SiteFile = readonly [type: string, body: string | Uint8Array];

async function siteFiles(server: Server): Promise<Map<string, SiteFile>> {
  // Without the tsconfig, "rove-react" is the built package.
  const options = { bundle: true, write: false, format: "esm", jsx: "automatic", tsconfigRaw: {} } as const;
  const { outputFiles } = await build({ ...options, entryPoints: ["test/browser/page.tsx"] });
  const html = `<!doctype html><html lang="en"><title>Shop</title><link rel="icon" href="data:,">
    <meta name="viewport" content="width=device-width"><link rel="stylesheet" href="/style.css">
    <body style="margin: 0" data-server="${server.url}"><main><h1 class="rove-unseen">Shop</h1><div></div></main>
    <script type="module" src="/page.js"></script>`;
  return new Map<string, SiteFile>([
    ["/", ["text/html; charset=utf-8", html]],
    ["/page.js", ["text/javascript", outputFiles[0]!.contents]],
    ["/style.css", ["text/css", readFileSync("dist/style.css")]],
    ["/worker.js", ["text/javascript", readFileSync("../web/dist/worker.js")]],
    ["/rove.wasm", ["application/wasm", readFileSync("../web/dist/rove.wasm")]],
    ["/rove-encryption.wasm", ["application/wasm", readFileSync("../web/dist/rove-encryption.wasm")]],
  ]);
}

export class Shop {
  /** The users for whom the page has asked for a token. */
  readonly tokenRequests: string[] = [];
  readonly downloads: string = temporaryDirectory();
  /** Replaces the backend's way to make a token. */
  tokenOf: ((userId: string) => Promise<string>) | undefined;
  server!: Server;
  backend!: Backend;
  agent!: Client;
  page!: Page;
  #url = "";
  readonly #problems: string[] = [];

  static async open(scope: Scope): Promise<Shop> {
    const shop = new Shop();
    const launching = launch(scope, "chromium", { downloads: shop.downloads });
    shop.server = await startServer(scope);
    shop.backend = await Backend.create(shop.server);
    await shop.backend.call("PUT users/ria", { name: "Ria" });
    shop.agent = await Client.logInAsUser(shop.server.url, "agent", () => shop.backend.token("agent"));
    scope.after(() => shop.agent.close());
    await shop.#serve(scope);
    shop.page = await (await launching).newPage();
    shop.page.setDefaultTimeout(TIMEOUT_MS);
    shop.page.on("pageerror", (error) => shop.#problems.push(String(error)));
    shop.page.on("console", (message) => {
      // The browser reports failed requests too, which some tests cause.
      const isOfScript = message.args().length > 0;
      if (isOfScript && ["error", "warn"].includes(message.type())) shop.#problems.push(message.text());
    });
    await shop.reload();
    return shop;
  }

  async reload(): Promise<void> {
    await this.page.goto(this.#url);
  }

  show(props: AppProps): Promise<void> {
    return this.page.evaluate((props) => app.show(props), props);
  }

  /** Creates a conversation of the agent and Ria, and opens it for the agent. */
  async create(key: string, title = key): Promise<Conversation> {
    await this.backend.call(`PUT conversations/${key}`, { title, members: { ria: "member", agent: "member" } });
    return this.agent.conversationByKey(key);
  }

  /** Posts the texts `${prefix} 1` and so on as the agent, until the page has them all. */
  async fill(chat: Conversation, prefix: string, count: number): Promise<void> {
    const posts = [];
    for (let number = 1; number <= count; number++) posts.push(await chat.send(`${prefix} ${number}`));
    const last = await posts.at(-1)!.posted();
    await this.page.evaluate(
      async (id, last) => {
        await app.client.synced();
        const opened = await app.client.conversation(id);
        for await (const items of opened.timeline()) if (items.at(-1)?.position === last) break;
        opened.close();
      },
      chat.id,
      last,
    );
  }

  /** Waits until a function returns a truthy value in the page. */
  async until<Args extends unknown[]>(check: (...args: Args) => unknown, ...args: Args): Promise<void> {
    const source = `(${String(check)})(...${JSON.stringify(args)})`;
    await this.page.waitForFunction(source, { polling: 20 }).catch(async (cause: unknown) => {
      const text = await this.page.evaluate(() => document.body.innerText);
      throw new Error(`waited in vain for: ${source}\n${this.#problems.join("\n")}\n${text}`, { cause });
    });
  }

  /** Fails if React has warned, or if a script has thrown. */
  assertNoProblems(): void {
    assert.deepEqual(this.#problems.splice(0), []);
  }

  async #serve(scope: Scope): Promise<void> {
    const files = await siteFiles(this.server);
    const answer = async (request: IncomingMessage): Promise<SiteFile> => {
      const url = new URL(request.url!, this.#url);
      const userId = url.searchParams.get("user");
      if (!userId) return files.get(url.pathname) ?? assert.fail(`${url.pathname} is not found`);
      this.tokenRequests.push(userId);
      return ["text/plain", await (this.tokenOf?.(userId) ?? this.backend.token(userId))];
    };
    const site = createServer((request, response) => {
      answer(request).then(
        ([type, body]) => response.writeHead(200, { "content-type": type }).end(body),
        (error: Error) => response.writeHead(503).end(error.message),
      );
    });
    const port = await reservePort();
    await once(site.listen(port, HOST), "listening");
    scope.after(() => site.close().closeAllConnections());
    this.#url = `http://localhost:${port}/`;
  }
}
