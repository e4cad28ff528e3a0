import { useState } from "preact/hooks";
import type { Member, Role } from "rove-client";
import { type Chat, useChat } from "../chat/model.ts";
import { enter } from "../list/actions.tsx";
import { block, report } from "../list/menus.tsx";
import { PeoplePicker, idsOf } from "../list/people.tsx";
import { accountOf, usePresence } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { IconButton, LineButton, Person, Section } from "../ui/basics.tsx";
import { FormDialog, confirm, show } from "../ui/dialog.tsx";
import { plural, t } from "../ui/language.ts";
import { type Actions, showMenu } from "../ui/menu.tsx";
import { toast } from "../ui/notices.tsx";

/** Ordered by rank. */
const RANKS: Role[] = ["owner", "admin", "member", "readOnly"];

const ROLES: Partial<Record<Role, string>> = { owner: t("Owner"), admin: t("Admin"), readOnly: t("Read-only") };
const PROMOTIONS: Partial<Record<Role, string>> = {
  owner: t("Make owner"),
  admin: t("Make admin"),
  member: t("Make member"),
  readOnly: t("Make read-only"),
};

const PAGE = 30;

export function Members() {
  const chat = useChat();
  const [limit, setLimit] = useState(PAGE);
  const loaded = chat.members.value;
  const total = chat.memberCount.value;
  const shown = loaded.toSorted((a, b) => RANKS.indexOf(a.role) - RANKS.indexOf(b.role)).slice(0, limit);
  const presence = usePresence(shown.map(({ account }) => account));
  function showMore() {
    setLimit(limit + PAGE);
    if (limit + PAGE > loaded.length && loaded.length < total) void attempt(chat.loadMembers(loaded));
  }
  return (
    <>
      <Asking />
      <Section title={plural(total, "{count} member", "{count} members")}>
        {chat.summary.value.can.add && (
          <LineButton icon="invite" label={t("Add people")} onClick={() => show(<AddDialog chat={chat} />)} />
        )}
        <ul>
          {shown.map((member) => {
            const account = accountOf(member.account);
            const { isOnline, status } = presence.get(account.id) ?? {};
            const isMe = account.id === client.account;
            const content = (
              <>
                <Person account={account} isOnline={isOnline} detail={isMe ? t("you") : status?.text} />
                {member.role !== "member" && <span class="tag">{ROLES[member.role] ?? t("Unknown role")}</span>}
              </>
            );
            return (
              <li key={account.id} class={isMe ? "line" : ""}>
                {isMe ? (
                  content
                ) : (
                  <button class="line" onClick={(event) => showMenu(event, account.name, actions(chat, member))}>
                    {content}
                  </button>
                )}
              </li>
            );
          })}
        </ul>
        {shown.length < total && <LineButton icon="down" label={t("Show more")} onClick={showMore} />}
      </Section>
    </>
  );
}

function actions(chat: Chat, member: Member): Actions {
  const { conversation } = chat;
  const account = accountOf(member.account);
  // An admin manages members, and an owner manages everybody.
  const managed = chat.summary.value.role === "owner" ? RANKS : chat.isAdmin.value ? RANKS.slice(2) : [];
  const mayManage = managed.includes(member.role);
  const setRole = (role: Role) =>
    conversation.changeMembers([{ account: account.id, role }]).then(() => chat.reloadMembers());
  const remove = () =>
    confirm({
      title: t("Remove @{username}?", { username: account.handle }),
      text: t("They receive no more messages from this group."),
      submit: t("Remove"),
      action: () => setRole("none"),
    });
  return [
    { icon: "chat", label: t("Send a message"), run: () => attempt(enter(client.createDirect(account.handle))) },
    ...managed.map(
      (role) =>
        mayManage &&
        role !== member.role &&
        ({
          icon: "key",
          label: PROMOTIONS[role]!,
          run: () => attempt(setRole(role)),
        } as const),
    ),
    mayManage && { icon: "leave", label: t("Remove from group"), run: remove, isDangerous: true },
    { icon: "block", label: t("Block"), run: () => block(account), isDangerous: true },
    { icon: "flag", label: t("Report"), run: () => report(conversation, account), isDangerous: true },
  ];
}

function AddDialog({ chat }: { chat: Chat }) {
  async function add({ accounts = "" }) {
    if (!accounts) throw new Error(t("Choose at least one person."));
    await chat.conversation.changeMembers(idsOf(accounts).map((account) => ({ account, role: "member" })));
    toast(t("Added. People who do not know you yet get an invitation."));
    chat.reloadMembers();
  }
  return (
    <FormDialog title={t("Add people")} submit={t("Add")} action={add}>
      <PeoplePicker without={chat.members.value.map(({ account }) => account)} />
    </FormDialog>
  );
}

/** The accounts that have used a link with approval. */
function Asking() {
  const { summary, conversation } = useChat();
  const { asking } = summary.value;
  if (asking.length === 0) return null;
  return (
    <Section title={t("Asking to join")}>
      {asking.map((account) => (
        <div key={account.id} class="line">
          <Person account={account} />
          <IconButton
            icon="close"
            label={t("Decline @{username}", { username: account.handle })}
            onClick={() => attempt(conversation.decline(account.id))}
          />
          <IconButton
            icon="check"
            label={t("Approve @{username}", { username: account.handle })}
            class="primary"
            onClick={() => attempt(conversation.approve(account.id))}
          />
        </div>
      ))}
    </Section>
  );
}
