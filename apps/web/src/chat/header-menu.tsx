// The menu of the open conversation.

import { conversationActions } from "../actions/menus.tsx";
import { searchIn } from "../actions/search.tsx";
import { t } from "../base/language.ts";
import type { Chat } from "../content/model.ts";
import { encryptionAction } from "../encryption/conversation.tsx";
import { titleOf } from "../state/conversations.ts";
import { FormDialog, show } from "../ui/dialog.tsx";
import { touch } from "../ui/files.ts";
import { Field } from "../ui/form.tsx";
import { showMenu } from "../ui/menu.tsx";
import { showKeys } from "./keys.tsx";

export function showHeaderMenu(event: Event, chat: Chat): void {
  const summary = chat.summary.value;
  showMenu(event, t("Conversation"), [
    { icon: "info", label: t("Details and settings"), run: () => chat.go({ panel: "details" }) },
    { icon: "picture", label: t("Pictures and files"), run: () => chat.go({ panel: "files" }) },
    { icon: "search", label: t("Search in this chat"), run: () => searchIn(summary.id, titleOf(summary)) },
    { icon: "clock", label: t("Go to date"), run: () => show(<DateDialog chat={chat} />) },
    encryptionAction(chat),
    !touch.matches && { icon: "device", label: t("Keyboard shortcuts"), run: showKeys },
    ...conversationActions(summary),
  ]);
}

function DateDialog({ chat }: { chat: Chat }) {
  async function jump({ date = "" }) {
    chat.go({ at: await chat.conversation.positionAt(Math.max(0, new Date(`${date}T00:00`).getTime())) });
  }
  return (
    <FormDialog title={t("Go to date")} submit={t("Go")} action={jump}>
      <Field label={t("Date")} name="date" type="date" required />
    </FormDialog>
  );
}
