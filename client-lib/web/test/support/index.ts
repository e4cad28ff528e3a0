// Real servers, the terminal chat and browsers for tests. Each ends with the test that started it.

export { PASSWORD, TIMEOUT_MS, temporaryDirectory, until } from "./basics.ts";
export { BROWSERS, launch, type BrowserName } from "./browsers.ts";
export { reservePort } from "./ports.ts";
export { Server, startCluster, startServer, withoutUdp } from "./servers.ts";
export { Terminal } from "./terminal.ts";
