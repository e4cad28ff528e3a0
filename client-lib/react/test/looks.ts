// Checks a page with axe at both widths and in both themes.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AxeResults } from "axe-core";
import type { Page, Viewport } from "puppeteer-core";

export const PHONE: Viewport = { width: 375, height: 700 };
export const DESKTOP: Viewport = { width: 1100, height: 760 };

const AXE = readFileSync("node_modules/axe-core/axe.min.js", "utf8");

/** Runs in the page. */
async function violations(): Promise<string[]> {
  const { axe } = window as unknown as { axe: { run(scope: string, options: object): Promise<AxeResults> } };
  const results = await axe.run(".rove", { resultTypes: ["violations"], preload: false });
  const isTooWide = document.documentElement.scrollWidth > innerWidth;
  const found = results.violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
  );
  return isTooWide ? [...found, "the page scrolls sideways"] : found;
}

/** With `ROVE_SCREENSHOTS`, it also saves the four pictures in that folder. */
export async function inspect(page: Page, name: string): Promise<void> {
  const folder = process.env.ROVE_SCREENSHOTS;
  const views = [
    { viewport: PHONE, theme: "light", isChecked: false },
    { viewport: PHONE, theme: "dark", isChecked: true },
    { viewport: DESKTOP, theme: "dark", isChecked: false },
    { viewport: DESKTOP, theme: "light", isChecked: true },
  ];
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(AXE);
  if (folder) mkdirSync(folder, { recursive: true });
  for (const { viewport, theme, isChecked } of views) {
    if (!isChecked && !folder) continue;
    const title = `${name}-${viewport.width}-${theme}`;
    await page.setViewport(viewport);
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: theme }]);
    if (folder) await page.screenshot({ path: join(folder, `${title}.png`) });
    if (isChecked) assert.deepEqual(await page.evaluate(violations), [], title);
  }
}
