import type { TimelineItem } from "rove-client";
import { nameOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { dismiss } from "../ui/dialog.tsx";
import { listOf } from "../ui/format.ts";
import { formatNumber, t } from "../ui/language.ts";
import { showPopup } from "../ui/menu.tsx";
import { type Chat, useChat } from "./model.ts";

/** The first six are also in the menu of a message. The system's keyboard has all others. */
const EMOJI = (
  "👍 ❤️ 😂 😮 😢 🙏 🎉 👀 ✅ 🔥 👏 🙌 💯 🚀 👋 👌 😀 😊 😉 😍 😎 🤔 😅 🤣 🙂 🙃 😴 🥳 😭 😡 🤯 🤷 " +
  "👎 💪 🤝 🤞 ❌ ❓ ⭐ 💡 ☕ 🍕 🍻 🎂 ☀️ 🌈 🌱 🐈"
).split(" ");

export function EmojiGrid({ limit, onPick }: { limit?: number; onPick(emoji: string): unknown }) {
  return (
    <div class="emoji" role="group" aria-label={t("Emoji")}>
      {EMOJI.slice(0, limit).map((emoji) => (
        <button onClick={() => (dismiss(), onPick(emoji))}>{emoji}</button>
      ))}
    </div>
  );
}

export function pickReaction(event: Event, chat: Chat, item: TimelineItem): void {
  showPopup(event, t("React"), <EmojiGrid onPick={(emoji) => toggleReaction(chat, item, emoji)} />);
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
