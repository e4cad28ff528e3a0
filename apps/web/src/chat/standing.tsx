// The notice above the composer, or in its place, if the user cannot post as usual.

import { Later, withExtras } from "../later.tsx";
import { attempt } from "../state/errors.ts";
import { HOME, goUp } from "../state/route.ts";
import { client } from "../state/session.ts";
import type { Parent } from "../ui/basics.tsx";
import { t } from "../ui/language.ts";
import { useChat } from "./model.ts";

export function Standing() {
  const { summary, conversation, canPost, isGroup } = useChat();
  const { id, standing, role, can, isEncrypted, peer, askedBy = peer } = summary.value;
  const button = (label: string, onClick: () => unknown, kind = "") => (
    <button class={`button ${kind}`} onClick={onClick}>
      {label}
    </button>
  );

  if (standing === "request" || standing === "declined") {
    const who = askedBy ? t("{name} (@{username})", { name: askedBy.name, username: askedBy.handle }) : t("Somebody");
    const text = isGroup
      ? t("{who} invites you to this group.", { who })
      : t("{who} wants to chat with you, and does not see that you have read this.", { who });
    const decline = () => attempt(client.decline(id).then(() => goUp(HOME)));
    return (
      <Notice text={text}>
        {askedBy && button(t("Report"), () => withExtras((it) => it.report(conversation, askedBy)), "danger")}
        {askedBy && button(t("Block"), () => withExtras((it) => it.block(askedBy)), "danger")}
        {standing === "request" && button(t("Decline"), decline)}
        {button(t("Accept"), () => attempt(client.accept(id)), "primary")}
      </Notice>
    );
  }
  if (standing === "blocked") {
    return (
      <Notice text={t("You have blocked this account.")}>
        {button(t("Unblock"), () => attempt(client.unblock(peer!.id)))}
      </Notice>
    );
  }
  if (standing === "asked") return <Notice text={t("You have asked to join. An admin must approve it.")} />;
  if (canPost.value) return null;
  if (peer?.isDeleted) return <Notice text={t("This account was deleted.")} />;
  if (isEncrypted && can.post) return <Later isOptional show={({ MissingKeys }) => <MissingKeys />} />;
  return <Notice text={role === "none" ? t("You are no longer a member.") : t("You can read here, but not write.")} />;
}

function Notice({ text, children }: Parent & { text: string }) {
  return (
    <div class="standing">
      <p>{text}</p>
      {children && <div class="buttons">{children}</div>}
    </div>
  );
}
