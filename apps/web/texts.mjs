// Collects the texts of the page into languages/en.json, and reports texts and styles that a
// translation would miss. With --check, it fails if the catalogue is stale, and writes nothing.

import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { scanScript, scanStyle } from "./scan.mjs";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
const CATALOGUE = "languages/en.json";

const texts = new Map();
const problems = [];
for (const name of readdirSync("src", { recursive: true, encoding: "utf8" }).toSorted()) {
  const path = `src/${name}`;
  if (name.endsWith(".css")) problems.push(...scanStyle(path, readFileSync(path, "utf8")));
  if (/\.tsx?$/.test(name)) problems.push(...scanScript(path, readFileSync(path, "utf8"), texts));
}

// The server gives the translation of a released text to its present key.
for (const key of Object.values(JSON.parse(readFileSync("reworded.json", "utf8")))) {
  if (!texts.has(key)) problems.push(`reworded.json: the page no longer has the text "${key}"`);
}

const sorted = [...texts].toSorted(([one], [other]) => (one < other ? -1 : 1));
const catalogue = `${JSON.stringify({ name: "English", direction: "ltr", texts: Object.fromEntries(sorted) }, null, 2)}\n`;
if (!process.argv.includes("--check")) writeFileSync(CATALOGUE, catalogue);
else if (readFileSync(CATALOGUE, "utf8") !== catalogue) problems.push(`${CATALOGUE} is stale: run npm run texts`);

for (const problem of new Set(problems)) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
