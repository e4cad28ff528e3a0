// The menu of a conversation, and the dialog for muting.

import type { ConversationSummary, Flag, NotifyLevel } from "rove-client";
import { DAY_MS, HOUR_MS } from "../base/format.ts";
import { t } from "../base/language.ts";
import { isMuted, titleOf } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { HOME, goUp, route } from "../state/route.ts";
import { client } from "../state/session.ts";
import { FormDialog, show } from "../ui/dialog.tsx";
import { type Choices, Select, Switch, endAfter } from "../ui/form.tsx";
import { type Actions, showMenu } from "../ui/menu.tsx";
import { use } from "./actions.tsx";

export function showRowMenu(event: Event, summary: ConversationSummary): void {
  showMenu(event, titleOf(summary), conversationActions(summary));
}

export function conversationActions(summary: ConversationSummary): Actions {
  const { id, isFavourite, isArchived, isMarkedUnread, unread, unreadMentions } = summary;
  const set = (flag: Flag, isSet: boolean, done?: string) => attempt(client.setFlag(id, flag, isSet), done);
  const markUnread = () => {
    if (route.value.conversation === id) goUp(HOME);
    return set("markedUnread", true);
  };
  return [
    unread > 0 || isMarkedUnread || unreadMentions.length > 0
      ? { icon: "checks", label: t("Mark as read"), run: () => attempt(markRead(summary)) }
      : { icon: "chat", label: t("Mark as unread"), run: markUnread },
    {
      icon: "star",
      label: isFavourite ? t("Remove from favourites") : t("Add to favourites"),
      run: () => set("favourite", !isFavourite),
    },
    isMuted(summary)
      ? { icon: "bell", label: t("Unmute"), run: () => attempt(client.setNotify(id, "default")) }
      : { icon: "muted", label: t("Mute"), run: () => show(<MuteDialog id={id} />) },
    {
      icon: "archive",
      label: isArchived ? t("Unarchive") : t("Archive"),
      run: () => set("archived", !isArchived, isArchived ? t("Moved to your chats") : t("done|Archived")),
    },
  ];
}

async function markRead({ id, last, unreadMentions }: ConversationSummary): Promise<void> {
  await client.setFlag(id, "markedUnread", false);
  await use(client.conversation(id), async (conversation) => {
    if (last?.position) await conversation.markRead(last.id);
    if (unreadMentions.some(({ thread }) => thread)) await conversation.markThreadsRead();
  });
}

export const DURATIONS: Choices<number> = [
  [HOUR_MS, t("1 hour")],
  [8 * HOUR_MS, t("8 hours")],
  [DAY_MS, t("1 day")],
  [7 * DAY_MS, t("1 week")],
];

function MuteDialog({ id }: { id: string }) {
  const mute = ({ duration = "", mentions = "" }) => {
    const level: NotifyLevel = mentions ? "mentions" : "muted";
    return client.setNotify(id, level, endAfter(duration));
  };
  return (
    <FormDialog title={t("Mute notifications")} submit={t("Mute")} action={mute}>
      <Select label={t("For")} name="duration" choices={[[0, t("Until I unmute")], ...DURATIONS]} />
      <Switch label={t("Still notify me of mentions")} name="mentions" />
    </FormDialog>
  );
}
