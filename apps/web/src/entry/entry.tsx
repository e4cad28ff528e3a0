// The screen without an account: log in, sign up, or set a new password.

import { useLayoutEffect, useState } from "preact/hooks";
import { Client, type RoveError } from "rove-client";
import { rich, t } from "../base/language.ts";
import { Later, loadExtras, withExtras } from "../later.tsx";
import type { Explanations } from "../state/errors.ts";
import { pendingLink, replaceView, showView, view } from "../state/route.ts";
import { pendingCode, pendingInvitation } from "../state/secrets.ts";
import { OPTIONS, type Proof, begin, farewell, forgetAccount, kept, resumed } from "../state/session.ts";
import { useTitle } from "../state/title.ts";
import { Logo } from "../ui/basics.tsx";
import { Field, Form, PasswordField } from "../ui/form.tsx";
import { isSigningOn, needsSignupLink, signOn, useProvider } from "./provider.ts";
import { lacksCodes } from "./recovery.tsx";

const SCREENS = {
  logIn: { title: t("Log in to Rove"), Fields: LogIn },
  signUp: { title: t("Create your account"), Fields: SignUp },
  reset: { title: t("Set a new password"), Fields: () => <Later show={({ Reset }) => <Reset />} /> },
};

export const VERBATIM = { autocapitalize: "none", spellcheck: false, required: true } as const;

const chosenScreen = () => (Object.keys(SCREENS) as (keyof typeof SCREENS)[]).find((name) => name === view.value);

export function Entry() {
  const isInvited = pendingInvitation.value || (pendingLink.value && !needsSignupLink.value);
  const screen = chosenScreen() ?? (isInvited ? "signUp" : "logIn");
  const { title, Fields } = SCREENS[screen];
  useTitle("view", title);
  useLayoutEffect(() => () => chosenScreen() && replaceView("all"), [pendingInvitation.value]);
  const provider = useProvider();
  useLayoutEffect(() => document.querySelector("input")?.focus(), [screen]);
  const lacksLink = needsSignupLink.value && !isInvited && (pendingLink.value || screen === "signUp");
  const invitation = [
    pendingLink.value
      ? t("You are invited to a group. You need an account to join it.")
      : isInvited && t("You are invited to this server."),
    lacksLink && t("For a new account, ask an admin of this server for a signup link."),
  ];
  const notice =
    (isSigningOn.value && t("Signing on…")) ||
    farewell ||
    (pendingCode.value && t("Log in to link this device.")) ||
    invitation.filter(Boolean).join(" ");
  const link = (to: typeof screen, text: string) => (
    <button class="link" onClick={() => showView(to)}>
      {text}
    </button>
  );
  return (
    <main class="entry">
      <div class="card">
        <Logo />
        <h1>{title}</h1>
        {notice && (
          <p class="note" role="status">
            {notice}
          </p>
        )}
        {provider && (
          <button class="button" onClick={() => signOn.use((it) => it.start("logIn"))}>
            {t("Continue with {provider}", { provider })}
          </button>
        )}
        <Fields />
        {screen === "logIn" && link("reset", t("Forgot your password?"))}
        <Kept />
      </div>
      {screen === "logIn" ? (
        <p>{rich(t("New here? {link}"), { link: link("signUp", t("Create an account")) })}</p>
      ) : (
        <p>{rich(t("Have an account? {link}"), { link: link("logIn", t("Log in")) })}</p>
      )}
    </main>
  );
}

/** Returns a name such as "Firefox on Linux" for the account's list of devices. */
export function deviceName(): string {
  const find = (...names: string[]) => names.find((name) => navigator.userAgent.includes(name));
  const browser = find("Edg") ? "Edge" : (find("Firefox", "Chrome", "Safari") ?? "Browser");
  const system = find("Android", "iPhone", "iPad", "Windows", "Mac", "Linux");
  return system ? t("{browser} on {system}", { browser, system }).replace(/[\u2068\u2069]/g, "") : browser;
}

/** Tells that the store of a device that was logged out is still there. */
function Kept() {
  const store = kept.value;
  if (!store) return null;
  return (
    <>
      <small class="hint">
        {t("This browser keeps the messages of {handle} for the next log-in.", { handle: store.handle })}
      </small>
      <button class="link" onClick={() => withExtras((it) => it.askToDeleteKept(store))}>
        {t("Delete them from this browser")}
      </button>
    </>
  );
}

/** Enters another account than that of the store. It asks first if that loses something. */
export async function replaceKept(action: () => Promise<void>, errors?: Explanations): Promise<void> {
  await resumed;
  const store = kept.value;
  if (!store) return action();
  const agreed = () =>
    action().catch(async (error: RoveError) => {
      if (error.kind !== "needsConsent") throw error;
      await (await Client.open(OPTIONS)).logOut({ accept: "historyLoss" });
      forgetAccount();
      kept.value = undefined;
      await action();
    });
  if (store.loss.isEmpty) return agreed();
  (await loadExtras()).askToDeleteKept(store, agreed, errors);
}

/** Logs in to an existing account, and keeps the store if it is that account's. */
export async function enter(
  handle: string,
  proof: Proof,
  done: (client: Client) => void | Promise<void> = begin,
): Promise<void> {
  const options = { ...OPTIONS, deviceName: deviceName(), handle };
  await resumed;
  try {
    if (kept.value) return done(await Client.logInAgain(location.origin, handle, proof, options));
  } catch (error) {
    if ((error as RoveError).code !== "forbidden") throw error;
  }
  await replaceKept(() =>
    ("password" in proof
      ? Client.logIn(location.origin, handle, proof.password, options)
      : Client.logInWithIdToken(location.origin, proof.idToken, options)
    ).then(done),
  );
}

const logIn = ({ handle = "", password = "" }) => enter(handle, { password });

export function LogIn({ action = logIn }) {
  const errors = {
    unauthenticated: t("The username or the password is wrong."),
    revoked: t("This account is suspended."),
  };
  return (
    <Form submit={t("Log in")} action={action} errors={errors}>
      <Field label={t("Username")} name="handle" autocomplete="username" {...VERBATIM} />
      <PasswordField label={t("Password")} name="password" />
    </Form>
  );
}

function SignUp() {
  const [needsInvitation, setNeedsInvitation] = useState(false);
  const secret = pendingInvitation.value;
  async function signUp({ handle = "", password = "", name = "", invitation = "" }) {
    try {
      const options = { ...OPTIONS, deviceName: deviceName(), invitation: invitation || secret || undefined };
      const client = await Client.signUp(location.origin, handle, password, { ...options, displayName: name });
      lacksCodes.value = client.account;
      pendingInvitation.value = "";
      begin(client);
    } catch (error) {
      const { code, kind, message } = error as RoveError;
      if (code !== "forbidden") throw error;
      setNeedsInvitation(true);
      // Without its code, the error shows the server's reason, such as a revoked link.
      throw secret || needsSignupLink.value ? Object.assign(new Error(message), { kind }) : error;
    }
  }
  const errors = {
    nameTaken: t("This username is taken, or too similar to another one."),
    forbidden: t("This server needs a valid invitation code, or accepts no new accounts."),
  };
  return (
    <Form submit={t("Create account")} action={(fields) => replaceKept(() => signUp(fields), errors)} errors={errors}>
      <Field label={t("Your name (optional)")} name="name" autocomplete="name" />
      <Field
        label={t("Username")}
        name="handle"
        autocomplete="username"
        hint={t("One word. Others find you by it.")}
        {...VERBATIM}
      />
      <PasswordField label={t("Password")} name="password" isNew />
      <details open={needsInvitation && !secret} hidden={!!secret && !needsInvitation}>
        <summary>{t("I have an invitation code")}</summary>
        <Field label={t("Invitation code")} name="invitation" {...VERBATIM} required={false} />
      </details>
    </Form>
  );
}
