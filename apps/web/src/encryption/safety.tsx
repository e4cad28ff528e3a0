// The safety number that two users compare, and the warning when a verified one has changed.

import { t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { accountOf, nameOf } from "../state/accounts.ts";
import { encryption } from "../state/encryption.ts";
import { attempt, describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { Person } from "../ui/basics.tsx";
import { Dialog, confirm, show } from "../ui/dialog.tsx";
import { copy } from "../ui/files.ts";
import { fullNameOf } from "./notice.ts";

export const showSafetyNumber = (account: string) => show(<SafetyDialog account={account} />);

function SafetyDialog({ account }: { account: string }) {
  const changed = encryption.value?.changedIdentities.includes(account);
  const { value: number, error, reload } = useLoad(() => client.safetyNumber(account), [changed]);
  const name = nameOf(account);
  // The client refuses the digits on the screen if they are no longer the present ones.
  const outdated = { invalidInput: t("The number has just changed. Compare it again.") };
  const verify = () => attempt(client.verifyIdentity(account, number!.digits), undefined, outdated).then(reload);
  const forget = () => attempt(client.acceptIdentity(account)).then(reload);
  return (
    <Dialog title={t("Safety number")}>
      <div class="line verified" role="status">
        <Person account={accountOf(account)} />
        {number && !number.isVerified && <span class="tag">{t("Not verified")}</span>}
      </div>
      {!!error && (
        <p class="error" role="alert">
          {describe(error, { noKeys: t("{name} has not turned on encryption.", { name }) })}
        </p>
      )}
      {number && (
        <>
          {number.hasChanged && <p class="error">{t("This is not the number that you have verified before.")}</p>}
          <ul class="codes digits" dir="ltr">
            {number.digits.split(" ").map((group) => (
              <li>{group}</li>
            ))}
          </ul>
          <p>
            {t(
              "Compare it with the number that {name} sees, in person or in a call. If both are equal, nobody has taken their place.",
              { name },
            )}
          </p>
          <div class="buttons">
            <button class="button" onClick={() => void copy(number.digits)}>
              {t("Copy")}
            </button>
            <button
              class={number.isVerified ? "button" : "button primary"}
              onClick={() => void (number.isVerified ? forget() : verify())}
            >
              {number.isVerified ? t("Remove verification") : t("Mark as verified")}
            </button>
          </div>
        </>
      )}
    </Dialog>
  );
}

/** A banner for each member whose verified identity has changed. Posts wait until none is left. */
export function ChangedIdentities() {
  const chat = useChat();
  const { peer, queued } = chat.summary.value;
  const members = chat.members.value;
  // Without a connection, the members of a group are unknown.
  const isHere = (id: string) =>
    peer ? peer.id === id : members.length > 0 ? members.some(({ account }) => account === id) : queued > 0;
  return (
    <>
      {encryption.value?.changedIdentities.filter(isHere).map((id) => (
        <p key={id} class="banner warning changed" role="alert">
          <span class="grow">
            {t("Your safety number with {name} has changed. Your messages wait until you verify or accept it.", {
              name: fullNameOf(id),
            })}
          </span>
          <span class="buttons">
            <button class="link" onClick={() => showSafetyNumber(id)}>
              {t("Verify")}
            </button>
            <button class="link" onClick={() => askToAccept(id)}>
              {t("Accept")}
            </button>
          </span>
        </p>
      ))}
    </>
  );
}

function askToAccept(account: string): void {
  confirm({
    title: t("Accept the new safety number?"),
    text: t(
      "Perhaps {name} has reset their keys, but somebody else may have taken their place. Your waiting messages are sent, and the account is no longer verified.",
      { name: fullNameOf(account) },
    ),
    submit: t("Accept"),
    action: () => client.acceptIdentity(account),
  });
}
