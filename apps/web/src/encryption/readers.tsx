// The warnings above the composer: new readers for which posts wait, and members without a device.

import type { Conversation } from "rove-client";
import { listOf } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { confirm } from "../ui/dialog.tsx";
import { fullNameOf } from "./notice.ts";
import { showSafetyNumber } from "./safety.tsx";

export function Readers() {
  const { conversation, summary } = useChat();
  const { unaccepted = [], withoutDevice = [] } = summary.value.readers ?? {};
  // The user verifies one reader after the other, or accepts all.
  const [reader] = unaccepted;
  return (
    <>
      {withoutDevice.length > 0 && (
        <p class="banner warning" role="alert">
          {t("{names} had no device with keys, and can never read your last messages. Send them again later.", {
            names: listOf(withoutDevice, fullNameOf),
          })}
        </p>
      )}
      {reader && (
        <p class="banner warning changed" role="alert">
          <span class="grow">
            {plural(
              unaccepted.length,
              "{names} is a new reader. Your messages wait until you verify or accept this account.",
              "{names} are new readers. Your messages wait until you verify or accept these accounts.",
              {
                names: listOf(unaccepted, fullNameOf),
              },
            )}
          </span>
          <span class="buttons">
            <button class="link" onClick={() => showSafetyNumber(reader)}>
              {t("Verify")}
            </button>
            <button class="link" onClick={() => askToAccept(conversation, unaccepted)}>
              {t("Accept")}
            </button>
          </span>
        </p>
      )}
    </>
  );
}

function askToAccept(conversation: Conversation, readers: readonly string[]): void {
  confirm({
    title: plural(readers.length, "Accept the new reader?", "Accept the new readers?"),
    text: t(
      "Perhaps a member has added {names}, but the server can also add readers and choose their names. New readers get your waiting messages and all later ones.",
      { names: readers.map(fullNameOf).join(", ") },
    ),
    submit: t("Accept"),
    action: () => conversation.acceptReaders(readers),
  });
}
