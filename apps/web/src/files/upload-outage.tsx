import { useLayoutEffect, useState } from "preact/hooks";
import { advise } from "../state/errors.ts";
import { client, connection } from "../state/session.ts";
import { Failure } from "./transfer.tsx";

/** 2 s: most single failures of a request have passed by then. */
const POLL_MS = 2_000;

/** The reason why an upload is stuck. The session may work meanwhile, so no banner shows it. */
export function UploadOutage() {
  const [text, setText] = useState("");
  useLayoutEffect(() => {
    const look = async (): Promise<void> => {
      const outage = await client.uploadOutage().catch(() => {});
      setText(outage && connection.peek().status === "connected" ? advise(outage) : "");
    };
    const timer = setInterval(() => void look(), POLL_MS);
    return () => clearInterval(timer);
  }, []);
  return <Failure text={text} />;
}
