// Builds the page into dist/, and prints the sizes. The package rove-client must be built first.
// With --fast, large files are compressed less.

import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants as zlib, gzipSync } from "node:zlib";
import { build } from "esbuild";
import { minify } from "terser";
import { emojiData } from "./emoji.mjs";
import * as icon from "./icon.mjs";
import { packagesIn, thirdParty } from "./licences.mjs";

const require = createRequire(import.meta.url);
process.chdir(fileURLToPath(new URL(".", import.meta.url)));

/** The content of each file, by its address. */
const files = new Map();
/** The address of each file that has a hash in its name. */
const assets = {};

const hash = (content, encoding) => createHash("sha256").update(content).digest(encoding);

function addAsset(name, content) {
  assets[name] = `/assets/${name.replace(".", `-${hash(content, "hex").slice(0, 10)}.`)}`;
  files.set(assets[name], content);
}

async function compile(entry, constants = {}, more = {}) {
  const define = Object.fromEntries(Object.entries(constants).map(([name, value]) => [name, JSON.stringify(value)]));
  const target = ["chrome123", "firefox128", "safari17.5"];
  const options = { bundle: true, minify: true, write: false, charset: "utf8", legalComments: "none" };
  const input = { absWorkingDir: process.cwd(), entryPoints: [entry] };
  return build({ ...options, ...input, target, define, ...more });
}

const bundle = async (...what) => (await compile(...what)).outputFiles[0].contents;

const late = (ending) => readdirSync("src/late").filter((name) => name.endsWith(ending));

/**
 * esbuild makes a chunk for each set of parts that share a file. If all parts import the whole first
 * screen, that stays one chunk, which compresses best.
 */
const oneChunk = {
  name: "one-chunk",
  setup: ({ onLoad }) =>
    onLoad({ filter: /src[\\/]late[\\/][^\\/]+\.ts$/ }, ({ path }) => ({
      contents: `import "../main.tsx";${readFileSync(path, "utf8")}`,
      loader: "ts",
    })),
};

/** Adds the late parts, and `app.js` with all that runs before the first paint. Returns their packages. */
async function addScripts() {
  const names = { outdir: "assets", entryNames: "[name]-[hash]", chunkNames: "[name]-[hash]" };
  // Browsers keep a script by its name, so the hash in the name must depend on Terser too.
  const banner = { js: `// Terser ${require("terser/package.json").version}` };
  const options = { format: "esm", banner, splitting: true, metafile: true, plugins: [oneChunk], ...names };
  const { outputFiles, metafile } = await compile("src/main.tsx", { ASSETS: assets }, options);
  const addressOf = (path) => `/assets/${basename(path)}`;
  for (const { path, contents } of outputFiles) files.set(addressOf(path), contents);

  // With the late parts importing it, the first screen is a chunk, and its entry only imports that.
  const outputs = Object.entries(metafile.outputs);
  const [first, { imports }] = outputs.find(([, { inputs }]) => inputs["src/main.tsx"]?.bytesInOutput);
  const [entry] = outputs.find(([, { entryPoint }]) => entryPoint === "src/main.tsx");
  if (entry !== first) files.delete(addressOf(entry));
  if (imports.some(({ kind }) => kind !== "dynamic-import")) {
    throw new Error("the first screen has several scripts; load only files of src/late with import()");
  }
  assets["app.js"] = addressOf(first);
  // Terser is slow, but saves 3 % more than esbuild.
  const script = new TextDecoder().decode(files.get(assets["app.js"]));
  // Reading a signal subscribes to it, so no getter is pure.
  const compress = { passes: 2, pure_getters: false };
  files.set(assets["app.js"], (await minify(script, { module: true, ecma: 2020, compress })).code);
  return packagesIn(metafile);
}

for (const name of ["worker.js", "rove.wasm", "rove-encryption.wasm"]) {
  addAsset(name, readFileSync(require.resolve(`rove-client/${name}`)));
}
addAsset("emoji.json", emojiData());
addAsset("icon.svg", icon.svg);
for (const size of [192, 512]) addAsset(`icon-${size}.png`, icon.png(size));
for (const name of late(".css")) addAsset(name, await bundle(`src/late/${name}`));
const packages = await addScripts();
addAsset("app.css", await bundle("src/styles/index.css"));

const page = readFileSync("src/index.html", "utf8");
files.set("/", page.replace(/\{([\w.-]+)\}/g, (_, name) => assets[name]).replace(/\n\s+/g, "\n"));

const offline = [...files].filter(([address]) => address !== assets["icon-512.png"]);
const shell = Object.fromEntries(offline.map(([address, content]) => [address, `sha256-${hash(content, "base64")}`]));
files.set(
  "/sw.js",
  await bundle("src/platform/service-worker.ts", { ASSETS: assets, SHELL: shell }, { format: "iife" }),
);

// The template for translators. The page does not load it, so the service worker keeps no copy.
files.set("/template.json", readFileSync("languages/en.json"));
// The server gives the translations of reworded texts to their present keys.
files.set("/reworded.json", readFileSync("reworded.json"));

files.set("/third-party.txt", thirdParty(packages));

const manifest = {
  id: "/",
  name: "Rove",
  start_url: "/",
  display: "standalone",
  background_color: icon.COLOR,
  icons: [
    { src: assets["icon.svg"], sizes: "any", type: "image/svg+xml" },
    { src: assets["icon-192.png"], sizes: "192x192", type: "image/png" },
    { src: assets["icon-512.png"], sizes: "512x512", type: "image/png", purpose: "any maskable" },
  ],
};
files.set("/manifest.webmanifest", JSON.stringify(manifest));

rmSync("dist", { recursive: true, force: true });
mkdirSync("dist/assets", { recursive: true });
const sizes = { page: 0, all: 0 };
const print = (name, ...columns) => console.log(name.padEnd(36), ...columns.map((it) => `${it}`.padStart(8)));
print("bytes", "plain", "gzip", "brotli");
for (const [address, content] of files) {
  const name = address.slice(1) || "index.html";
  const isFast = process.argv.includes("--fast") && /\.(wasm|json|txt)$/.test(name);
  const forms = {
    "": Buffer.from(content),
    ".gz": gzipSync(content, { level: isFast ? 1 : 9 }),
    ".br": brotliCompressSync(content, { params: { [zlib.BROTLI_PARAM_QUALITY]: isFast ? 2 : 11 } }),
  };
  for (const [ending, bytes] of Object.entries(forms)) writeFileSync(`dist/${name}${ending}`, bytes);
  print(name, ...Object.values(forms).map(({ length }) => length));
  sizes.all += forms[".br"].length;
  if (["app.js", "app.css"].some((it) => assets[it] === address)) sizes.page += forms[".br"].length;
}
print("script and style of the page", "", "", sizes.page);
print("everything", "", "", sizes.all);
