// Asks the user to prove that the account is theirs: with the password, or at the provider.

import { signal } from "@preact/signals";
import type { LogInMethods } from "rove-client";
import { t } from "../base/language.ts";
import { useLoad } from "../state/hooks.ts";
import { type Proof, client } from "../state/session.ts";
import type { Parent } from "../ui/basics.tsx";
import { FormDialog } from "../ui/dialog.tsx";
import { PasswordField } from "../ui/form.tsx";
import type { Purpose } from "./flow.ts";
import { signOn, useProvider } from "./provider.ts";

/** Empty until the server has answered. */
const methods = signal<Partial<LogInMethods>>({});

export async function loadMethods(): Promise<void> {
  methods.value = await client.logInMethods();
}

export function useMethods() {
  useLoad(loadMethods, []);
  return { hasPassword: true, ...methods.value, provider: useProvider() };
}

interface ProofProps extends Parent {
  purpose: Purpose;
  /** Set when the user has returned from the provider. */
  idToken?: string;
  title: string;
  submit: string;
  action: (proof: Proof) => Promise<unknown>;
  isDangerous?: boolean;
}

export function ProofDialog({ purpose, idToken, action, children, ...rest }: ProofProps) {
  const { hasPassword, isLinked, provider } = useMethods();
  const wrong = idToken
    ? t("The sign-on has expired, or was already used. Start it again.")
    : t("The password is wrong.");
  const errors = { forbidden: wrong, unauthenticated: wrong };
  if (idToken) {
    return (
      <FormDialog {...rest} action={() => action({ idToken })} errors={errors}>
        {children}
        <p>{t("Your provider has confirmed your identity.")}</p>
      </FormDialog>
    );
  }
  if (!hasPassword) {
    const leave = async () => (await signOn.load()).start(purpose);
    return (
      <FormDialog title={rest.title} submit={t("Confirm my identity")} action={leave}>
        {children}
      </FormDialog>
    );
  }
  return (
    <FormDialog {...rest} action={({ password = "" }) => action({ password })} errors={errors}>
      {children}
      <PasswordField label={t("Password")} name="password" />
      {provider && isLinked !== false && (
        <button type="button" class="link" onClick={() => signOn.use((it) => it.start(purpose))}>
          {t("Confirm with {provider} instead", { provider })}
        </button>
      )}
    </FormDialog>
  );
}
