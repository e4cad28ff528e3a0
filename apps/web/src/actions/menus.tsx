// The menu of a conversation, and the dialogs for muting, blocking and reporting.

import { type Signal, signal } from "@preact/signals";
import type { Account, Conversation, ConversationSummary, Flag, NotifyLevel, Report } from "rove-client";
import { DAY_MS, HOUR_MS } from "../base/format.ts";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { goesByName } from "../state/accounts.ts";
import { isMuted, titleOf } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { HOME, goUp, route } from "../state/route.ts";
import { client, may } from "../state/session.ts";
import { FormDialog, confirm, show } from "../ui/dialog.tsx";
import { type Choices, Field, Select, Switch, endAfter } from "../ui/form.tsx";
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

const areBots = new Map<string, Signal<boolean>>();

/** Returns false for a bot that the policy protects, as soon as its profile is loaded. */
export function mayBlock(id: string): boolean {
  if (may("blockBots")) return true;
  const isBot = areBots.get(id) ?? signal(false);
  if (!areBots.has(id)) {
    areBots.set(id, isBot);
    client.profile(id).then(
      (profile) => (isBot.value = profile.isBot),
      () => areBots.delete(id),
    );
  }
  return !isBot.value;
}

function AlsoBlock({ account }: { account: Account }) {
  return mayBlock(account.id) ? <Switch name="blocks" label={t("Also block this account")} /> : null;
}

export function block(account: Account): void {
  confirm({
    title: goesByName(account)
      ? t("Block {name}?", { name: account.name })
      : t("Block @{username}?", { username: account.handle }),
    text: t(
      "Their direct messages and invitations no longer reach you, and their messages in groups are hidden. They are not told.",
    ),
    submit: t("Block"),
    action: () => client.block(account.id),
  });
}

const REASONS: Choices<Report["reason"]> = [
  ["spam", t("Spam")],
  ["harassment", t("Harassment or threats")],
  ["illegal", t("Illegal content")],
  ["impersonation", t("Pretends to be somebody else")],
  ["other", t("Something else")],
];

/** The server accepts 20 messages in a report. */
const EVIDENCE = 20;

/** Says that a report discloses encrypted texts. */
function Disclosure({ conversation }: { conversation: Conversation }) {
  const { value: summary } = useLoad(() => conversation.summary(), []);
  if (!summary?.isEncrypted) return null;
  return <p>{t("This conversation is encrypted. Your device sends the reported texts to them in readable form.")}</p>;
}

/** Reports one message, or without a position the account's newest messages. */
export function report(conversation: Conversation, account: Account, position?: number): void {
  async function send({ reason = "", comment = "", blocks = "" }) {
    const items = position ? [] : await conversation.items(100);
    const theirs = items.filter(({ author, kind }) => author === account.id && kind === "message");
    const positions = position ? [position] : theirs.slice(-EVIDENCE).map((item) => item.position!);
    const about = { conversation: conversation.id, account: account.id, positions };
    await client.report({ ...about, reason: reason as Report["reason"], comment });
    toast(positions.length > 0 ? t("The report was sent") : t("The report was sent without messages"));
    if (blocks) await client.block(account.id);
  }
  show(
    <FormDialog
      title={
        goesByName(account)
          ? t("Report {name}", { name: account.name })
          : t("Report @{username}", { username: account.handle })
      }
      submit={t("Report")}
      action={send}
      isDangerous
    >
      <p>
        {position
          ? t("The operators of this server get a copy of this message.")
          : t("The operators of this server get a copy of their latest messages here.")}
      </p>
      <Disclosure conversation={conversation} />
      <Select label={t("Reason")} name="reason" choices={REASONS} />
      <Field label={t("Comment (optional)")} name="comment" maxLength={500} />
      <AlsoBlock account={account} />
    </FormDialog>,
  );
}
