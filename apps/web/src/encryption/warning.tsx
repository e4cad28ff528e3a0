// Tells the user that another device has changed the account's keys or its history code.

import type { KeyWarning } from "rove-client";
import { t } from "../base/language.ts";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";

const CHANGES: Record<KeyWarning, string> = {
  keysReset: t("The encryption keys of your account were reset on another device, or by a restore of the server."),
  recoveryRemoved: t("Your history code was removed on another device, or by a restore of the server."),
  recoveryReplaced: t("Your history code was replaced on another device, or by a restore of the server."),
  unknown: t("This needs a newer version of Rove"),
};

export function KeyWarningBanner({ warning }: { warning: KeyWarning }) {
  return (
    <div class="offer note" role="alert">
      <strong class="error">{CHANGES[warning]}</strong>
      <span>{t("If you did not do this, change your password, and log out the devices that you do not know.")}</span>
      {warning !== "keysReset" && (
        <span>{t("Unless you have a working history code, create one in the settings.")}</span>
      )}
      {warning !== "keysReset" && (
        <button class="button" onClick={() => void attempt(client.dismissKeyWarning())}>
          {t("End this warning")}
        </button>
      )}
    </div>
  );
}
