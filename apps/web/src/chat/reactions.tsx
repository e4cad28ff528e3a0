import type { TimelineItem } from "rove-client";
import { toggledReactions } from "rove-client/models";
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

export function toggleReaction({ conversation, canPost }: Chat, item: TimelineItem, text: string): Promise<boolean> {
  // A user who may not post can only remove reactions.
  const posts = toggledReactions(item, client.account, text).slice(0, canPost.value ? undefined : 1);
  return attempt(
    Promise.all(posts.map(async (post) => (await conversation.react(item.id, post)).posted())),
    undefined,
    {
      forbidden: t("You may not react here now."),
      bodyTooLarge: t("The reaction is too long."),
    },
  );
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
