import { render } from "preact";
import { configure } from "rove-client";
import { App } from "./app.tsx";
import { installServiceWorker, scriptUrl } from "./platform/install.ts";
import { resumeSession } from "./state/session.ts";

configure({
  worker: () => new Worker(scriptUrl(ASSETS["worker.js"]), { type: "module" }),
  wasm: ASSETS["rove.wasm"],
});

// The service worker's downloads must not compete with those of the first start.
void resumeSession().then(installServiceWorker);

const root = document.getElementById("app")!;
root.replaceChildren();
render(<App />, root);
