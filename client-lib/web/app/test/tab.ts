// Drives the page as a user does: by the texts and labels on the screen.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Browser, ElementHandle, Page } from "puppeteer-core";
import { PASSWORD, PATIENCE_MS, until } from "../../test/support/index.ts";

/** Makes a server serve the page that was built last. */
export const env = { ROVE_WEB_DIR: resolve("app/dist") };

export const DESKTOP = { width: 1280, height: 800 };
export const PHONE = { width: 390, height: 780 };

const SCREENSHOTS = resolve(process.env.CARGO_TARGET_DIR ?? "../../target", "screenshots");

/** Firefox reports these as errors of the page: a lost WebSocket, and its own loads of icons. */
const NOISE = /wss?:\/\/\S+\/v1\/session|Failed to load .*\/assets\/icon-/;

const CONTROLS = "a, button, input, textarea, select, summary, [role=option]";

/** Runs in the page. Returns the last visible element whose label or text is, or contains, `name`. */
function find(selector: string, name: string): Element | undefined {
  const scope = document.querySelector("dialog[open]") ?? document;
  const visible = [...scope.querySelectorAll<HTMLInputElement>(selector)].filter(
    (element) => element.checkVisibility({ visibilityProperty: true }) && !element.disabled,
  );
  const nameOf = (it: HTMLInputElement) => (it.ariaLabel ?? (it.labels?.[0] ?? it).textContent ?? "").trim();
  const exact = visible.findLast((element) => nameOf(element) === name);
  return exact ?? visible.findLast((element) => nameOf(element).includes(name));
}

export class Tab {
  /** Uncaught errors, violations of the security policy, dialogs of scripts, and foreign requests. */
  readonly problems: string[] = [];

  private constructor(readonly page: Page) {}

  static async open(browser: Pick<Browser, "newPage">, url: string): Promise<Tab> {
    const tab = new Tab(await browser.newPage());
    const { page, problems } = tab;
    page.setDefaultTimeout(PATIENCE_MS);
    page.on("pageerror", (error) => NOISE.test(`${error}`) || problems.push(`error: ${error}`));
    page.on("dialog", (dialog) => (problems.push(`dialog: ${dialog.message()}`), dialog.dismiss()));
    page.on("console", (line) => line.text().startsWith("violation") && problems.push(line.text()));
    page.on("request", (request) => {
      const { hostname, protocol } = new URL(request.url());
      const isForeign = protocol.startsWith("http") && hostname !== new URL(url).hostname;
      if (isForeign) problems.push(`request: ${request.url()}`);
    });
    await page.evaluateOnNewDocument(() => {
      addEventListener("securitypolicyviolation", (it) =>
        console.log(`violation: ${it.violatedDirective} ${it.blockedURI}`),
      );
    });
    await page.setViewport(DESKTOP);
    await page.goto(url);
    return tab;
  }

  /** Waits for a condition. After a failure, the screenshots show what was there instead. */
  async until<T>(what: string, check: () => Promise<T>): Promise<NonNullable<Exclude<T, false>>> {
    try {
      // A check fails while the page reloads.
      return (await until(what, () => check().catch(() => undefined))) as NonNullable<Exclude<T, false>>;
    } catch (error) {
      await this.screenshot(`failed-${what.replace(/\W+/g, "-").slice(0, 60)}`);
      throw new Error(`${error} ${this.problems.join("\n")}`);
    }
  }

  element(selector: string, name = ""): Promise<ElementHandle<HTMLElement>> {
    return this.until(`${selector === CONTROLS ? "a control" : selector} with "${name}"`, async () => {
      const found = await this.page.evaluateHandle(find, selector, name);
      return found.asElement() as ElementHandle<HTMLElement> | null;
    });
  }

  async sees(text: string, selector = "*"): Promise<void> {
    await this.element(selector, text);
  }

  async misses(text: string, selector: string): Promise<void> {
    const isThere = async () => (await this.page.evaluateHandle(find, selector, text)).asElement();
    await this.until(`no ${selector} with "${text}"`, async () => !(await isThere()));
  }

  async click(...names: string[]): Promise<void> {
    for (const name of names) await (await this.element(CONTROLS, name)).click();
  }

  /** Replaces the texts of fields, by their labels. */
  async fill(fields: Record<string, string>): Promise<void> {
    for (const [label, text] of Object.entries(fields)) {
      const field = await this.element("input, textarea", label);
      await field.evaluate((input, value) => {
        input.focus();
        (input as HTMLInputElement).value = value;
        input.dispatchEvent(new Event("input", { bubbles: true }));
      }, text);
    }
  }

  /** Fills in the form of a dialog, submits it, and waits until the dialog has closed. */
  async submit(button: string, fields: Record<string, string> = {}): Promise<void> {
    await this.element("form");
    await this.fill(fields);
    await this.click(button);
    await this.until(`the dialog closes after "${button}"`, async () => !(await this.page.$("dialog[open]")));
  }

  async choose(label: string, value: string): Promise<void> {
    await (await this.element("select", label)).select(value);
  }

  async signUp(handle: string, more: Record<string, string> = {}): Promise<void> {
    await this.click("Create an account");
    await this.sees("Create your account", "h1");
    await this.fill({ Username: handle, Password: PASSWORD, ...more });
    await this.click("Create account");
    await this.connected();
  }

  async logIn(handle: string, password = PASSWORD): Promise<void> {
    await this.fill({ Username: handle, Password: password });
    await this.click("Log in");
  }

  async connected(): Promise<void> {
    await this.element("[data-connection=connected]");
  }

  /** Opens a conversation from the list. */
  async enter(title: string): Promise<void> {
    await (await this.element(".row-title", title)).click();
    await this.sees(title, ".identity");
  }

  async send(text: string, field = "Message"): Promise<void> {
    await this.fill({ [field]: text });
    await this.page.keyboard.press("Enter");
  }

  /** Chooses an entry in the menu of the message with this text. */
  async act(text: string, action: string): Promise<void> {
    const content = await this.element("[data-delivery=posted] .text", text);
    await content.evaluate((it) => it.closest<HTMLElement>(".message")!.focus());
    await this.page.keyboard.press("Enter");
    await this.element("[role=menu]");
    await this.click(action);
  }

  /** Waits until the timeline has exactly these messages, all stored by the server. */
  async shows(texts: string[]): Promise<void> {
    const read = () => this.page.$$eval("main [data-delivery=posted] .text", (all) => all.map((it) => it.textContent));
    await this.until(`the messages ${texts.join(", ")}`, async () => String(await read()) === String(texts)).catch(
      async () => assert.deepEqual(await read(), texts),
    );
  }

  async screenshot(name: string): Promise<void> {
    mkdirSync(SCREENSHOTS, { recursive: true });
    await this.page.bringToFront();
    await this.page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });
  }
}
