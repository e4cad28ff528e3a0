// Drives the web chat in Chromium. A message is received when it is in the page.

import { existsSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import puppeteer from "puppeteer-core";
import { conversations, report, serve, settings } from "./lines.js";
import { instrument } from "./page.js";

/** Time limit for a step, also while many browsers start on a busy machine. */
const TIMEOUT_MS = 180_000;
/** 2 s: a new tab has finished its own start before a visit begins. */
const SETTLE_MS = 2_000;
const PHONE = { width: 390, height: 780 };
/** It shows the list beside the conversation. */
const DESKTOP = { width: 1280, height: 800 };

const address = `${settings.url}/#/c/${conversations[0]}`;
const profile = join(settings.store, "chromium");
/** The texts of own messages that are not acknowledged yet. */
const posted = new Set();

/** Reports the sessions that a worker of the page opens. The page does not show the carrier. */
function watchSessions({ client }) {
    const urls = new Map();
    const connected = (carrier, id) => report("connected", { carrier, node: new URL(urls.get(id)).host });
    client.on("Network.webTransportCreated", ({ transportId, url }) => urls.set(transportId, url));
    client.on("Network.webSocketCreated", ({ requestId, url }) => urls.set(requestId, url));
    client.on("Network.webTransportConnectionEstablished", ({ transportId }) => connected("WebTransport", transportId));
    client.on("Network.webSocketHandshakeResponseReceived", ({ requestId }) => connected("WebSocket", requestId));
    client.send("Network.enable").catch((error) => report("note", { text: error.message }));
}

async function launch() {
    const browser = await puppeteer.launch({
        executablePath: settings.chromium,
        userDataDir: profile,
        pipe: true,
        timeout: TIMEOUT_MS,
        defaultViewport: PHONE,
        networkEnabled: false,
        args: [
            // Chromium does not start as root with its sandbox. It can reach only the benchmark's servers.
            "--no-sandbox",
            "--disable-gpu",
            "--ignore-certificate-errors",
            "--force-prefers-reduced-motion",
            // Each window would render the pages of an address bar that nobody sees.
            "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,PreloadTopChromeWebUI",
        ],
    });
    // The browser runs in a session of its own, and Linux may share the processor between sessions.
    const group = `/proc/${browser.process().pid}/autogroup`;
    if (existsSync(group)) writeFileSync(group, String(getPriority()));
    return browser;
}

/** Reports the events of a tab, which then loads one document. */
async function watch(page) {
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("workercreated", watchSessions);
    page.on("pageerror", (error) => report("note", { text: String(error) }));
    const session = await page.createCDPSession();
    let metrics;
    session.on("Runtime.bindingCalled", async ({ payload }) => {
        const { event, text, ms } = JSON.parse(payload);
        // The page's clock begins at the navigation. Chromium names that time by the monotonic clock.
        metrics ??= session.send("Performance.enable").then(() => session.send("Performance.getMetrics"));
        const navigated = (await metrics).metrics.find(({ name }) => name === "NavigationStart").value;
        const at = navigated + ms / 1000;
        if (event !== "shown") report(event, { at, text, navigated });
        else if (posted.delete(text)) report("acknowledged", { at, text });
        else report("received", { at, conversation: 0, position: 0, text });
    });
    await session.send("Runtime.enable");
    await session.send("Runtime.addBinding", { name: "tell" });
    await page.evaluateOnNewDocument(instrument);
    return page;
}

const isLoggedIn = existsSync(profile);
const browser = await launch();
let page = await watch((await browser.pages())[0]);
await page.goto(address);
if (!isLoggedIn) {
    await page.locator("input[name=handle]").fill(settings.account);
    await page.locator("input[name=password]").fill(settings.password);
    await page.keyboard.press("Enter");
    await page.waitForSelector("[data-connection=connected]");
    await page.goto(address);
    await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
}

async function visit() {
    const old = await browser.pages();
    page = await watch(await browser.newPage());
    await Promise.all(old.map((it) => it.close()));
    await page.setViewport(DESKTOP);
    await sleep(SETTLE_MS);
    await page.goto(address);
}

await serve({
    post: (_, text) => (posted.add(text), page.evaluate((it) => window.send(it), text)),
    changed: () => page.evaluate(() => dispatchEvent(new Event("online"))),
    visit,
    close: () => browser.close(),
});
