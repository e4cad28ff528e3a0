// Runs the tests of the package.
//
//   node test/run.mjs node|browser|manual [WORD...]   WORD selects the files by their paths

import { fileURLToPath } from "node:url";
import { runTests } from "./support/runner.mjs";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const [kind, ...words] = process.argv.slice(2);
process.exit(await runTests(`test/${kind ?? "node"}`, words));
