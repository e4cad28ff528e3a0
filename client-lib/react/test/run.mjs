// Runs the tests of the built package.
//
//   node test/run.mjs browser|release [WORD...]   WORD selects the files by their paths

import { fileURLToPath } from "node:url";
import { runTests } from "../../web/test/support/runner.mjs";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const [kind, ...words] = process.argv.slice(2);
process.exit(await runTests(`test/${kind ?? "browser"}`, words));
