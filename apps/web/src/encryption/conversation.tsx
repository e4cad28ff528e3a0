// Encryption in one conversation: switching it on, its details, and a device without keys.

import type { RoveError } from "rove-client";
import { listOf } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { type Chat, useChat } from "../content/model.ts";
import { nameOf } from "../state/accounts.ts";
import { hasKeys } from "../state/encryption.ts";
import { client, may } from "../state/session.ts";
import { LineButton, Section } from "../ui/basics.tsx";
import { Dialog, FormDialog, show } from "../ui/dialog.tsx";
import { KeysButton, useStatus } from "./keys.tsx";
import { fullNameOf } from "./notice.ts";
import { showSafetyNumber } from "./safety.tsx";

/** Returns the action of a direct conversation: to encrypt it, or to see its safety number. */
export function encryptionAction(chat: Chat) {
  const { peer, isEncrypted, standing } = chat.summary.value;
  if (!peer || peer.isDeleted) return false;
  if (isEncrypted) return safetyAction(peer.id);
  const run = () => show(<EncryptDialog chat={chat} account={peer.id} />);
  return (
    standing === "normal" &&
    may("encryption") &&
    ({ icon: "lock", label: t("Encrypt this conversation"), run } as const)
  );
}

export function safetyAction(account: string) {
  return hasKeys.value && ({ icon: "lock", label: t("Safety number"), run: () => showSafetyNumber(account) } as const);
}

function EncryptDialog({ chat, account }: { chat: Chat; account: string }) {
  const { status, text } = useStatus();
  if (!hasKeys.value) {
    return (
      <Dialog title={t("Encrypt this conversation?")}>
        <p>{text}</p>
        <div class="buttons">
          <KeysButton status={status} />
        </div>
      </Dialog>
    );
  }
  const encrypt = () => namingKeyless(chat.conversation.encrypt(), [account]);
  return (
    <FormDialog title={t("Encrypt this conversation?")} submit={t("Encrypt")} action={encrypt}>
      <p>
        {t("New messages are encrypted for your linked devices and those of {name}. Earlier ones stay on the server.", {
          name: nameOf(account),
        })}
      </p>
      <p>{t("This cannot be turned off again.")}</p>
    </FormDialog>
  );
}

/** Waits for a call that needs the keys of some accounts. Its error names those that have none. */
export async function namingKeyless<T>(call: Promise<T>, accounts: readonly string[]): Promise<T> {
  const lacksKeys = (error: unknown) => (error as RoveError).lacksKeys === true;
  try {
    return await call;
  } catch (error) {
    if (!lacksKeys(error) || !hasKeys.value) throw error;
    // The server's refusal names nobody.
    const names = new Map<string, string>();
    for (const id of accounts) {
      const isKeyless = accounts.length === 1 || (await client.safetyNumber(id).then(() => false, lacksKeys));
      if (isKeyless) names.set(id, (await client.accountInfo(id)).name);
    }
    if (names.size === 0) throw error;
    throw new Error(
      plural(
        names.size,
        "{names} has no device with encryption. Ask them to turn it on in their settings.",
        "{names} have no device with encryption. Ask them to turn it on in their settings.",
        { names: listOf([...names.keys()], (id) => names.get(id)!) },
      ),
    );
  }
}

/** The section of the details. A group that is not encrypted has none. */
export function EncryptionDetails() {
  const chat = useChat();
  const { isEncrypted, readers } = chat.summary.value;
  const others = readers?.accounts.filter((id) => id !== client.account) ?? [];
  const action = encryptionAction(chat);
  if (!isEncrypted && !action) return null;
  return (
    <Section title={t("End-to-end encryption")}>
      {isEncrypted && (
        <small class="hint">
          {chat.isGroup
            ? t(
                "Members read the messages and files from the time they join. The server could add a reader; a warning names each new one. It sees who writes when, and the group's name, topic and picture. Choose a member to compare safety numbers.",
              )
            : t(
                "Messages and files are encrypted for the two of you. Compare your safety number to be sure that nobody else reads them. The server sees who writes when.",
              )}
        </small>
      )}
      {chat.isGroup && others.length > 0 && (
        <small class="hint">
          {t("Other readers, according to the keys on this device: {names}", {
            names: others.map(fullNameOf).join(", "),
          })}
        </small>
      )}
      {action && <LineButton icon={action.icon} label={action.label} onClick={action.run} />}
    </Section>
  );
}

/** Takes the place of the composer on a device without keys. */
export function MissingKeys() {
  const { status, text } = useStatus();
  if (!text) return null;
  return (
    <div class="standing">
      <p>
        {t("This conversation is encrypted.")} {text}
      </p>
      <div class="buttons">
        <KeysButton status={status} />
      </div>
    </div>
  );
}
