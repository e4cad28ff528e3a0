// The section of the settings about encryption.

import { t } from "../base/language.ts";
import { may } from "../state/session.ts";
import { LineButton, Section } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";
import { KeysButton, askToLogInAgain, askToReset, useStatus } from "./keys.tsx";
import { askForCode, showLinkCode } from "./linking.tsx";
import { StorageWarning } from "./loss.tsx";
import { RecoveryLines } from "./recovery.tsx";
import { Progress } from "./transfer.tsx";

export function EncryptionSection() {
  const { status, text } = useStatus();
  // An account that has keys still needs its devices and codes.
  if (status === "off" && !may("encryption")) return null;
  return (
    <Section title={t("End-to-end encryption")}>
      <div class="line key-status" data-status={status}>
        <Icon name="lock" />
        <span class="grow">{text}</span>
        <KeysButton status={status} />
      </div>
      <Progress />
      {status === "on" && (
        <>
          <LineButton icon="device" label={t("Link a new device")} onClick={showLinkCode} />
          <LineButton icon="download" label={t("Get older messages with a code")} onClick={askForCode} />
          <RecoveryLines />
          <StorageWarning />
        </>
      )}
      {status === "replaced" && <LineButton icon="device" label={t("Log in again")} onClick={askToLogInAgain} />}
      {(status === "on" || status === "needsLink") && (
        <LineButton icon="key" label={t("Reset keys")} class="danger" onClick={askToReset} />
      )}
      <small class="hint trust">
        {t(
          "This page gets its code from the server, so it does not protect you from an operator who changes that code.",
        )}
      </small>
    </Section>
  );
}
