// Brings the keys and the encrypted messages from one device to another, with a code.

import { useLayoutEffect, useState } from "preact/hooks";
import { kindOfCode } from "../base/codes.ts";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { usernameOf } from "../state/accounts.ts";
import { type Explanations, describe, ignore } from "../state/errors.ts";
import { pendingCode } from "../state/secrets.ts";
import { client } from "../state/session.ts";
import { Dialog, FormDialog, dismiss, show } from "../ui/dialog.tsx";
import { copy } from "../ui/files.ts";
import { Field } from "../ui/form.tsx";
import { QrCode } from "./qr-code.tsx";
import { noteRecoveryChange } from "./recovery.tsx";
import { Code, Progress, describeTransfer, useLateError, withProgress } from "./transfer.tsx";

export const showLinkCode = () => show(<LinkDialog />);
export const askForCode = () => show(<CodeDialog />);
export const askToUseCode = (code: string) => show(<ScannedDialog code={code} />);

const SEND_ERRORS: Explanations = {
  notFound: t("The code has expired, or another code has replaced it."),
  timeout: t("The new device did not answer. If it asks for a newer app, update it."),
};
const CODE_ERRORS: Explanations = {
  invalidInput: t("The code is mistyped. It has 7 groups of 4 characters."),
  notFound: t("The code is wrong, was used or replaced, or has expired."),
  noKeys: t(
    "Your keys were reset after this code was made. Link this device or reset the keys, and then enter the code again.",
  ),
};

/** Browsers do not send the fragment, so the server never sees the code. */
const addressOfCode = (code: string) => `${location.origin}/#link=${code}`;

/** Shows a one-time code, and sends the history to the device that uses it. */
function LinkDialog() {
  const [{ code, done, error }, setState] = useState<{ code?: string; done?: string; error?: string }>({});
  useLayoutEffect(() => {
    let isOpen = true;
    let isCancelled = false;
    let waiting: string | undefined;
    /** A code that nobody sees must not stay valid. A transfer that has begun goes on. */
    async function cancel() {
      if (!waiting || (await client.historyProgress())) return;
      isCancelled = true;
      await client.cancelLinkCode(waiting);
    }
    async function run() {
      const code = (waiting = await withProgress(t("Creating a code…"), client.createLinkCode()));
      if (!isOpen) return cancel();
      setState({ code });
      const sending = withProgress(t("Waiting for the other device…"), client.sendHistory(code));
      const summary = await sending.finally(() => (waiting = undefined));
      const done = `${t("The new device is linked.")} ${describeTransfer(summary)}`;
      return isOpen ? setState({ done }) : toast(done);
    }
    run().catch((cause) => {
      const error = describe(cause, SEND_ERRORS);
      if (isOpen) setState({ error });
      else if (!isCancelled) toast(error);
    });
    return () => {
      isOpen = false;
      cancel().catch(ignore);
    };
  }, []);

  return (
    <Dialog title={t("Link a new device")}>
      {code && (
        <>
          <p>{t("Scan this QR code with the camera of the new device, and log in there.")}</p>
          <QrCode text={addressOfCode(code)} label={t("QR code of the link code below")} />
          <p>{t("Or log in there, choose “Enter a code” in the settings, and type this link code.")}</p>
          <Code code={code} />
          <p>{t("It works once, within 10 minutes. Give it to nobody else, and keep this dialog open.")}</p>
        </>
      )}
      {error ? (
        <p class="error" role="alert">
          {error}
        </p>
      ) : done ? (
        <p role="alert">{done}</p>
      ) : (
        <Progress />
      )}
      <div class="buttons">
        {code && (
          <button class="button" onClick={() => void copy(code)}>
            {t("Copy")}
          </button>
        )}
        {error && (
          <button class="button primary" onClick={showLinkCode}>
            {t("Try again")}
          </button>
        )}
        {done && (
          <button class="button primary" onClick={dismiss}>
            {t("Done")}
          </button>
        )}
      </div>
    </Dialog>
  );
}

/** Returns the action of a dialog that links this device. */
function useLinking(): (code: string) => Promise<void> {
  const lateError = useLateError(CODE_ERRORS);
  return async (code) => {
    const summary = await withProgress(t("Checking the code…"), client.useCode(code)).catch(lateError);
    noteRecoveryChange();
    toast(`${t("This device is linked.")} ${describeTransfer(summary)}`);
  };
}

/** Asks before it uses the code of a QR code, because any web site can open such an address. */
function ScannedDialog({ code }: { code: string }) {
  useLayoutEffect(() => () => void (pendingCode.value = ""), []);
  const link = useLinking();
  const wrong = t("This code is damaged. Scan it again, or type it under “Enter a code” in the settings.");
  const errors = { ...CODE_ERRORS, invalidInput: wrong };
  return (
    <FormDialog title={t("Link this device?")} submit={t("Link this device")} action={() => link(code)} errors={errors}>
      <p>
        {t(
          "This browser gets the keys and the encrypted messages of @{username}. Continue only if you have just scanned the code on your own device.",
          { username: usernameOf(client) },
        )}
      </p>
      <Progress />
    </FormDialog>
  );
}

/** Takes the one-time code of another device, or the history code. */
function CodeDialog() {
  const link = useLinking();
  async function use({ code = "" }) {
    if (kindOfCode(code) === "password") {
      throw new Error(
        t(
          "This looks like a password reset code. It belongs under “Forgot your password?”, before you log in. A history code or a link code has 7 groups of 4 characters.",
        ),
      );
    }
    await link(code);
  }
  return (
    <FormDialog title={t("Enter a code")} submit={t("Link this device")} action={use} errors={CODE_ERRORS}>
      <p>
        {t(
          "Enter your history code, or a link code. For a link code, choose “Link a new device” in the settings of a device that shows your encrypted messages.",
        )}
      </p>
      <Field label={t("secret|Code")} name="code" dir="ltr" autocapitalize="characters" spellcheck={false} required />
      <Progress />
    </FormDialog>
  );
}
