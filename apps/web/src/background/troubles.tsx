// The lasting messages above all screens: trouble with the browser's storage, and a new version.

import { useEffect } from "preact/hooks";
import type { RoveError, StoreState } from "rove-client";
import { t } from "../base/language.ts";
import { announce } from "../base/notices.tsx";
import { isBlocked } from "../platform/storage.ts";
import { attempt } from "../state/errors.ts";
import { failure, storeState } from "../state/session.ts";
import type { Parent } from "../ui/basics.tsx";
import { hasOverlay } from "../ui/dialog.tsx";
import { applyUpdate, hasUpdate, isUpdating } from "./updates.ts";

const ADVICE: Partial<Record<StoreState | "blocked", string>> = {
  full: t(
    "The browser's storage is full. Rove cannot send, and chats may lack messages. Free some space on this device, but keep the data of this site.",
  ),
  failing: t(
    "The browser cannot store data. Rove cannot send, and chats may lack messages. Check the free space on this device, and restart the browser.",
  ),
  deleted: t(
    "The browser has deleted Rove's data, with any unsent messages, drafts and encryption keys. Log in to get your chats back. For encrypted chats, you then need another device or your history code.",
  ),
  blocked: t(
    "The browser does not let this site store data. Allow cookies and site data for it in the browser's settings, and load the page again.",
  ),
};

function storageTrouble(): StoreState | "blocked" {
  const { name, detail } = (failure.value ?? {}) as Partial<Error & Pick<RoveError, "detail">>;
  if (isBlocked || name === "SecurityError" || detail?.cause === "storeBlocked") return "blocked";
  if (detail?.cause === "storeFull") return "full";
  return detail?.cause === "storeBroken" ? "failing" : storeState.value;
}

export function Troubles() {
  const advice = ADVICE[storageTrouble()];
  return (
    <>
      {advice && <Trouble key={advice} text={advice} isWarning />}
      {hasUpdate.value && (
        <Trouble text={t("The server has a new version of Rove. Update this page, so that all of it works.")}>
          <button class="link" aria-disabled={isUpdating.value} onClick={() => void attempt(applyUpdate())}>
            {isUpdating.value ? t("Updating…") : t("Update Rove")}
          </button>
        </Trouble>
      )}
    </>
  );
}

function Trouble({ text, isWarning, children }: Parent & { text: string; isWarning?: boolean }) {
  // Screen readers ignore an alert behind a dialog.
  useEffect(() => {
    if (hasOverlay()) announce(text);
  }, []);
  return (
    // In a low window, the text scrolls, and the keyboard must reach it.
    <aside
      class={`banner trouble ${isWarning ? "warning" : ""}`}
      aria-label={isWarning ? t("Storage") : t("New version")}
      tabIndex={0}
    >
      <p class="grow" role="alert">
        {text}
      </p>
      {children}
    </aside>
  );
}
