// The lines about encryption in a timeline.

import type { EncryptionNotice, TimelineItem } from "rove-client";
import { listOf } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { accountOf, nameOf, usernameOf } from "../state/accounts.ts";
import { client } from "../state/session.ts";

/** Returns a name with its handle, because a new reader may have the name of a member. */
export function fullNameOf(id: string): string {
  const { name } = accountOf(id);
  const handle = usernameOf(accountOf(id));
  if (!handle) return t("an unknown account ({id})", { id });
  return name === handle ? `@${handle}` : t("@{username} ({name})", { username: handle, name });
}

export function describeNotice(notice: EncryptionNotice, item: TimelineItem): string {
  const text = textOf(notice, item);
  return notice.isWarning ? t("Warning: {text}", { text }) : text;
}

function textOf(notice: EncryptionNotice, item: TimelineItem): string {
  const { kind, entered, changed, committer, withoutDevice, isWarning } = notice;
  const author = nameOf(item.author);
  const others = changed.filter((account) => account !== client.account);
  const namesOf = (accounts: readonly string[]) => ({ names: listOf(accounts, fullNameOf) });
  if (withoutDevice.length > 0) return t("No device of {names} can open new messages", namesOf(withoutDevice));
  switch (kind) {
    case "notOpened":
      return t("Encrypted message");
    case "beforeDevice":
      return t(
        "Messages are missing here: this device was not linked yet, or was away too long. To get them, link it from a device that has them, or enter your history code in the settings",
      );
    case "unreadable":
      return committer
        ? t("A message from {author} cannot be read: the keys from {name} did not work on this device", {
            author,
            name: nameOf(committer),
          })
        : t("A message from {author} cannot be read: it is damaged or forged", { author });
    case "keys":
      if (notice.isInvitation) return t("Messages are now also encrypted for {names}", namesOf(entered));
      return [
        entered.length > 0 &&
          (isWarning
            ? plural(
                entered.length,
                "{names} is a new reader of this conversation",
                "{names} are new readers of this conversation",
                namesOf(entered),
              )
            : t("Messages are encrypted for you and {names}", namesOf(entered))),
        others.length > 0 && t("Your safety number with {names} has changed", namesOf(others)),
        others.length < changed.length && t("The keys of your own account have changed"),
      ]
        .filter(Boolean)
        .join(" · ");
    default:
      return t("This needs a newer version of Rove");
  }
}
