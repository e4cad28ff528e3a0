// The lines about encryption in a timeline.

import type { EncryptionNotice, TimelineItem } from "rove-client";
import { nameOf } from "../state/accounts.ts";
import { listOf } from "../ui/format.ts";
import { plural, t } from "../ui/language.ts";

export function describeNotice({ kind, entered, changed, committer }: EncryptionNotice, item: TimelineItem): string {
  const author = nameOf(item.author);
  const namesOf = (accounts: readonly string[]) => ({ names: listOf(accounts, (id) => nameOf(id)) });
  switch (kind) {
    case "notOpened":
      return t("Encrypted message");
    case "beforeDevice":
      return t("Earlier messages were sent before this device had keys");
    case "unreadable":
      return committer
        ? t("A message from {author} cannot be read: the keys from {name} did not work on this device", {
            author,
            name: nameOf(committer),
          })
        : t("A message from {author} cannot be read: it is damaged or forged", { author });
    case "keys":
      return [
        entered.length > 0 &&
          plural(entered.length, "{names} can read new messages", "{names} can read new messages", namesOf(entered)),
        changed.length > 0 && t("Your safety number with {names} has changed", namesOf(changed)),
      ]
        .filter(Boolean)
        .join(" · ");
    default:
      return t("This needs a newer version of Rove");
  }
}
