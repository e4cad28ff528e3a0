// The ways in which the user ends a session.

import { Client, type Consent } from "rove-client";
import { formatDate } from "../base/format.ts";
import { t } from "../base/language.ts";
import { OPTIONS, type Proof, client, forgetAccount, kept, leave } from "./session.ts";

/** Empties the store of a device that was logged out, after the user has seen the loss. */
export async function deleteKept(): Promise<void> {
  await (await Client.open(OPTIONS)).logOut({ accept: "historyLoss" });
  forgetAccount();
  kept.value = undefined;
}

/** Makes this browser a further device of its account. It keeps its messages. */
export function logInAgain(proof: Proof, deviceName: string): Promise<void> {
  return leave(async () => {
    await (await Client.logInAgain(location.origin, client.handle, proof, { ...OPTIONS, deviceName })).close();
    return "";
  }, true);
}

export function logOut(consent: Consent): Promise<void> {
  return leave(async () =>
    (await client.logOut(consent))
      ? ""
      : t("The server could not be reached. Remove this device in the settings of another one."),
  );
}

export function deleteAccount(proof: Proof, consent: Consent): Promise<void> {
  return leave(async () => {
    const time = formatDate(await client.deleteAccount(proof, consent));
    return t("Your account will be erased on {time}. Log in before then to keep it.", { time });
  });
}
