/** The addresses of files with a hash in their names. `build.mjs` inserts them. */
declare const ASSETS: Record<"worker.js" | "rove.wasm" | "rove-encryption.wasm" | "icon.svg" | "icon-192.png", string> &
  Partial<Record<string, string>>;
