// The dialog that sends a copy of a message to another chat.

import { useState } from "preact/hooks";
import type { Conversation, TimelineItem } from "rove-client";
import { use } from "../list/actions.tsx";
import { useChats } from "../list/chats.ts";
import { titleOf } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { client, may } from "../state/session.ts";
import { ConversationAvatar, LineButton } from "../ui/basics.tsx";
import { Dialog, confirm, dismiss } from "../ui/dialog.tsx";
import { Field } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { t } from "../ui/language.ts";

export function ForwardDialog({ item, isEncrypted }: { item: TimelineItem; isEncrypted: boolean }) {
  const [text, setText] = useState("");
  const { chats, more } = useChats(text, { filter: "anyStanding", writable: true });
  const targets = chats.filter(({ isNotes }) => !isNotes);
  function forward(open: () => Promise<Conversation>, title: string, staysEncrypted = false) {
    const send = () => use(open(), (target) => target.forward(item));
    const action = () => attempt(send(), t("Forwarded to {title}", { title }));
    dismiss();
    if (!isEncrypted || staysEncrypted) return void action();
    confirm({
      title: t("Send a copy without encryption?"),
      text: t("{title} is not encrypted. The server can read the copy, with its files.", { title }),
      submit: t("Send without encryption"),
      action,
    });
  }
  return (
    <Dialog title={t("Forward to")}>
      {isEncrypted && <p>{t("In a chat without a lock, the server can read the copy.")}</p>}
      <Field label={t("Find a chat")} value={text} onInput={({ currentTarget }) => setText(currentTarget.value)} />
      <div class="choices">
        {may("createConversations") && (
          <LineButton
            icon="notes"
            label={t("Save in Notes")}
            onClick={() => forward(() => client.notes(), t("Notes"))}
          />
        )}
        {targets.map((summary) => (
          <button
            key={summary.id}
            class="line"
            onClick={() => forward(() => client.conversation(summary.id), summary.title, summary.isEncrypted)}
          >
            <ConversationAvatar summary={summary} />
            <bdi class="grow">{titleOf(summary)}</bdi>
            {summary.isEncrypted && <Icon name="lock" label={t("End-to-end encrypted")} />}
          </button>
        ))}
        {more && <LineButton icon="down" label={t("Show more")} onClick={more} />}
      </div>
    </Dialog>
  );
}
