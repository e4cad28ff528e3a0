// `#General` as a link to that group.

import { useContext, useEffect } from "preact/hooks";
import { namedWords } from "../base/group-names.ts";
import { withExtras } from "../later.tsx";
import { type NamedGroup, groupNames } from "../state/named-groups.ts";
import { lookUpGroups } from "../state/open-groups.ts";
import { GROUPS, addressOf } from "../state/route.ts";
import { connection, isTeam } from "../state/session.ts";
import { type Chat, ChatContext } from "./model.ts";

/** 5: one message must not cause many requests of each reader. */
const WORDS = 5;

/** Asks a team's server for the open groups that a text may name, unless the chat is encrypted. */
export function lookUpNames(chat: Chat, text: string): void {
  if (!chat.isEncrypted.peek()) void lookUpGroups(namedWords(text).slice(0, WORDS));
}

/** A plain text in which the names of groups are links. */
export function GroupLinks({ text }: { text: string }) {
  // The viewer of pictures has no chat.
  const chat: Chat | null = useContext(ChatContext);
  const isDue = isTeam() && connection.value.status === "connected" && namedWords(text).length > 0;
  useEffect(() => {
    if (isDue && chat) lookUpNames(chat, text);
  }, [isDue, text]);
  const pieces = groupNames().split(text);
  return <>{pieces.map(({ text, group }) => (group ? <GroupLink group={group} text={text} /> : text))}</>;
}

function GroupLink({ group: { id, joinable }, text }: { group: NamedGroup; text: string }) {
  function askToJoin(event: Event) {
    if (!joinable) return;
    event.preventDefault();
    withExtras((it) => it.showOpenGroup(joinable));
  }
  return (
    <a class="group-link" dir="auto" href={joinable ? GROUPS : addressOf(id)} onClick={askToJoin}>
      {text}
    </a>
  );
}
