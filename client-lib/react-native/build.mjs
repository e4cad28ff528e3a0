// Builds the JavaScript and its types into dist/. scripts/react-native.sh adds the native parts.

import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
const { build } = createRequire(new URL("../web/package.json", import.meta.url))("esbuild");
const types = "dist/types";

/** Returns the names and the paths of the entry points that a package offers as source. */
function sourcesOf(folder) {
  const { name, exports } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
  return Object.entries(exports)
    .filter(([, targets]) => targets["rove-source"])
    .map(([entry, targets]) => [name + entry.slice(1), `${folder}/${targets["rove-source"]}`]);
}

/** An app has neither `rove-client` nor `rove-react`, so this package contains their parts. */
const bundled = Object.fromEntries([
  ["rove-client", "./src/client.ts"],
  ...sourcesOf("../web"),
  ...sourcesOf("../react"),
]);

rmSync("dist", { recursive: true, force: true });
await build({
  entryPoints: ["src/index.ts"],
  outfile: "dist/index.js",
  bundle: true,
  format: "esm",
  target: "es2022",
  alias: { "#files": "./src/files.ts", "#platform": "./src/platform.ts", ...bundled },
  external: ["react", "react-native"],
  tsconfigRaw: {},
});
cpSync("../c/include", "dist/include", { recursive: true });

execFileSync("../web/node_modules/.bin/tsc", ["--project", "tsconfig.types.json"], { stdio: "inherit" });
cpSync("../c/calls.d.ts", `${types}/c/calls.d.ts`);
for (const name of readdirSync(types, { recursive: true }).filter((name) => name.endsWith(".d.ts"))) {
  const file = join(types, name);
  // The declarations lie in `types` as their sources do in client-lib/.
  const pathOf = (entry) => relative(dirname(file), join(types, "react-native", bundled[entry])).replaceAll("\\", "/");
  const withPaths = (quoted, entry) => (entry in bundled ? `"./${pathOf(entry)}"` : quoted);
  writeFileSync(file, readFileSync(file, "utf8").replace(/"(rove-[\w/-]+)"/g, withPaths));
}
// The classes take one more form of files here. test/jsi/ uses it, and tsc checks that.
for (const file of [`${types}/web/src/client.d.ts`, `${types}/web/src/conversation.d.ts`]) {
  const widened = readFileSync(file, "utf8").replace(/T\.OutgoingFile|picture\?: Blob/g, "$& | DeviceFile");
  writeFileSync(file, `import type { DeviceFile } from "../../react-native/src/device-file.ts";\n${widened}`);
}
writeFileSync(`${types}/index.d.ts`, 'export * from "./react-native/src/index.ts";\n');
