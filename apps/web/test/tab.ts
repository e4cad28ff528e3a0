// Drives the page as a user does: by the texts and labels on the screen.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Browser, ElementHandle, Page } from "puppeteer-core";
import { PASSWORD, TIMEOUT_MS, until } from "../../../client-lib/web/test/support/index.ts";

/** Makes a server serve the page that was built last. */
export const env = { ROVE_WEB_DIR: resolve("dist") };

export const DESKTOP = { width: 1280, height: 800 };
export const PHONE = { width: 390, height: 780 };

const SCREENSHOTS = resolve(process.env.CARGO_TARGET_DIR ?? "../../target", "screenshots");

/** Firefox reports these as errors of the page: a lost WebSocket, and its own loads of icons. */
const NOISE = /wss?:\/\/\S+\/v1\/session|Failed to load .*\/assets\/icon-/;
/** Firefox also reports the loads that it cancels when a page is left. */
const CANCELLED = /Failed to load .* A ServiceWorker intercepted the request/;

const CONTROLS = "a, button, input, textarea, select, summary, [role=option]";

/** Runs in the page. Returns the last visible element whose label or text contains `name`. */
function find(selector: string, name: string): Element | undefined {
  const scope = document.querySelector("dialog[open]") ?? document;
  const visible = [...scope.querySelectorAll<HTMLInputElement>(selector)].filter(
    (element) => element.checkVisibility({ visibilityProperty: true }) && !element.disabled,
  );
  const nameOf = (it: HTMLInputElement) => (it.ariaLabel ?? (it.labels?.[0] ?? it).textContent ?? "").trim();
  const exact = visible.findLast((element) => nameOf(element) === name);
  return exact ?? visible.findLast((element) => nameOf(element).includes(name));
}

/**
 * Runs in the page. Lets the next click through only if it hits the element: a list can move
 * between the aim and the click, which would then open another row.
 */
function guard(element: Element): { isHit?: boolean; remove(): void } {
  const guards = new AbortController();
  const state = { isHit: undefined as boolean | undefined, remove: () => guards.abort() };
  const options = { capture: true, signal: guards.signal };
  function check(event: Event) {
    state.isHit = event.composedPath().includes(element);
    if (!state.isHit) (event.preventDefault(), event.stopImmediatePropagation());
    guards.abort();
  }
  addEventListener("click", check, options);
  addEventListener("contextmenu", check, options);
  // There is no click at all if the element goes while the button is down.
  addEventListener("mouseup", () => setTimeout(() => (state.isHit ??= false)), options);
  return state;
}

/** Runs in the page. A toast goes after a few seconds, which a busy machine can sleep through. */
function recordToasts(): void {
  const toasts: string[] = [];
  const record = () => {
    const text = document.querySelector(".toasts p")?.textContent;
    if (text && text !== toasts.at(-1)) toasts.push(text);
  };
  new MutationObserver(record).observe(document, { childList: true, characterData: true, subtree: true });
  Object.assign(window, { toasts });
}

export class Tab {
  /** Uncaught errors, violations of the security policy, dialogs of scripts, and foreign requests. */
  readonly problems: string[] = [];

  private constructor(readonly page: Page) {}

  static async open(browser: Pick<Browser, "newPage">, url: string): Promise<Tab> {
    const tab = new Tab(await browser.newPage());
    const { page, problems } = tab;
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("pageerror", (error) => NOISE.test(`${error}`) || problems.push(`error: ${error}`));
    page.on("load", () => problems.splice(0, Infinity, ...problems.filter((problem) => !CANCELLED.test(problem))));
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
    await page.evaluateOnNewDocument(recordToasts);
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
    for (const name of names) await this.press(CONTROLS, name);
  }

  /** Clicks an element, and again if it has moved or gone before the click arrived. */
  async press(selector: string, name = "", how: "left" | "right" | "tap" = "left"): Promise<void> {
    await until(`a click on ${selector} with "${name}"`, async () => {
      const element = await this.element(selector, name);
      const state = await element.evaluateHandle(guard).catch(() => undefined);
      if (!state) return false;
      const isSent = await (how === "tap" ? element.tap() : element.click({ button: how })).then(
        () => true,
        () => false,
      );
      // The state is out of reach if the click has loaded another page.
      const read = () => state.evaluate(({ isHit }) => [isHit]).catch(() => [true]);
      if (isSent) await until("the click arrives", async () => (await read())[0] !== undefined);
      await state.evaluate((it) => it.remove()).catch(() => {});
      return !!(await read())[0];
    });
  }

  /** Waits until a toast with this text has appeared. */
  async wasTold(text: string): Promise<void> {
    const read = () => this.page.evaluate(() => (window as unknown as { toasts: string[] }).toasts);
    await this.until(`the toast "${text}"`, async () => (await read()).some((toast) => toast.includes(text)));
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
    await this.press(".row-title", title);
    await this.sees(title, ".identity");
  }

  async send(text: string, field = "Message"): Promise<void> {
    await this.fill({ [field]: text });
    await this.page.keyboard.press("Enter");
  }

  /** Chooses an entry in the menu of the message with this text. */
  async act(text: string, action: string, part = ".text"): Promise<void> {
    const content = await this.element(`[data-delivery=posted] ${part}`, text);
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
