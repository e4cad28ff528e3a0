// The lasting code that brings back the keys and the encrypted messages without another device.

import { signal } from "@preact/signals";
import { copy, download } from "../platform/files.ts";
import { hasKeys } from "../state/encryption.ts";
import { describe, ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { LineButton } from "../ui/basics.tsx";
import { Dialog, FormDialog, confirm, show } from "../ui/dialog.tsx";
import { formatFull } from "../ui/format.ts";
import { t } from "../ui/language.ts";
import { Code, Progress, useLateError, withProgress } from "./transfer.tsx";

/** Counts the changes of the code, so that the settings load its status again. */
const changes = signal(0);

function noteRecoveryChange(): void {
  changes.value++;
}

/** The lines of the settings, for a device with keys. */
export function RecoveryLines() {
  const { value, error } = useLoad(async () => ({ status: await client.recoveryStatus() }), [changes.value]);
  if (!value) return error ? <small class="hint">{describe(error)}</small> : null;
  if (!value.status) {
    const text = t("With this code and your password, you get your encrypted messages back if you lose all devices.");
    const create = () => show(<CreateDialog title={t("Create a recovery code")} text={text} />);
    return (
      <>
        <LineButton icon="notes" label={t("Create a recovery code")} onClick={create} />
        <small class="hint">{t("Without it, you lose your encrypted messages with your last device.")}</small>
      </>
    );
  }
  const text = t("The old code stops working.");
  const replace = () => show(<CreateDialog title={t("Replace the recovery code")} text={text} />);
  return (
    <>
      <LineButton icon="notes" label={t("Replace the recovery code")} onClick={replace} />
      <small class="hint">
        {t("The code restores your encrypted messages up to {time}.", { time: formatFull(value.status.renewedMs) })}
      </small>
      <LineButton icon="trash" label={t("Remove the recovery code")} onClick={askToRemove} />
    </>
  );
}

/** Warns before a log-out, which deletes the keys and the readable copy of the messages. */
export function LossWarning() {
  const { value: status } = useLoad(() => client.recoveryStatus(), []);
  return (
    <p class="error">
      {status
        ? t(
            "Your recovery code restores your encrypted messages up to {time}. Newer ones are lost for good, unless another linked device has them.",
            { time: formatFull(status.renewedMs) },
          )
        : t(
            "Your keys and your encrypted messages are lost for good, unless another linked device has them. Link a device or create a recovery code first.",
          )}
    </p>
  );
}

const REASONS = {
  revocation: t(
    "A device that you have logged out may hold the key of your recovery code for encryption. A new code has a new key, and the old code stops working.",
  ),
  reset: t(
    "Your recovery code was made for your old keys. A new code restores the new keys and the messages on this device. The old code stops working, and its copy of your messages is deleted.",
  ),
};

/** Offers a new code, if the account has one. */
export async function offerNewRecovery(reason: keyof typeof REASONS): Promise<void> {
  // After a reset, the news of the keys may still be on its way.
  if (reason === "revocation" && !hasKeys.value) return;
  if (!(await client.recoveryStatus().catch(ignore))) return;
  show(<CreateDialog title={t("Replace the recovery code")} text={REASONS[reason]} />);
}

function CreateDialog({ title, text }: { title: string; text: string }) {
  const lateError = useLateError();
  async function create() {
    const code = await withProgress(t("Creating a code…"), client.createRecoveryCode()).catch(lateError);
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
    <Dialog title={t("Your recovery code for encryption")}>
      <p>{t("Keep it in a safe place, outside of this device. It is not shown again, and nobody can look it up.")}</p>
      <Code code={code} />
      <div class="buttons">
        <button class="button" onClick={() => void copy(code)}>
          {t("Copy")}
        </button>
        <button class="button primary" onClick={() => download("rove-encryption-code.txt", [`${code}\n`])}>
          {t("Save as a file")}
        </button>
      </div>
    </Dialog>
  );
}

function askToRemove(): void {
  confirm({
    title: t("Remove the recovery code?"),
    text: t("The server deletes the copy of your encrypted messages. Then they are only on your devices."),
    submit: t("Remove"),
    action: () => client.removeRecoveryCode().then(noteRecoveryChange),
  });
}
