import { appendFileSync, existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import puppeteer, { type Browser } from "puppeteer-core";
import { TIMEOUT_MS, type Scope } from "./basics.ts";

export type BrowserName = "chromium" | "firefox";

const PROGRAMS = {
  chromium: ["chromium", "chromium-browser", "google-chrome"],
  firefox: ["firefox-esr", "firefox"],
  openssl: ["openssl"],
  nginx: ["nginx"],
  tinyproxy: ["tinyproxy"],
  tmux: ["tmux"],
};

function find(name: keyof typeof PROGRAMS): string | undefined {
  const directories = (process.env.PATH ?? "").split(delimiter);
  return PROGRAMS[name].flatMap((file) => directories.map((directory) => join(directory, file))).find(existsSync);
}

/** Reports a skip if the program is missing. */
export function isInstalled(name: keyof typeof PROGRAMS): boolean {
  if (find(name)) return true;
  const line = `skipped  the web tests with ${name}: ${name} is not installed\n`;
  if (process.env.ROVE_SKIPPED) appendFileSync(process.env.ROVE_SKIPPED, line);
  else process.stderr.write(line);
  return false;
}

const wanted = process.env.ROVE_BROWSER;

/** The installed browsers, or only the one in `ROVE_BROWSER`. */
export const BROWSERS = (["chromium", "firefox"] as const).filter(
  (name) => (wanted ?? name) === name && isInstalled(name),
);

export interface LaunchOptions {
  /** More arguments for Chromium. */
  args?: string[];
  /** More preferences for Firefox. */
  prefs?: Record<string, unknown>;
  /** The folder into which the browser saves downloads without asking. */
  downloads?: string;
  /** Refuses untrusted certificates, as the browser of a user does. */
  checksCertificates?: boolean;
}

/** Starts a headless browser with a new profile. By default it accepts any certificate over TCP. */
export async function launch(scope: Scope, name: BrowserName, options: LaunchOptions = {}): Promise<Browser> {
  const args = ["--disable-gpu", "--disable-component-update", ...(options.args ?? [])];
  if (!options.checksCertificates) args.push("--ignore-certificate-errors");
  // Each window would render the pages of an address bar that nobody sees.
  args.push("--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,PreloadTopChromeWebUI");
  // Chromium does not start as root with its sandbox.
  if (process.getuid?.() === 0) args.push("--no-sandbox");
  const { downloads } = options;
  const saving = {
    "browser.download.folderList": 2,
    "browser.download.dir": downloads,
    "browser.download.alwaysOpenPanel": false,
  };
  const extraPrefsFirefox = { ...(downloads && saving), ...options.prefs };
  const browser = await puppeteer.launch({
    executablePath: find(name),
    timeout: TIMEOUT_MS,
    acceptInsecureCerts: !options.checksCertificates,
    ...(name === "chromium" ? { browser: "chrome", args } : { browser: "firefox", extraPrefsFirefox }),
  });
  scope.after(() => browser.close());
  if (downloads && name === "chromium") {
    const session = await browser.target().createCDPSession();
    await session.send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: downloads });
  }
  return browser;
}
