import type { TimelineItem } from "rove-client";
import { showPicker } from "../emoji/popup.tsx";
import { nameOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { listOf } from "../ui/format.ts";
import { formatNumber, t } from "../ui/language.ts";
import { type Chat, useChat } from "./model.ts";

export function pickReaction(event: Event, chat: Chat, item: TimelineItem): void {
  showPicker(event, t("React"), (emoji) => toggleReaction(chat, item, emoji));
}

export function toggleReaction(
  { conversation }: Chat,
  { id, reactions }: TimelineItem,
  text: string,
): Promise<boolean> {
  const mine = reactions.filter(({ account }) => account === client.account).map((reaction) => reaction.text);
  // The client can only remove all reactions of the account, so the others are sent again.
  const posts = mine.includes(text) ? ["", ...mine.filter((other) => other !== text)] : [text];
  return attempt(Promise.all(posts.map((post) => conversation.react(id, post))));
}

export function Reactions({ item }: { item: TimelineItem }) {
  const chat = useChat();
  const byText = new Map<string, string[]>();
  for (const { text, account } of item.reactions) byText.set(text, [...(byText.get(text) ?? []), account]);
  return (
    <div class="reactions">
      {[...byText].map(([text, accounts]) => (
        <button
          key={text}
          class="chip"
          aria-pressed={accounts.includes(client.account)}
          title={listOf(accounts, (id) => nameOf(id, t("You")))}
          disabled={!chat.canPost.value}
          onClick={() => toggleReaction(chat, item, text)}
        >
          <bdi>{text}</bdi> {formatNumber(accounts.length)}
        </button>
      ))}
    </div>
  );
}
