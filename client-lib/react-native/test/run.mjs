// Runs the tests in JSI: npm test -- [WORD...]. scripts/suites/jsi.sh builds what they need.

import { runTests } from "../../web/test/support/runner.mjs";

process.exit(await runTests("test/jsi", process.argv.slice(2)));
