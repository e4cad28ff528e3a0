import { useState } from "preact/hooks";
import type { Member, Role } from "rove-client";
import { enter } from "../actions/actions.tsx";
import { block, mayBlock, report, unblock, useBlocked } from "../actions/blocking.tsx";
import { bare } from "../actions/finding.ts";
import { plural, t } from "../base/language.ts";
import { type Chat, useChat } from "../content/model.ts";
import { safetyAction } from "../encryption/conversation.tsx";
import { showProfile } from "../list/profile.tsx";
import { accountOf, goesByName, usePresence, usernameOf } from "../state/accounts.ts";
import { attempt, describe, ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { usePeople } from "../state/people.ts";
import { client, may } from "../state/session.ts";
import { showAddPeople } from "../team/add-people.tsx";
import { IconButton, LineButton, Person, Section } from "../ui/basics.tsx";
import { confirm } from "../ui/dialog.tsx";
import { Field } from "../ui/form.tsx";
import { type Actions, showMenu } from "../ui/menu.tsx";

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

/** A shorter list is on the screen as a whole, and needs no search. */
const SEARCHED = 8;

export function Members() {
  const chat = useChat();
  const [limit, setLimit] = useState(PAGE);
  const loaded = chat.members.value;
  const total = chat.memberCount.value;
  const [typed, setTyped] = useState("");
  const text = bare(typed);
  const search = usePeople(text, { conversation: chat.conversation.id, limit: PAGE, version: loaded });
  const shown = text
    ? search.people.map(({ account, role }) => ({ account: account.id, role }))
    : loaded.toSorted((a, b) => RANKS.indexOf(a.role) - RANKS.indexOf(b.role)).slice(0, limit);
  const presence = usePresence(shown.map(({ account }) => account));
  const blocked = useBlocked();
  function showMore() {
    setLimit(limit + PAGE);
    if (limit + PAGE > loaded.length && loaded.length < total) void attempt(chat.loadMembers(loaded));
  }
  const more = text ? search.more : shown.length < total && showMore;
  function hint() {
    if (!search.isConnected) return t("There is no connection. Try again when you are online.");
    if (search.error) return describe(search.error);
    return search.isAnswered && shown.length === 0 && t("No member has this name.");
  }
  return (
    <>
      <Asking />
      <Section title={plural(total, "{count} member", "{count} members")}>
        {chat.summary.value.can.add && may("createConversations") && (
          <LineButton icon="invite" label={t("Add people")} onClick={() => showAddPeople(chat)} />
        )}
        {(total >= SEARCHED || typed) && (
          <div class="member-search">
            <Field
              label={t("Find a member")}
              placeholder={t("Name or @username")}
              type="search"
              autocapitalize="none"
              value={typed}
              onInput={({ currentTarget }) => setTyped(currentTarget.value)}
            />
            <small role="status">{text && hint()}</small>
          </div>
        )}
        <ul>
          {shown.map((member) => {
            const account = accountOf(member.account);
            const { isOnline, status } = presence.get(account.id) ?? {};
            const isMe = account.id === client.account;
            const isBlocked = blocked.includes(account.id);
            const content = (
              <>
                <Person account={account} isOnline={isOnline} detail={isMe ? t("you") : status?.text} />
                {isBlocked && <span class="tag">{t("Blocked")}</span>}
                {member.role !== "member" && <span class="tag">{ROLES[member.role] ?? t("Unknown role")}</span>}
              </>
            );
            // The menu is not drawn again, so it needs the answer before it opens.
            const offersBlock = !isMe && !isBlocked && mayBlock(account.id);
            return (
              <li key={account.id} class={isMe ? "line" : ""}>
                {isMe ? (
                  content
                ) : (
                  <button
                    class="line"
                    onClick={(event) => showMenu(event, account.name, actions(chat, member, offersBlock, isBlocked))}
                  >
                    {content}
                  </button>
                )}
              </li>
            );
          })}
        </ul>
        {more && <LineButton icon="down" label={t("Show more")} onClick={more} />}
      </Section>
      <Invited />
    </>
  );
}

function actions(chat: Chat, member: Member, offersBlock: boolean, isBlocked: boolean): Actions {
  const { conversation } = chat;
  const account = accountOf(member.account);
  // An admin manages members, and an owner manages everybody.
  const managed = chat.summary.value.role === "owner" ? RANKS : chat.isAdmin.value ? RANKS.slice(2) : [];
  const mayManage = managed.includes(member.role);
  const setRole = (role: Role) =>
    conversation.changeMembers([{ account: account.id, role }]).then(() => chat.reloadMembers());
  const remove = () =>
    confirm({
      title: goesByName(account)
        ? t("Remove {name}?", { name: account.name })
        : t("Remove @{username}?", { username: usernameOf(account) }),
      text: t("They receive no more messages from this group."),
      submit: t("Remove"),
      action: () => setRole("none"),
    });
  return [
    { icon: "info", label: t("Show the profile"), run: () => showProfile(account.id) },
    may("createConversations") && {
      icon: "chat",
      label: t("Send a message"),
      run: () => attempt(enter(client.createDirect(account.handle))),
    },
    chat.summary.value.isEncrypted && safetyAction(account.id),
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
    offersBlock && { icon: "block", label: t("Block"), run: () => block(conversation, account), isDangerous: true },
    isBlocked && { icon: "block", label: t("Unblock"), run: () => attempt(unblock(account.id)) },
    { icon: "flag", label: t("Report"), run: () => report(conversation, account), isDangerous: true },
  ];
}

/** The invitations that the user may withdraw. */
function Invited() {
  const chat = useChat();
  const { conversation, members } = chat;
  const { value: invited } = useLoad(() => conversation.invitations().catch(ignore), [members.value]);
  if (!invited?.length) return null;
  const withdraw = (id: string) =>
    attempt(conversation.withdrawInvitation(id), t("The invitation is withdrawn")).then(() => chat.reloadMembers());
  return (
    <Section title={t("Invited")}>
      {invited.map((account) => (
        <div key={account.id} class="line">
          <Person account={account} />
          <IconButton
            icon="close"
            label={t("Withdraw the invitation of @{username}", { username: usernameOf(account) })}
            onClick={() => withdraw(account.id)}
          />
        </div>
      ))}
    </Section>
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
            label={t("Decline @{username}", { username: usernameOf(account) })}
            onClick={() => attempt(conversation.decline(account.id))}
          />
          {may("createConversations") && (
            <IconButton
              icon="check"
              label={t("Approve @{username}", { username: usernameOf(account) })}
              class="primary"
              onClick={() => attempt(conversation.approve(account.id))}
            />
          )}
        </div>
      ))}
    </Section>
  );
}
