// The dialog that sends a copy of a message to another chat.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Conversation, Risk, RoveError, TimelineItem } from "rove-client";
import { use } from "../actions/actions.tsx";
import { useChats } from "../actions/chats.ts";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { titleOf } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { client, may } from "../state/session.ts";
import { ConversationAvatar, LineButton } from "../ui/basics.tsx";
import { Dialog, confirm, dismiss } from "../ui/dialog.tsx";
import { Field } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { moveFocus } from "../ui/menu.tsx";

export function ForwardDialog({ item, isEncrypted }: { item: TimelineItem; isEncrypted: boolean }) {
  const [text, setText] = useState("");
  const { chats, more, isCurrent } = useChats(text, { filter: "anyStanding", writable: true });
  const targets = chats.filter(({ isNotes }) => !isNotes);
  // Enter only moves to the first chat, so that the user sees where the copy would go.
  const first = useRef<HTMLButtonElement>(null);
  const [wantsFirst, setWantsFirst] = useState(false);
  useLayoutEffect(() => {
    if (!wantsFirst || !isCurrent) return;
    setWantsFirst(false);
    first.current?.focus();
  }, [wantsFirst, isCurrent]);
  function onKeyDown(event: KeyboardEvent) {
    if (event.isComposing || (event.key !== "Enter" && event.key !== "ArrowDown")) return;
    event.preventDefault();
    setWantsFirst(true);
  }
  function forward(open: () => Promise<Conversation>, title: string) {
    async function send(accept?: Risk): Promise<void> {
      try {
        await use(open(), (target) => target.forward(item, { accept }));
        toast(t("Forwarded to {title}", { title }));
      } catch (error) {
        const { risk } = error as RoveError;
        if (!risk) throw error;
        confirm({
          title: t("Send a copy without encryption?"),
          text: t("{title} is not encrypted. The server can read the copy, with its files.", { title }),
          submit: t("Send without encryption"),
          action: () => attempt(send(risk)),
        });
      }
    }
    dismiss();
    void attempt(send());
  }
  return (
    <Dialog title={t("Forward to")}>
      {isEncrypted && <p>{t("In a chat without a lock, the server can read the copy.")}</p>}
      <Field
        label={t("Find a chat")}
        value={text}
        onKeyDown={onKeyDown}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
      <div
        class="choices"
        onKeyDown={(event) =>
          event.repeat && event.key === "Enter" ? event.preventDefault() : moveFocus(event, ".line")
        }
      >
        {may("createConversations") && (
          <LineButton
            icon="notes"
            label={t("Save in Notes")}
            onClick={() => forward(() => client.notes(), t("Notes"))}
          />
        )}
        {targets.map((summary, index) => (
          <button
            key={summary.id}
            ref={index === 0 ? first : undefined}
            class="line"
            onClick={() => forward(() => client.conversation(summary.id), summary.title)}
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
