import { useEffect, useState } from "preact/hooks";
import { t } from "../base/language.ts";
import { advise } from "../state/errors.ts";
import { client, connection } from "../state/session.ts";

/** 2 s: most interruptions are over before that, and need no notice. */
const TIMEOUT_MS = 2_000;

export function ConnectionBanner() {
  const { status, outage } = connection.value;
  const isConnected = status === "connected";
  const [isLong, setLong] = useState(false);
  useEffect(() => {
    setLong(false);
    const timer = isConnected ? undefined : setTimeout(() => setLong(true), TIMEOUT_MS);
    return () => clearTimeout(timer);
  }, [isConnected]);

  return (
    <div class="connection" role="status">
      {isLong && !isConnected && (
        <p class="banner warning">
          <span class="grow" title={outage?.text}>
            {t("No connection. Your messages are sent when it is back.")} {outage && navigator.onLine && advise(outage)}
          </span>
          <button class="link" onClick={() => client.networkChanged()}>
            {t("Retry")}
          </button>
        </p>
      )}
    </div>
  );
}
