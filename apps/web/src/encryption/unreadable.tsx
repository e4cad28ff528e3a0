// Explains in a timeline why a message cannot be read, and how to get it.

import type { TimelineItem } from "rove-client";
import { t } from "../base/language.ts";
import { nameOf } from "../state/accounts.ts";
import { hasKeys } from "../state/encryption.ts";
import { askForCode } from "./linking.tsx";
import { describeNotice } from "./notice.ts";

/** The content of the line for an item with a notice. Lists and quotes have `describeNotice`. */
export function NoticeLine({ item }: { item: TimelineItem }) {
  const notice = item.notice!;
  const { kind, committer } = notice;
  const isOnOtherDevice = kind === "notOpened" || kind === "beforeDevice" || !!committer;
  return (
    <span>
      {kind === "notOpened" ? explain(nameOf(item.author)) : describeNotice(notice, item)}
      {kind === "unreadable" && !item.isMine && ` · ${t("Ask the author to send it again")}`}
      {isOnOtherDevice && hasKeys.value && (
        <>
          <br />
          <button class="link" onClick={askForCode}>
            {t("Get older messages with a code")}
          </button>
        </>
      )}
    </span>
  );
}

function explain(author: string): string {
  return hasKeys.value
    ? t("Encrypted message from {author}, sent before this device had keys. Another of your devices may have it", {
        author,
      })
    : t("Encrypted message from {author}. This device has no keys: set up encryption in the settings", { author });
}
