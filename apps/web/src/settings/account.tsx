// Devices, password, password reset codes, and the end of a session or of the account.

import type { Device } from "rove-client";
import { formatFull } from "../base/format.ts";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { LogOutDialog, useSaving } from "../encryption/loss.tsx";
import { offerNewRecovery } from "../encryption/recovery.tsx";
import { ProofDialog, loadMethods, useMethods } from "../entry/proof.tsx";
import { signOn } from "../entry/provider.ts";
import { lacksCodes } from "../entry/recovery.tsx";
import { usernameOf } from "../state/accounts.ts";
import { encryption, hasKeys } from "../state/encryption.ts";
import { attempt, describe, ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { deleteAccount } from "../state/leaving.ts";
import { type Proof, client, may } from "../state/session.ts";
import { useTeam } from "../state/team.ts";
import { LineButton, Section } from "../ui/basics.tsx";
import { Dialog, FormDialog, confirm, show } from "../ui/dialog.tsx";
import { copy, download } from "../ui/files.ts";
import { PasswordField, Switch } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";

const WRONG_PASSWORD = { forbidden: t("The password is wrong.") };

export function AccountSections() {
  const { value: devices, error, reload } = useLoad(() => client.devices(), [encryption.value?.status]);
  const { hasPassword, isLinked, provider } = useMethods();
  const revoke = ({ id, name }: Device) =>
    confirm({
      title: name ? t("Log out {device}?", { device: name }) : t("Log out this device?"),
      text: hasKeys.value
        ? t("It loses access to your account at once. Its messages stay on it, hidden until you log in there again.")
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
            <span class="grow device">
              <bdi>{device.name || t("Unnamed device")}</bdi>
              {device.createdMs && <small>{t("Logged in: {time}", { time: formatFull(device.createdMs) })}</small>}
              {devices.some((it) => it.hasKeys) && (
                <small>{device.hasKeys ? t("Has encryption keys") : t("No encryption keys")}</small>
              )}
            </span>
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
        {hasPassword && (
          <>
            <LineButton
              icon="key"
              label={t("Change password")}
              onClick={() => show(<PasswordDialog isLinked={isLinked} onDone={reload} />)}
            />
            <LineButton icon="notes" label={t("Password reset codes")} onClick={showRecovery} />
          </>
        )}
        {hasPassword && provider && isLinked === false && (
          <LineButton
            icon="link"
            label={t("Link to {provider}", { provider })}
            onClick={() => signOn.use((it) => it.start("link"))}
          />
        )}
        {isLinked && <LineButton icon="link" label={t("Unlink single sign-on")} onClick={askToUnlink} />}
        <LineButton
          icon="download"
          label={t("Export my data")}
          onClick={() => attempt(exportAccount(), t("The export is complete"))}
        />
        <LineButton icon="leave" label={t("Log out")} onClick={askToLogOut} />
        {may("deleteAccount") && (
          <LineButton icon="trash" label={t("Delete account")} class="danger" onClick={() => askToDelete()} />
        )}
      </Section>
    </>
  );
}

function askToUnlink(): void {
  const unlink = ({ password = "" }) => client.unlinkIdentity(password).then(loadMethods);
  show(
    <FormDialog title={t("Unlink single sign-on")} submit={t("Unlink")} action={unlink} errors={WRONG_PASSWORD}>
      <p>{t("From now on, you log in with your password. Your devices stay logged in.")}</p>
      <PasswordField label={t("Password")} name="password" />
    </FormDialog>,
  );
}

function PasswordDialog({ isLinked, onDone }: { isLinked?: boolean; onDone(): void }) {
  async function change({ password = "", next = "", others = "" }) {
    await client.changePassword(password, next, { logOutOthers: !!others });
    toast(t("The password is changed. Your old password reset codes no longer work."));
    onDone();
    loadMethods().catch(ignore);
    if (others) await offerNewRecovery("revocation");
  }
  return (
    <FormDialog title={t("Change password")} submit={t("Change password")} action={change} errors={WRONG_PASSWORD}>
      <PasswordField label={t("Current password")} name="password" />
      <PasswordField label={t("New password")} name="next" isNew />
      <Switch label={t("Log out my other devices")} name="others" defaultChecked />
      {isLinked && <small class="hint">{t("Logging them out also unlinks single sign-on.")}</small>}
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
    <FormDialog title={t("Password reset codes")} submit={t("Create codes")} action={create} errors={WRONG_PASSWORD}>
      <p>
        {t(
          "If you forget your password, a password reset code lets you set a new one. New codes replace the old ones.",
        )}
      </p>
      <PasswordField label={t("Password")} name="password" />
    </FormDialog>
  );
}

function Codes({ codes }: { codes: string[] }) {
  const text = `${codes.join("\n")}\n`;
  return (
    <Dialog title={t("Your password reset codes")}>
      <p>{t("Keep them in a safe place. Each works once, and they are not shown again.")}</p>
      <p>{t("They do not bring back encrypted messages. That needs a history code.")}</p>
      <ul class="codes">
        {codes.map((code) => (
          <li>{code}</li>
        ))}
      </ul>
      <div class="buttons">
        <button class="button" onClick={() => copy(text)}>
          {t("Copy")}
        </button>
        <button class="button primary" onClick={() => download("rove-password-reset-codes.txt", [text])}>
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
  download(`rove-${usernameOf(client)}.jsonl`, parts);
}

function askToLogOut(): void {
  // A device that has lost its keys still has the messages that it has read.
  const hasOnlyCopy = (encryption.value?.status ?? "off") !== "off";
  const text = hasOnlyCopy
    ? t("Your messages are removed from this browser. Those that are not encrypted stay in your account.")
    : t("Your messages are removed from this browser, and stay in your account.");
  show(<LogOutDialog text={text} />);
}

export const askToDelete = (idToken?: string) => show(<DeleteDialog idToken={idToken} />);

function DeleteDialog({ idToken }: { idToken?: string }) {
  const { view, agreed } = useSaving();
  const action = (proof: Proof) => agreed().then((consent) => deleteAccount(proof, consent));
  const { team } = useTeam();
  return (
    <ProofDialog
      purpose="deleteAccount"
      idToken={idToken}
      title={t("Delete your account?")}
      submit={t("Delete account")}
      action={action}
      isDangerous
    >
      <p>
        {t(
          "All your devices are logged out. After a waiting time, the server erases your account and your messages for good. If you log in before then, you keep them.",
        )}
      </p>
      {team?.isAdmin && team.admins.length === 1 && (
        <p class="note">
          {t("You are the only admin of this server. Add another admin first, or nobody can invite people.")}
        </p>
      )}
      {view}
    </ProofDialog>
  );
}
