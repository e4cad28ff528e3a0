// The lasting code that brings back the keys and the encrypted messages without another device.

import { signal } from "@preact/signals";
import type { Consent } from "rove-client";
import { formatFull } from "../base/format.ts";
import { t } from "../base/language.ts";
import { hasKeys } from "../state/encryption.ts";
import { describe, ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { LineButton } from "../ui/basics.tsx";
import { Dialog, FormDialog, confirm, show } from "../ui/dialog.tsx";
import { copy, download } from "../ui/files.ts";
import { Code, Progress, useLateError, withProgress } from "./transfer.tsx";

/** Counts the changes of the code, so that the settings load its status again. */
const changes = signal(0);

export function noteRecoveryChange(): void {
  changes.value++;
}

function askToCreate(): void {
  const text = t(
    "With this code and your password, you get your encrypted messages back after a log-out, or if you lose all devices.",
  );
  show(<CreateDialog title={t("Create a history code")} text={text} />);
}

/** Offers a code, unless the account has one. */
export async function offerFirstRecovery(): Promise<void> {
  if (!(await client.recoveryStatus().catch(() => true))) askToCreate();
}

/** The lines of the settings, for a device with keys. */
export function RecoveryLines() {
  const { value, error } = useLoad(async () => ({ status: await client.recoveryStatus() }), [changes.value]);
  if (!value) return error ? <small class="hint">{describe(error)}</small> : null;
  if (!value.status) {
    return (
      <>
        <LineButton icon="notes" label={t("Create a history code")} onClick={askToCreate} />
        <small class="hint">{t("Without it, you lose your encrypted messages with your last device.")}</small>
      </>
    );
  }
  const text = t("The old code stops working. The new one opens only the messages that this device has.");
  const replace = () => show(<ReplaceDialog text={text} />);
  return (
    <>
      <LineButton icon="notes" label={t("Replace the history code")} onClick={replace} />
      <small class="hint">
        {t("The code restores your encrypted messages up to {time}.", { time: formatFull(value.status.renewedMs) })}
      </small>
      {!value.status.isRenewedHere && (
        <small class="hint">
          {t("This device saves no messages for it. Enter the code once under “Get older messages with a code”.")}
        </small>
      )}
      {value.status.shouldBeReplaced && (
        <small class="hint">{t("This code was made for an old app. A new code is safer.")}</small>
      )}
      <LineButton icon="trash" label={t("Remove the history code")} onClick={askToRemove} />
    </>
  );
}

const REASONS = {
  revocation: t(
    "If a device was stolen, replace your history code too. The old code stops working. The new one opens only the messages that this device has.",
  ),
  reset: t(
    "Your history code was made for your old keys. A new code restores the new keys and the messages on this device. The old code stops working, and its copy of your messages is deleted. If you still have the old code, cancel, and first enter it under “Get older messages with a code”.",
  ),
};

/** Offers a new code, if the account has one. */
export async function offerNewRecovery(reason: keyof typeof REASONS): Promise<void> {
  // After a reset, the news of the keys may still be on its way.
  if (reason === "revocation" && !hasKeys.value) return;
  if (!(await client.recoveryStatus().catch(ignore))) return reason === "reset" ? askToCreate() : undefined;
  show(<ReplaceDialog text={REASONS[reason]} />);
}

/** `text` must tell that the new code opens only the messages of this device. */
function ReplaceDialog({ text }: { text: string }) {
  return <CreateDialog title={t("Replace the history code")} text={text} consent={{ accept: "historyLoss" }} />;
}

function CreateDialog({ title, text, consent }: { title: string; text: string; consent?: Consent }) {
  const lateError = useLateError();
  async function create() {
    const code = await withProgress(t("Creating a code…"), client.createRecoveryCode(consent)).catch(lateError);
    noteRecoveryChange();
    // Also if the user has closed this dialog: the old code has stopped working.
    show(<CodeDialog code={code} />);
  }
  return (
    <FormDialog title={title} submit={t("Create code")} action={create}>
      <p>{text}</p>
      <p>{t("The server keeps an encrypted copy of your messages, which only the code opens.")}</p>
      <Progress />
    </FormDialog>
  );
}

function CodeDialog({ code }: { code: string }) {
  return (
    <Dialog title={t("Your history code")}>
      <p>{t("Keep it in a safe place, outside of this device. It is not shown again, and nobody can look it up.")}</p>
      <Code code={code} />
      <p>{t("To get your messages back, log in and choose “Enter a code”. This code does not reset your password.")}</p>
      <div class="buttons">
        <button class="button" onClick={() => void copy(code)}>
          {t("Copy")}
        </button>
        <button class="button primary" onClick={() => download("rove-history-code.txt", [`${code}\n`])}>
          {t("Save as a file")}
        </button>
      </div>
    </Dialog>
  );
}

function askToRemove(): void {
  confirm({
    title: t("Remove the history code?"),
    text: t("The server deletes the copy of your encrypted messages. Then they are only on your devices."),
    submit: t("Remove"),
    action: () => client.removeRecoveryCode({ accept: "historyLoss" }).then(noteRecoveryChange),
  });
}
