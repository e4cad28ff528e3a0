// The menu of one message.

import type { TimelineItem } from "rove-client";
import { report } from "../actions/blocking.tsx";
import { t } from "../base/language.ts";
import { editorOf } from "../composer/editor.ts";
import type { Chat, Pane } from "../content/model.ts";
import { useNewest } from "../content/newest.ts";
import { isLink } from "../files/attachments.tsx";
import { saveAll } from "../files/transfer.tsx";
import { showProfile } from "../later.tsx";
import { accountOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { addressOf } from "../state/route.ts";
import { client } from "../state/session.ts";
import { IconButton, Person } from "../ui/basics.tsx";
import { Dialog, confirm, dismiss, show } from "../ui/dialog.tsx";
import { copy } from "../ui/files.ts";
import { showMenu } from "../ui/menu.tsx";
import { ForwardDialog } from "./forward.tsx";
import { Excerpt } from "./quote.tsx";
import { pickReaction, toggleReaction } from "./reactions.tsx";

export function showMessageMenu(event: Event, chat: Chat, pane: Pane, item: TimelineItem): void {
  const { conversation, summary } = chat;
  const { id, isMine, position, thread } = item;
  const copyText = !!item.text && ({ icon: "copy", label: t("Copy text"), run: () => copy(item.text) } as const);
  const files = item.files.filter((file) => !isLink(file));
  // On a phone, the menu is a sheet that can cover its message.
  const excerpt = (
    <div class="quote narrow">
      <NewestExcerpt chat={chat} item={item} />
    </div>
  );
  const canPost = chat.canPost.value;
  const choice = (icon: "reply" | "edit", label: string) =>
    canPost && { icon, label, run: () => editorOf(chat, pane).model.actions[icon](item) };
  const reply = choice("reply", t("Reply"));
  const mayChange = !position || !summary.value.settings.isPreserved;
  const edit = isMine && mayChange && choice("edit", files.length > 0 ? t("Edit caption") : t("Edit"));
  if (!position) {
    const cancel = () => attempt(conversation.cancel(id));
    return showMenu(
      event,
      t("Message"),
      [
        item.files.length === 0 && !item.refused && reply,
        edit,
        copyText,
        { icon: "trash", label: t("Do not send"), run: cancel, isDangerous: true },
      ],
      excerpt,
    );
  }

  const { can, settings, isNotes, isEncrypted } = summary.value;
  const isPinned = settings.pins.includes(position);
  const address = `${location.origin}/${addressOf(conversation.id, { at: position, thread })}`;
  const remove = () =>
    confirm({
      title: t("Delete this message?"),
      text: t("It is deleted for everybody. This cannot be undone."),
      submit: t("Delete"),
      // The dialog does not wait for the server, but the user learns of a refusal.
      action: () => conversation.delete(id).then((post) => void attempt(post.posted())),
    });
  const reportIt = () =>
    attempt(client.accountInfo(item.author).then((author) => report(conversation, author, position)));
  showMenu(
    event,
    t("Message"),
    [
      reply,
      canPost &&
        !pane.root && { icon: "thread", label: t("Reply in thread"), run: () => chat.go({ thread: position }) },
      edit,
      !!(item.text || files.length) && {
        icon: "forward",
        label: t("Forward"),
        run: () => show(<ForwardDialog item={item} isEncrypted={isEncrypted} />),
      },
      files.length > 0 && {
        icon: "download",
        label: files.length > 1 ? t("Save all") : t("file|Save"),
        run: () => saveAll(files),
      },
      copyText,
      { icon: "link", label: t("Copy link"), run: () => copy(address) },
      can.edit && {
        icon: "pin",
        label: isPinned ? t("Unpin") : t("Pin"),
        run: () => attempt(isPinned ? conversation.unpin(id) : conversation.pin(id)),
      },
      isMine &&
        !item.thread &&
        !isNotes && {
          icon: "checks",
          label: t("Seen by"),
          run: () => show(<SeenDialog chat={chat} item={item} />),
        },
      !isMine && { icon: "info", label: t("Show the author"), run: () => showProfile(item.author) },
      !isMine && { icon: "flag", label: t("Report"), run: reportIt, isDangerous: true },
      mayChange &&
        (isMine || chat.isAdmin.value) && { icon: "trash", label: t("Delete"), run: remove, isDangerous: true },
    ],
    <>
      {excerpt}
      {canPost && <QuickReactions chat={chat} item={item} />}
    </>,
  );
}

function NewestExcerpt({ chat, item }: { chat: Chat; item: TimelineItem }) {
  return <Excerpt item={useNewest(chat.conversation.id, item)} inEncrypted={chat.isEncrypted.value} />;
}

const QUICK = ["👍", "❤️", "😂", "😮", "😢", "🙏"];

function QuickReactions({ chat, item }: { chat: Chat; item: TimelineItem }) {
  return (
    <div class="emoji quick" role="group" aria-label={t("Emoji")}>
      {QUICK.map((emoji) => (
        <button onClick={() => (dismiss(), void toggleReaction(chat, item, emoji))}>{emoji}</button>
      ))}
      <IconButton icon="plus" label={t("More emoji")} onClick={(event) => pickReaction(event, chat, item)} />
    </div>
  );
}

function SeenDialog({ chat, item }: { chat: Chat; item: TimelineItem }) {
  const { value: readers } = useLoad(() => chat.conversation.readBy(item.id), [chat.people.value]);
  return (
    <Dialog title={t("Seen by")}>
      <ul class="choices">
        {readers?.map((id) => (
          <li key={id} class="line">
            <Person account={accountOf(id)} />
          </li>
        ))}
      </ul>
      {readers?.length === 0 && (
        <p>{t("Nobody yet. People can hide their receipts, and very large groups have none.")}</p>
      )}
    </Dialog>
  );
}
