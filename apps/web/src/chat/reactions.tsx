import type { TimelineItem } from "rove-client";
import { listOf } from "../base/format.ts";
import { formatNumber, t } from "../base/language.ts";
import { type Chat, useChat } from "../content/model.ts";
import { showPicker } from "../emoji/popup.tsx";
import { nameOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";

export function pickReaction(event: Event, chat: Chat, item: TimelineItem): void {
  showPicker(event, t("React"), (emoji) => toggleReaction(chat, item, emoji));
}

export function toggleReaction(
  { conversation, canPost }: Chat,
  { id, reactions }: TimelineItem,
  text: string,
): Promise<boolean> {
  const mine = reactions.filter(({ account }) => account === client.account).map((reaction) => reaction.text);
  // The client can only remove all reactions of the account, so the others are sent again.
  const others = canPost.value ? mine.filter((other) => other !== text) : [];
  const posts = mine.includes(text) ? ["", ...others] : [text];
  return attempt(Promise.all(posts.map(async (post) => (await conversation.react(id, post)).posted())), undefined, {
    forbidden: t("You may not react here now."),
    bodyTooLarge: t("The reaction is too long."),
  });
}

export function Reactions({ item }: { item: TimelineItem }) {
  const chat = useChat();
  const byText = new Map<string, string[]>();
  for (const { text, account } of item.reactions) {
    const accounts = byText.get(text);
    if (accounts) accounts.push(account);
    else byText.set(text, [account]);
  }
  return (
    <div class="reactions">
      {[...byText].map(([text, accounts]) => (
        <button
          key={text}
          class="chip"
          aria-pressed={accounts.includes(client.account)}
          title={listOf(accounts, (id) => nameOf(id, t("You")))}
          disabled={!chat.canPost.value && !accounts.includes(client.account)}
          onClick={() => toggleReaction(chat, item, text)}
        >
          <bdi>{text}</bdi> {formatNumber(accounts.length)}
        </button>
      ))}
    </div>
  );
}
