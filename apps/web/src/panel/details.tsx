// The facts and the settings of a conversation.

import type { Account, NotifyLevel, Right, Role } from "rove-client";
import { HISTORIES } from "../actions/history.ts";
import { block, mayBlock, report, unblock } from "../actions/blocking.tsx";
import { isOver } from "../base/clock.ts";
import { formatDuration, formatFull } from "../base/format.ts";
import { t } from "../base/language.ts";
import { Description } from "../content/description.tsx";
import { type Chat, useChat } from "../content/model.ts";
import { EncryptionDetails } from "../encryption/conversation.tsx";
import { PictureButton } from "../files/picture-button.tsx";
import { statusOf, usernameOf } from "../state/accounts.ts";
import { titleOf } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { HOME, goUp } from "../state/route.ts";
import { client, isTeam, may } from "../state/session.ts";
import { Openness } from "../team/openness.tsx";
import { ConversationAvatar, LineButton, Section } from "../ui/basics.tsx";
import { FormDialog, confirm, show } from "../ui/dialog.tsx";
import { type Choices, Field, Select, Switch } from "../ui/form.tsx";
import { JoinLink } from "./link.tsx";
import { Members } from "./members.tsx";

const LEVELS: Choices<NotifyLevel> = [
  ["default", t("Default")],
  ["all", t("All messages")],
  ["mentions", t("Only mentions")],
  ["muted", t("Nothing")],
];

const KEEP_SECONDS = [0, 3_600, 86_400, 7 * 86_400, 30 * 86_400];

const RIGHTS: Choices<Right> = [
  ["post", t("Send messages")],
  ["add", t("Add members")],
  ["edit", t("Edit details and pins")],
  ["mentionAll", t("Mention @everyone")],
];

const HOLDERS: Choices<Role> = [
  ["member", t("Members")],
  ["admin", t("Admins")],
  ["owner", t("Owners")],
];

export function Details() {
  const chat = useChat();
  const { conversation } = chat;
  const summary = chat.summary.value;
  const { peer, settings, can, isNotes } = summary;
  const isMember = chat.isGroup && !isNotes && summary.role !== "none" && summary.standing === "normal";
  return (
    <div class="details">
      <div class="profile">
        {isMember && can.edit ? (
          <PictureButton
            label={t("Change group picture")}
            hasPicture={!!summary.avatar}
            save={(picture) => conversation.setPicture(picture)}
          >
            <ConversationAvatar summary={summary} />
          </PictureButton>
        ) : (
          <ConversationAvatar summary={summary} />
        )}
        <h3 dir="auto">{titleOf(summary)}</h3>
        {peer ? <About account={peer} /> : <Description text={settings.topic} />}
        {isMember && can.edit && (
          <button class="button" onClick={() => show(<EditDialog chat={chat} />)}>
            {t("Edit name and topic")}
          </button>
        )}
      </div>
      <div class="section">
        <LineButton icon="picture" label={t("Pictures and files")} onClick={() => chat.go({ panel: "files" })} />
      </div>
      <EncryptionDetails />
      <Preferences />
      {isMember && <Members />}
      {isMember && can.add && may("createConversations") && <JoinLink />}
      {isMember && <Openness />}
      {isMember && !summary.isEncrypted && (
        <Section title={t("History")}>
          <Select
            label={t("New members see")}
            choices={HISTORIES}
            value={settings.history}
            disabled={!chat.isAdmin.value || !can.add}
            save={(history) => conversation.setHistory(history)}
          />
          <small class="hint">
            {t(
              "A change is for people who join later. It never shows them messages that were written under “Only new messages”.",
            )}
          </small>
        </Section>
      )}
      {isMember && (
        <Section title={t("Who may")}>
          {RIGHTS.map(([right, label]) => (
            <Select
              label={label}
              choices={HOLDERS}
              value={settings.rights[right]}
              disabled={!chat.isAdmin.value}
              save={(role) => conversation.setRight(right, role)}
            />
          ))}
        </Section>
      )}
      <div class="section">
        {isMember && may("leave") && (
          <LineButton icon="leave" label={t("Leave group")} class="danger" onClick={() => leave(chat)} />
        )}
        {peer &&
          (summary.standing === "blocked" ? (
            <LineButton icon="block" label={t("Unblock")} onClick={() => attempt(unblock(peer.id))} />
          ) : (
            mayBlock(peer.id) && (
              <LineButton icon="block" label={t("Block")} class="danger" onClick={() => block(conversation, peer)} />
            )
          ))}
        {peer && (
          <LineButton icon="flag" label={t("Report")} class="danger" onClick={() => report(conversation, peer)} />
        )}
      </div>
    </div>
  );
}

function About({ account }: { account: Account }) {
  const { value: profile } = useLoad(() => client.profile(account.id), []);
  return (
    <>
      <p>
        <bdi>@{usernameOf(account)}</bdi> {profile?.isBot && <span class="tag">{t("Bot")}</span>}
      </p>
      <Description text={statusOf(profile)?.text} />
    </>
  );
}

function Preferences() {
  const { conversation, summary } = useChat();
  const { id, notify, notifyUntilMs, isFavourite, settings, can } = summary.value;
  const hasEnded = isOver(notifyUntilMs);
  const keep = settings.keepSeconds ?? 0;
  const keeps = [...new Set([...KEEP_SECONDS, keep])].map((it) => [it, it ? formatDuration(it) : t("Off")] as const);
  return (
    <Section title={t("Settings")}>
      <Select
        label={
          notifyUntilMs && !hasEnded
            ? t("Notify me (until {time})", { time: formatFull(notifyUntilMs) })
            : t("Notify me")
        }
        choices={LEVELS}
        value={hasEnded ? "default" : notify}
        save={(level) => client.setNotify(id, level)}
      />
      <Select
        label={t("Disappearing messages")}
        choices={keeps}
        value={keep}
        disabled={!can.edit || settings.isPreserved}
        save={(seconds) => conversation.setKeep(seconds || undefined)}
      />
      <Switch label={t("Favourite")} checked={isFavourite} save={(isSet) => client.setFlag(id, "favourite", isSet)} />
    </Section>
  );
}

function EditDialog({ chat: { conversation, summary } }: { chat: Chat }) {
  const before = summary.peek();
  async function save({ title = "", topic = "" }) {
    if (title !== before.title) await conversation.setTitle(title);
    if (topic !== before.settings.topic) await conversation.setTopic(topic);
  }
  return (
    <FormDialog title={t("Edit group")} submit={t("Save")} action={save}>
      <Field label={t("Group name")} name="title" defaultValue={before.title} required />
      <Field label={t("Topic")} name="topic" defaultValue={before.settings.topic} />
    </FormDialog>
  );
}

function leave({ conversation, summary }: Chat): void {
  confirm({
    title: t("Leave this group?"),
    text:
      isTeam() && summary.peek().settings.isOpen
        ? t("You receive no more messages from it. You can join it again while it is open.")
        : t("You receive no more messages from it. To return, you need a new invitation."),
    submit: t("Leave"),
    errors: { forbidden: t("The group needs an owner. Make another member an owner first.") },
    action: () => conversation.changeMembers([{ account: client.account, role: "none" }]).then(() => goUp(HOME)),
  });
}
