// The questions and warnings before this browser loses what only it has.

import { useMemo, useState } from "preact/hooks";
import type { Consent, Loss, LossReason, UnsentKind } from "rove-client";
import { plural, t } from "../base/language.ts";
import { editors } from "../composer/editor.ts";
import { hasKeys } from "../state/encryption.ts";
import type { Explanations } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { deleteKept, logOut } from "../state/leaving.ts";
import { client } from "../state/session.ts";
import { FormDialog, show } from "../ui/dialog.tsx";
import { Progress, withProgress } from "./transfer.tsx";

const REASONS: Record<LossReason, string> = {
  noCode: t(
    "Your keys and your encrypted messages are lost for good, unless another linked device has them. Link a device or create a history code first.",
  ),
  needsCode: t(
    "This device cannot save your newest encrypted messages until you enter your history code here. They are lost for good, unless another linked device has them.",
  ),
  tooLarge: t(
    "Your oldest encrypted messages do not fit into the saved history. They are lost for good, unless another linked device has them. Export your data first.",
  ),
  disappearing: t(
    "Disappearing messages are never saved. They are lost for good, unless another linked device has them.",
  ),
  loggedOut: t(
    "Its keys and its encrypted messages are lost for good, unless another linked device or its history code has them. To keep them, log in to that account.",
  ),
  failed: t(
    "Your encrypted messages could not be saved. They may be lost for good, unless another linked device has them. Try again when the server works.",
  ),
};

const KINDS: Record<UnsentKind, (title: string) => string> = {
  message: (title) => t("Message for {title}", { title }),
  edit: (title) => t("Edit for {title}", { title }),
  deletion: (title) => t("Deletion for {title}", { title }),
  reaction: (title) => t("Reaction for {title}", { title }),
  draft: (title) => t("Draft for {title}", { title }),
};

function LossWarning({ loss }: { loss?: Loss }) {
  if (!loss || loss.isEmpty) return null;
  const { reason, conversations, unsent, drafts, items } = loss;
  const sentences = [
    conversations &&
      plural(
        conversations,
        "This affects {count} encrypted conversation.",
        "This affects {count} encrypted conversations.",
      ),
    reason && REASONS[reason],
    unsent && plural(unsent, "{count} unsent message will be lost.", "{count} unsent messages will be lost."),
    drafts && plural(drafts, "{count} draft will be lost.", "{count} drafts will be lost."),
  ];
  return (
    <>
      <p class="error" role="alert">
        {sentences.filter(Boolean).join(" ")}
      </p>
      {items.map(({ kind, title, text, files }) => (
        <p>
          <small class="hint">{KINDS[kind](title)}</small> <bdi>{[text, ...files].filter(Boolean).join(" · ")}</bdi>
        </p>
      ))}
    </>
  );
}

/** Begins to save the history, for a dialog whose action empties the store. */
export function useSaving() {
  const save = () => withProgress(t("Saving your messages…"), client.prepareLogOut());
  const saving = useMemo(save, []);
  const first = useLoad(() => saving, []).value;
  const [later, setLater] = useState<Loss>();
  const loss = later ?? first;
  const files = editors.value.flatMap(({ tray }) => tray.files.value.map(({ name }) => name)).join(", ");
  const isSaved = loss && !loss.reason && hasKeys.value;
  return {
    view: (
      <>
        {isSaved && <p>{t("Your encrypted messages are saved. You need your history code to get them back.")}</p>}
        <LossWarning loss={loss} />
        {files && <p>{t("These files are attached, but not sent: {files}", { files })}</p>}
        <Progress />
      </>
    ),
    /** Saves the messages that have arrived since. Fails if the dialog has not named the loss. */
    agreed: async (): Promise<Consent> => {
      if (loss?.reason === "failed") return { accept: "historyLoss" };
      const now = await (loss ? save() : saving);
      setLater(now);
      const isNamed = loss && now.reason === loss.reason && now.unsent <= loss.unsent && now.drafts <= loss.drafts;
      if (!now.isEmpty && !isNamed) throw new Error(t("Read the warning, and confirm again."));
      return { accept: now.reason && "historyLoss" };
    },
  };
}

export function LogOutDialog({ text }: { text: string }) {
  const { view, agreed } = useSaving();
  return (
    <FormDialog title={t("Log out?")} submit={t("Log out")} action={() => agreed().then(logOut)} isDangerous>
      <p>{text}</p>
      {view}
    </FormDialog>
  );
}

/** Asks before an action empties the store of an account that was logged out. */
export function askToDeleteKept(
  { handle, loss }: { handle: string; loss: Loss },
  action = deleteKept,
  errors?: Explanations,
): void {
  show(
    <FormDialog
      title={t("Delete the messages in this browser?")}
      submit={t("Delete")}
      action={action}
      errors={errors}
      isDangerous
    >
      <p>{t("This browser still has the messages of the account {handle}.", { handle })}</p>
      <LossWarning loss={loss} />
    </FormDialog>,
  );
}

/** Warns if the browser has not promised to keep the store. */
export function StorageWarning() {
  const { value: isPersistent } = useLoad(async () => (await navigator.storage?.persisted?.()) ?? false, []);
  if (isPersistent !== false) return null;
  return (
    <small class="hint">
      {t(
        "This browser may delete your keys and your encrypted messages by itself, for example when its disk is full. Only a history code or a linked device brings them back.",
      )}
    </small>
  );
}
