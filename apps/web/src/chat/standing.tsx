// The notice above the composer, or in its place, if the user cannot post as usual or is alone.

import { useEffect } from "preact/hooks";
import { block, decline, mayBlock, report, unblock } from "../actions/blocking.tsx";
import { t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { MissingKeys } from "../encryption/conversation.tsx";
import { usernameOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { listOpenGroups } from "../state/open-groups.ts";
import { HOME, route } from "../state/route.ts";
import { client, connection, isTeam, may } from "../state/session.ts";
import { FirstMembers } from "../team/first-members.tsx";
import type { Parent } from "../ui/basics.tsx";
import { dismiss } from "../ui/dialog.tsx";

export function Standing() {
  const { summary, conversation, canPost, isGroup } = useChat();
  const { id, title, last, lost, standing, role, can, isEncrypted, peer, askedBy = peer } = summary.value;
  // Loading the list only for a message with a `#` would tell the server about that message.
  const needsGroups = isEncrypted && isTeam() && connection.value.status === "connected";
  useEffect(() => void (needsGroups && listOpenGroups()), [needsGroups]);
  const button = (label: string, onClick: () => unknown, kind = "") => (
    <button class={`button ${kind}`} onClick={onClick}>
      {label}
    </button>
  );

  if (standing === "request" || standing === "declined") {
    const who = askedBy
      ? t("{name} (@{username})", { name: askedBy.name, username: usernameOf(askedBy) })
      : t("Somebody");
    const text = isGroup
      ? t("{who} invites you to this group.", { who })
      : t("{who} wants to chat with you, and does not see that you have read this.", { who });
    return (
      <Notice text={text}>
        {button(t("Accept"), () => attempt(client.accept(id)), "primary")}
        {standing === "request" &&
          may("leave") &&
          (!askedBy || mayBlock(askedBy.id)) &&
          button(t("Decline"), () => decline(conversation, askedBy))}
        {askedBy && mayBlock(askedBy.id) && button(t("Block"), () => block(conversation, askedBy))}
        {askedBy && button(t("Report"), () => report(conversation, askedBy))}
      </Notice>
    );
  }
  if (standing === "blocked") {
    return (
      <Notice text={t("You have blocked this account.")}>
        {button(t("Unblock"), () => attempt(unblock(peer!.id)))}
      </Notice>
    );
  }
  if (standing === "asked") return <Notice text={t("You have asked to join. An admin must approve it.")} />;
  if (canPost.value) return <FirstMembers />;
  if (peer?.isDeleted) return <Notice text={t("This account was deleted.")} />;
  if (isEncrypted && can.post) return <MissingKeys />;
  if (isGroup && role === "none" && !title && !last && !lost) return <Gone />;
  return <Notice text={role === "none" ? t("You are no longer a member.") : t("You can read here, but not write.")} />;
}

/** The group was deleted. Panels and dialogs close, because they have copies of its contents. */
function Gone() {
  const chat = useChat();
  useEffect(() => {
    chat.members.value = [];
    chat.memberCount.value = 0;
    dismiss();
    if (route.value.panel || route.value.thread) chat.go({});
  }, []);
  return (
    <Notice text={t("This conversation is no longer available.")}>
      <a class="button" href={HOME}>
        {t("Back to chats")}
      </a>
    </Notice>
  );
}

function Notice({ text, children }: Parent & { text: string }) {
  return (
    <div class="standing">
      <p>{text}</p>
      {children && <div class="buttons">{children}</div>}
    </div>
  );
}
