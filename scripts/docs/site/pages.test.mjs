// Checks the table of contents of the manual.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { SUMMARY, listedPages } from "./pages.mjs";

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
