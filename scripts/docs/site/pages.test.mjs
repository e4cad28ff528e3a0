// Checks the table of contents of the manual, and the citations of its decisions.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { SUMMARY, listedPages, read } from "./pages.mjs";

/** @param {string} folder */
const pagesIn = (folder) =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".md") && !file.includes("node_modules"))
    .map((file) => `${folder}/${file}`);

await test("every page is in the table of contents", () => {
  const listed = [SUMMARY, ...listedPages()];
  const missing = [...pagesIn("docs"), ...pagesIn("spec")].filter((page) => !listed.includes(page));
  assert.deepEqual(missing, [], `add ${missing.join(", ")} to ${SUMMARY}`);
});

await test("every decision that a comment cites exists", () => {
  const page = read("docs/internals/decisions.md");
  const search = ["grep", "-IhoE", '\\(decisions? "[^)]*\\)', "--", ":!scripts/docs/site"];
  const names = execFileSync("git", search, { encoding: "utf8" }).match(/"[^"]+"/g) ?? [];
  const unknown = names.filter((name) => !page.includes(`\n### ${name.slice(1, -1)}\n`));
  assert.deepEqual(unknown, []);
});
