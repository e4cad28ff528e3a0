// Devices, password, recovery codes, and the end of a session or of the account.

import type { Device } from "rove-client";
import { LossWarning, offerNewRecovery } from "../encryption/recovery.tsx";
import { lacksCodes } from "../entry/recovery.tsx";
import { copy, download } from "../platform/files.ts";
import { conversations } from "../state/conversations.ts";
import { encryption, hasKeys } from "../state/encryption.ts";
import { attempt, describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client, deleteAccount, logOut } from "../state/session.ts";
import { LineButton, Section } from "../ui/basics.tsx";
import { Dialog, FormDialog, confirm, show } from "../ui/dialog.tsx";
import { PasswordField, Switch } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { plural, t } from "../ui/language.ts";
import { toast } from "../ui/notices.tsx";

const WRONG_PASSWORD = { forbidden: t("The password is wrong.") };

export function AccountSections() {
  const { value: devices, error, reload } = useLoad(() => client.devices(), []);
  const revoke = ({ id, name }: Device) =>
    confirm({
      title: name ? t("Log out {device}?", { device: name }) : t("Log out this device?"),
      text: hasKeys.value
        ? t("It loses access to your account at once, and may delete encrypted messages that only it has.")
        : t("It loses access to your account at once."),
      submit: t("Log out device"),
      action: () =>
        client
          .revokeDevice(id)
          .then(reload)
          .then(() => offerNewRecovery("revocation")),
    });
  return (
    <>
      <Section title={t("Devices")}>
        {devices?.map((device) => (
          <div key={device.id} class="line">
            <Icon name="device" />
            <bdi class="grow">{device.name || t("Unnamed device")}</bdi>
            {device.isThis ? (
              <span class="tag">{t("This device")}</span>
            ) : (
              <button
                class="button"
                aria-label={t("Remove {name}", { name: device.name })}
                onClick={() => revoke(device)}
              >
                {t("Remove")}
              </button>
            )}
          </div>
        ))}
        {!!error && <small class="hint">{describe(error)}</small>}
      </Section>
      <Section title={t("Account")}>
        <LineButton icon="key" label={t("Change password")} onClick={() => show(<PasswordDialog onDone={reload} />)} />
        <LineButton icon="notes" label={t("Recovery codes")} onClick={showRecovery} />
        <LineButton
          icon="download"
          label={t("Export my data")}
          onClick={() => attempt(exportAccount(), t("The export is complete"))}
        />
        <LineButton icon="leave" label={t("Log out")} onClick={askToLogOut} />
        <LineButton icon="trash" label={t("Delete account")} class="danger" onClick={() => show(<DeleteDialog />)} />
      </Section>
    </>
  );
}

function PasswordDialog({ onDone }: { onDone(): void }) {
  async function change({ password = "", next = "", others = "" }) {
    await client.changePassword(password, next, { logOutOthers: !!others });
    toast(t("The password is changed. Your old recovery codes no longer work."));
    onDone();
    if (others) await offerNewRecovery("revocation");
  }
  return (
    <FormDialog title={t("Change password")} submit={t("Change password")} action={change} errors={WRONG_PASSWORD}>
      <PasswordField label={t("Current password")} name="password" />
      <PasswordField label={t("New password")} name="next" isNew />
      <Switch label={t("Log out my other devices")} name="others" />
    </FormDialog>
  );
}

export const showRecovery = () => show(<RecoveryDialog />);

function RecoveryDialog() {
  async function create({ password = "" }) {
    show(<Codes codes={await client.recoveryCodes(password)} />);
    lacksCodes.value = "";
  }
  return (
    <FormDialog title={t("Recovery codes")} submit={t("Create codes")} action={create} errors={WRONG_PASSWORD}>
      <p>{t("If you forget your password, a recovery code lets you set a new one. New codes replace the old ones.")}</p>
      <PasswordField label={t("Password")} name="password" />
    </FormDialog>
  );
}

function Codes({ codes }: { codes: string[] }) {
  const text = `${codes.join("\n")}\n`;
  return (
    <Dialog title={t("Your recovery codes")}>
      <p>{t("Keep them in a safe place. Each works once, and they are not shown again.")}</p>
      <ul class="codes">
        {codes.map((code) => (
          <li>{code}</li>
        ))}
      </ul>
      <div class="buttons">
        <button class="button" onClick={() => copy(text)}>
          {t("Copy")}
        </button>
        <button class="button primary" onClick={() => download("rove-recovery-codes.txt", [text])}>
          {t("Save as a file")}
        </button>
      </div>
    </Dialog>
  );
}

async function exportAccount(): Promise<void> {
  toast(t("Preparing the export…"));
  const parts = [];
  let after: string | undefined;
  do {
    const { lines, next } = await client.exportAccount(after);
    parts.push(lines);
    after = next;
  } while (after);
  download(`rove-${client.handle}.jsonl`, parts);
}

function askToLogOut(): void {
  const unsent = conversations.value.reduce((sum, { queued }) => sum + queued, 0);
  const loss = plural(unsent, "{count} unsent message will be lost.", "{count} unsent messages will be lost.");
  // A device that has lost its keys still has the messages that it has read.
  const hasOnlyCopy = (encryption.value?.status ?? "off") !== "off";
  const text = hasOnlyCopy
    ? t("Your messages are removed from this browser. Those that are not encrypted stay in your account.")
    : t("Your messages are removed from this browser, and stay in your account.");
  show(
    <FormDialog title={t("Log out?")} submit={t("Log out")} action={logOut} isDangerous>
      <p>{unsent ? `${text} ${loss}` : text}</p>
      {hasOnlyCopy && <LossWarning />}
    </FormDialog>,
  );
}

function DeleteDialog() {
  const action = ({ password = "" }) => deleteAccount(password);
  return (
    <FormDialog
      title={t("Delete your account?")}
      submit={t("Delete account")}
      action={action}
      errors={WRONG_PASSWORD}
      isDangerous
    >
      <p>
        {t(
          "All your devices are logged out. After a waiting time, the server erases your account and your messages for good. If you log in before then, you keep them.",
        )}
      </p>
      <PasswordField label={t("Password")} name="password" />
    </FormDialog>
  );
}
