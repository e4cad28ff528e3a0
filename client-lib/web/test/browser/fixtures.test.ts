import { test } from "node:test";
import { FIXTURES, check, inBrowser, recorded, startOn } from "../fixtures/opened.ts";
import { writeFixture } from "../fixtures/write.ts";
import { BROWSERS, TIMEOUT_MS, launch } from "../support/index.ts";
import { env } from "./site.ts";

const options = { timeout: 2 * TIMEOUT_MS };
const written = process.env.ROVE_WRITE_FIXTURE;
if (written) test(`writes the fixture ${written}`, options, (t) => writeFixture(t, written, env));

for (const fixture of written ? [written] : FIXTURES) {
  for (const name of BROWSERS) {
    test(`${name}: the database of ${fixture} opens whole, and its device goes on`, options, async (t) => {
      // A browser that starts after the test has failed would keep the process alive.
      const [server, browser] = [await startOn(t, fixture, { env }), await launch(t, name)];
      await check(t, server, await inBrowser(await browser.newPage(), server, fixture), recorded(fixture, "browser"));
    });
  }
}
