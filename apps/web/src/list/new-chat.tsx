import { useState } from "preact/hooks";
import type { History } from "rove-client";
import { enter } from "../actions/actions.tsx";
import { HISTORIES } from "../actions/history.ts";
import { PeopleFinder, PeoplePicker, idsOf } from "../actions/people.tsx";
import { t } from "../base/language.ts";
import { namingKeyless } from "../encryption/conversation.tsx";
import { hasKeys } from "../state/encryption.ts";
import { attempt } from "../state/errors.ts";
import { client, may } from "../state/session.ts";
import { LineButton } from "../ui/basics.tsx";
import { Dialog, FormDialog, dismiss, show } from "../ui/dialog.tsx";
import { Field, Select, Switch } from "../ui/form.tsx";
import { EnterLinkDialog } from "./join.tsx";

export const showNewChat = () => show(<NewChat />);

function NewChat() {
  return (
    <Dialog title={t("New chat")}>
      <div class="choices">
        <LineButton icon="group" label={t("New group")} onClick={() => show(<NewGroup />)} />
        <LineButton icon="link" label={t("Use a join link")} onClick={() => show(<EnterLinkDialog />)} />
      </div>
      <PeopleFinder onPick={({ handle }) => (dismiss(), attempt(enter(client.createDirect(handle))))} />
    </Dialog>
  );
}

function NewGroup() {
  const [isEncrypted, setEncrypted] = useState(false);
  function create({ title = "", accounts = "", history = "" }) {
    const members = idsOf(accounts);
    return isEncrypted
      ? namingKeyless(enter(client.createEncryptedGroup(title, members)), members)
      : enter(client.createGroupWith(title, members, history as History));
  }
  return (
    <FormDialog title={t("New group")} submit={t("Create group")} action={create}>
      <Field label={t("Group name")} name="title" required />
      {hasKeys.value && may("encryption") && (
        <Switch label={t("End-to-end encrypted")} checked={isEncrypted} save={async (isOn) => setEncrypted(isOn)} />
      )}
      {isEncrypted ? (
        <small>
          {t("This cannot be changed later. New members see no earlier messages. The name is not encrypted.")}
        </small>
      ) : (
        <Select label={t("New members see")} name="history" choices={HISTORIES} />
      )}
      <PeoplePicker />
    </FormDialog>
  );
}
