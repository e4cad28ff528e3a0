// The pages of the manual. All paths are relative to the root of the repository.
// Not in tsconfig.json, which the linter reads also before the packages are installed.
/// <reference types="node" />
import { readFileSync } from "node:fs";
import { posix } from "node:path";

export const SUMMARY = "docs/SUMMARY.md";
const LINK = /(?<=\]\()[^)]+/g;

/** @param {string} file */
export const read = (file) => readFileSync(file, "utf8");

/** @param {string} text */
export const isGenerated = (text) => text.startsWith("<!-- Generated");

/** Returns the pages that the table of contents lists. */
export const listedPages = () => (read(SUMMARY).match(LINK) ?? []).map((link) => posix.join("docs", link));

/** Returns the table of contents with the paths that mdBook sees. */
export const stagedSummary = () => read(SUMMARY).replace(LINK, (link) => stagedPath(posix.join("docs", link)));

/**
 * Returns the path under which mdBook sees a page. `docs/` becomes the root of the site.
 * @param {string} page
 */
export function stagedPath(page) {
  const path = /^(docs|spec)\//.test(page) ? page.replace(/^docs\//, "") : `repository/${page}`;
  return path.replace(/README(?=\.md)/, "index");
}

/**
 * Returns the address of a page within the site.
 * @param {string} page
 */
export const urlOf = (page) => stagedPath(page).replace(/\.md$/, ".html");
