// `node scripts/docs/site/build.mjs MDBOOK SITE` builds the manual into the folder SITE.
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "node-html-parser";
import { drawDiagrams } from "./diagrams.mjs";
import { rewriteLinks } from "./links.mjs";
import { isGenerated, listedPages, read, stagedPath, stagedSummary, urlOf } from "./pages.mjs";

const HERE = "scripts/docs/site";
const [mdbook, site] = process.argv.slice(2);

// mdBook needs all pages in one folder.
const book = mkdtempSync(join(tmpdir(), "rove-manual-"));
process.on("exit", () => rmSync(book, { recursive: true }));
for (const page of listedPages()) cpSync(page, join(book, "src", stagedPath(page)));
for (const file of ["book.toml", "site.css"]) cpSync(join(HERE, file), join(book, file));
writeFileSync(join(book, "src/SUMMARY.md"), stagedSummary());

const env = { ...process.env, MDBOOK_LOG: "warn" };
const { status, stderr, error } = spawnSync(mdbook, ["build", book, "--dest-dir", site], { env, encoding: "utf8" });
if (status !== 0) throw error ?? new Error(stderr);
// A warning means lost text, such as a `<T>` outside backticks. A git host drops that too.
const problems = stderr ? [stderr] : [];

for (const page of listedPages()) {
  const file = join(site, urlOf(page));
  const html = parse(read(file), { blockTextElements: { script: true, style: true } });
  const main = html.querySelector("main");
  if (!main) throw new Error(`${file} has no content`);
  problems.push(...rewriteLinks(main, page, site));
  drawDiagrams(main, page, site);
  writeFileSync(file, html.toString());
}

const texts = listedPages()
  .filter((page) => page.startsWith("docs/"))
  .map(read);
const words = texts.filter((text) => !isGenerated(text)).flatMap((text) => text.match(/\S+/g) ?? []);
console.log(`docs/ has ${words.length} words, without the generated pages`);

for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;
