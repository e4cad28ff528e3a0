// Gives an identity its account: a new one, or an existing one whose password the user knows.

import { Client } from "rove-client";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { loadExtras } from "../later.tsx";
import { attempt, ignore } from "../state/errors.ts";
import { OPTIONS, begin, client } from "../state/session.ts";
import { Dialog, FormDialog, confirm, dismiss, show } from "../ui/dialog.tsx";
import { Field, PasswordField } from "../ui/form.tsx";
import { LogIn, VERBATIM, deviceName, enter, replaceKept } from "./entry.tsx";
import { EXPIRED, type Identity, start } from "./flow.ts";

/** The errors of a login with an ID token. */
export const ERRORS = {
  unauthenticated: EXPIRED,
  revoked: t("This account is suspended."),
  nameTaken: t("This username is taken, or too similar to another one."),
};

const LINK_ERRORS = {
  forbidden: t("The password is wrong."),
  invalidArgument: t("The sign-on has expired, so your account is not linked. Link it in the settings."),
  nameTaken: t("This identity belongs to another account."),
};

/** Asks at the first sign-on, so that nobody gets a second account by accident. */
export function welcome(identity: Identity): void {
  show(
    <Dialog title={t("Do you have an account here?")}>
      <div class="form">
        {identity.handle && <p>{t("Your provider knows you as {name}.", { name: identity.handle })}</p>}
        <p>
          {t(
            "This identity has no account yet. If you already chat here, link your account to keep your conversations.",
          )}
        </p>
        {!identity.may_sign_up && (
          <p>{t("This server creates no accounts at a sign-on. If you have none, ask its operator.")}</p>
        )}
        <button class="button primary" onClick={() => askForAccount(identity)}>
          {t("Link my account")}
        </button>
        {identity.may_sign_up && (
          <button class="button" onClick={() => askForHandle(identity)}>
            {t("Create a new account")}
          </button>
        )}
        <button class="link" onClick={() => void attempt(start("logIn", true))}>
          {t("Use another identity")}
        </button>
      </div>
    </Dialog>,
  );
}

function askForHandle(identity: Identity): void {
  async function create(handle: string) {
    const options = { ...OPTIONS, deviceName: deviceName(), handle };
    begin(await Client.logInWithIdToken(location.origin, identity.id_token, options));
  }
  const action = ({ handle = "" }) => replaceKept(() => create(handle), ERRORS);
  const isFixed = !identity.may_choose_handle;
  const hint = isFixed ? t("Your provider sets the username.") : t("One word. Others find you by it.");
  show(
    <FormDialog title={t("Create your account")} submit={t("Create account")} action={action} errors={ERRORS}>
      <Field
        label={t("Username")}
        name="handle"
        defaultValue={identity.handle}
        readOnly={isFixed}
        hint={hint}
        {...VERBATIM}
      />
      <p>
        <button type="button" class="link" onClick={() => askForAccount(identity)}>
          {t("I already have an account")}
        </button>
      </p>
    </FormDialog>,
  );
}

/** Links an identity. It asks first if that would shut out the one that is linked already. */
async function linkOrAsk(account: Client, password: string, idToken: string): Promise<void> {
  async function link() {
    await account.linkIdentity(password, idToken);
    toast(t("Your account is linked"));
  }
  if (!(await account.logInMethods()).isLinked) return link();
  confirm({
    title: t("Replace the linked identity?"),
    text: t("This account is linked to another identity. If you replace it, that identity can no longer log in."),
    submit: t("Replace"),
    action: link,
    errors: LINK_ERRORS,
  });
}

function askForAccount(identity: Identity): void {
  const link = ({ handle = "", password = "" }) =>
    enter(handle, { password }, async (entered) => {
      dismiss();
      await attempt(linkOrAsk(entered, password, identity.id_token), undefined, LINK_ERRORS);
      begin(entered);
    });
  show(
    <Dialog title={t("Link your account")}>
      <p>
        {t(
          "Log in once with your password. If your account was imported, first ask the operator for a password reset code.",
        )}
      </p>
      <LogIn action={link} />
    </Dialog>,
  );
}

/** Asks for the second proof of a link that has begun in the settings. */
export function askToLink(idToken: string): void {
  async function link({ password = "" }) {
    await linkOrAsk(client, password, idToken);
    await loadExtras()
      .then((it) => it.loadMethods())
      .catch(ignore);
  }
  show(
    <FormDialog title={t("Link your account")} submit={t("Link account")} action={link} errors={LINK_ERRORS}>
      <p>
        {t("Enter the password of your Rove account {handle}. It keeps working after the link.", {
          handle: client.handle,
        })}
      </p>
      <PasswordField label={t("Password")} name="password" />
    </FormDialog>,
  );
}
