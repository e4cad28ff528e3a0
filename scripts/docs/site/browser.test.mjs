// Tests the site in the folder SITE with the browser CHROMIUM.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { launch } from "puppeteer-core";
import { listedPages, read, urlOf } from "./pages.mjs";

const { SITE = "target/docs", CHROMIUM } = process.env;
const SUB_PATH = "/some/path/";
/** @type {Record<string, string>} */
const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml" };

const server = createServer(({ url = "" }, response) => {
  const [path] = url.split("?");
  readFile(join(SITE, join("/", path.slice(SUB_PATH.length))), (error, body) => {
    response.setHeader("cache-control", "max-age=600");
    response.writeHead(error ? 404 : 200, { "content-type": TYPES[extname(path)] ?? "text/plain" }).end(body);
  });
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const root = `http://127.0.0.1:${port}${SUB_PATH}`;

// Chromium's sandbox does not start as root.
const sandboxFlags = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
const browser = await launch({
  executablePath: CHROMIUM,
  args: [...sandboxFlags, "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
  defaultViewport: { width: 375, height: 700 },
});
const tab = await browser.newPage();

/**
 * Pastes a query into the search box, and returns the pages of the first five hits.
 * @param {string} query
 */
async function firstHits(query) {
  await tab.$eval("input#mdbook-searchbar", (input) => input.select());
  await tab.keyboard.sendCharacter(query);
  // mdBook searches when a key is released.
  await tab.keyboard.press("End");
  await tab.waitForFunction(
    (it) => document.querySelector("#mdbook-searchresults-header")?.textContent.includes(`'${it}'`),
    {},
    query,
  );
  const paths = await tab.$$eval("#mdbook-searchresults a", (links) => links.map((link) => link.pathname));
  return paths.slice(0, 5).map((path) => path.slice(SUB_PATH.length));
}

/** Opens the search of a page in a folder, and waits for its index. */
async function openSearch() {
  await tab.goto(`${root}${urlOf("docs/operating/install.md")}?search=rove`);
  await tab.waitForSelector("#mdbook-searchresults a");
}

await test("the first five hits answer nine in ten questions", async (t) => {
  /** @type {{query: string, answers: string[]}[]} */
  const questions = JSON.parse(read("scripts/docs/site/questions.json")).questions;
  /** @type {[string, string][]} */
  const further = Object.entries(JSON.parse(read("scripts/docs/site/further-questions.json")).answers);
  questions.push(...further.map(([query, answer]) => ({ query, answers: [answer] })));
  await openSearch();
  const missed = [];
  for (const { query, answers } of questions) {
    const hits = await firstHits(query);
    if (!answers.some((answer) => hits.includes(urlOf(answer)))) missed.push(query);
  }
  t.diagnostic(`${questions.length - missed.length} of ${questions.length} questions`);
  assert.ok(missed.length <= questions.length / 10, `not answered:\n${missed.join("\n")}`);
});

await test("identifiers, log messages and the beginnings of words are found", async () => {
  await openSearch();
  for (const [query, page] of [
    ["keep_days", "docs/operating/retention.md"],
    ["rove_refused_total", "docs/reference/metrics.md"],
    ["no answer from node", "docs/troubleshooting.md"],
    ["totalUnread", "docs/reference/sdk.md"],
    ["kuber", "docs/operating/containers.md"],
  ]) {
    const hits = await firstHits(query);
    assert.ok(hits.includes(urlOf(page)), `"${query}" finds only ${hits.join(", ")}`);
  }
  assert.deepEqual(await firstHits("<zzqqzz> (["), []);
});

await test("markup in a query stays text, also on the page of a hit", async () => {
  await openSearch();
  assert.notDeepEqual(await firstHits(`nginx "'><img/id=planted>`), []);
  assert.equal(await tab.$("#planted"), null);
  await Promise.all([tab.waitForNavigation(), tab.keyboard.press("Enter")]);
  await tab.waitForSelector("main mark");
  assert.equal(await tab.$("#planted"), null);
});

await test("every page fits a phone, and loads only files of the site", async () => {
  /** @type {string[]} */
  const problems = [];
  tab.on("pageerror", (error) => problems.push(String(error)));
  tab.on("request", (request) => {
    if (![root, "data:"].some((start) => request.url().startsWith(start))) problems.push(request.url());
  });
  tab.on("response", (response) => {
    if (!response.ok()) problems.push(response.url());
  });
  for (const page of listedPages()) {
    await tab.goto(root + urlOf(page));
    const wide = await tab.$$eval("html, .content, main", (all) => all.some((it) => it.scrollWidth > it.clientWidth));
    if (wide) problems.push(`${page} is too wide`);
  }
  assert.deepEqual(problems, []);
});

await test("every diagram is drawn", async () => {
  const count = read("ARCHITECTURE.md").match(/^```mermaid/gm)?.length;
  await tab.goto(root + urlOf("ARCHITECTURE.md"));
  await tab.waitForFunction((it) => document.querySelectorAll(".mermaid > svg").length === it, {}, count);
  assert.equal(await tab.$(".mermaid .error-text"), null);
});

await test("the search works from a disk, with the keyboard alone", async () => {
  await tab.goto(pathToFileURL(join(SITE, "index.html")).href);
  await tab.keyboard.type("/configure nginx");
  await tab.waitForSelector("#mdbook-searchresults a");
  await tab.keyboard.press("ArrowDown");
  await Promise.all([tab.waitForNavigation(), tab.keyboard.press("Enter")]);
  assert.match(tab.url(), /operating\/reverse-proxy\.html/);
});

await browser.close();
server.close();
