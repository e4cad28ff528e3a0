import { useComputed } from "@preact/signals";
import { useId, useMemo } from "preact/hooks";
import type { Replies, TimelineItem } from "rove-client";
import { formatPercent, formatFull, formatMoment, formatTime } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { editorOf } from "../composer/editor.ts";
import { Caution } from "../content/caution.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { RichText, isForMe, summarize } from "../content/text.tsx";
import { Attachments, LinkCard, Upload, isLink } from "../files/attachments.tsx";
import { Later, extras, showProfile, withMenu } from "../later.tsx";
import { Avatar, IconButton, hueOf } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";
import { Quote } from "./quote.tsx";
import { Reactions, pickReaction } from "./reactions.tsx";

declare module "../later.tsx" {
  interface Extras {
    Refusal: typeof import("./refusal.tsx").Refusal;
    showMessageMenu: typeof import("./message-menu.tsx").showMessageMenu;
  }
}

interface MessageProps {
  item: TimelineItem;
  pane: Pane;
  /** The message that this one answers, if the timeline has it. */
  answered?: TimelineItem;
  /** True if the message directly follows one of the same author. */
  continues: boolean;
  /** True if the address of the page names this message. */
  isTarget: boolean;
}

const ONLY_EMOJI = /^(\p{Extended_Pictographic}[\ufe0f\p{Emoji_Modifier}]?\u200d?){1,3}$/u;

/** One item of a timeline. It is only drawn again if one of its own properties changes. */
export function Message(props: MessageProps) {
  return useMemo(() => <Item {...props} />, Object.values(props));
}

function Item({ item, pane, answered, continues, isTarget }: MessageProps) {
  const chat = useChat();
  const { id, kind, isMine, author, authorName, position } = item;
  const label = useId();
  if (!["message", "deleted", "blocked"].includes(kind)) {
    return (
      <p class={item.notice?.isWarning ? "event warning" : "event"} data-item={id} tabIndex={-1}>
        {item.notice?.isWarning && <Icon name="alert" />}
        {item.notice && extras.value ? <extras.value.NoticeLine item={item} /> : summarize(item)}
      </p>
    );
  }

  const isText = kind === "message";
  const showsAuthor = chat.isGroup && !isMine && !continues;
  const openMenu = (event: Event) => isText && withMenu(event, (it) => it.showMessageMenu(event, chat, pane, item));
  function onContextMenu(event: MouseEvent) {
    // Links and selected text keep the menu of the browser.
    if (!(event.target as Element).closest("a") && getSelection()?.isCollapsed) openMenu(event);
  }
  const mentioned = item.mentionsMe && item.spans.some(isForMe);
  const flags = { mine: isMine, continues, target: isTarget, mentioned, answers: item.mentionsMe && !mentioned };
  const showAuthor = () => showProfile(author);
  return (
    <article
      class={["message", ...Object.entries(flags).flatMap(([name, isSet]) => (isSet ? name : []))].join(" ")}
      data-item={id}
      data-delivery={item.delivery}
      aria-labelledby={`${label}-author ${label}-files ${label}`}
      tabIndex={-1}
      onKeyDown={(event) => event.key === "Enter" && event.target === event.currentTarget && openMenu(event)}
    >
      {chat.isGroup && !isMine && (
        <div class="gutter" onClick={showsAuthor ? showAuthor : undefined}>
          {showsAuthor && <Avatar id={author} name={authorName} avatar={item.authorAvatar} />}
        </div>
      )}
      <div class="content">
        <div class="bubble" onContextMenu={onContextMenu}>
          {showsAuthor && authorName ? (
            <button id={`${label}-author`} class="author" data-hue={hueOf(author)} tabIndex={-1} onClick={showAuthor}>
              <bdi>{authorName}</bdi>
            </button>
          ) : (
            <bdi id={`${label}-author`} class="unseen">
              {isMine ? t("You") : authorName}
            </bdi>
          )}
          {item.isForwarded && (
            <small class="forwarded">
              <Icon name="forward" /> {t("Forwarded")}
            </small>
          )}
          {isText && !!item.replyTo && item.replyTo !== pane.root && <Quote position={item.replyTo} near={answered} />}
          {item.files.length > 0 && <Attachments item={item} pane={pane} />}
          <Body item={item} id={label} />
          {item.files.length > 0 && !item.text && (
            <span id={`${label}-files`} hidden>
              {summarize(item)}
            </span>
          )}
          {item.upload && <Upload item={item} />}
          {isText && <Tools item={item} pane={pane} openMenu={openMenu} />}
        </div>
        <Caution item={item} inEncrypted={chat.isEncrypted.value} />
        {item.historyNote && <Later show={({ HistoryMarks }) => <HistoryMarks note={item.historyNote!} />} />}
        {item.reactions.length > 0 && <Reactions item={item} />}
        {item.replies && !pane.root && <ThreadLink root={position!} replies={item.replies} />}
        {item.delivery === "refused" && <Later show={({ Refusal }) => <Refusal item={item} />} />}
      </div>
    </article>
  );
}

/** The text or the caption, the previews of its links, and the time. */
function Body({ item, id }: { item: TimelineItem; id: string }) {
  const links = item.files.filter(isLink);
  const text = (item.text || item.files.length === 0) && (
    <div class="text" dir="auto" data-emoji={ONLY_EMOJI.test(item.text)}>
      {item.kind === "message" && item.text ? <RichText spans={item.spans} /> : <i>{summarize(item)}</i>}
    </div>
  );
  return (
    <div id={id} class="body">
      {text}
      {links.map((file) => (
        <LinkCard key={file.id} file={file} />
      ))}
      <Facts item={item} key={item.position} />
    </div>
  );
}

/** Shortcuts for the pointer. The keyboard reaches the same actions with Enter on the message. */
function Tools({ item, pane, openMenu }: { item: TimelineItem; pane: Pane; openMenu(event: Event): void }) {
  const chat = useChat();
  const { position } = item;
  return (
    <div class="tools">
      {chat.canPost.value && !!position && (
        <>
          <IconButton
            icon="smile"
            label={t("React")}
            tabIndex={-1}
            onClick={(event) => pickReaction(event, chat, item)}
          />
          <IconButton
            icon="reply"
            label={t("Reply")}
            tabIndex={-1}
            onClick={() => editorOf(chat, pane).model.actions.reply(item)}
          />
          {!pane.root && (
            <IconButton
              icon="thread"
              label={t("Reply in thread")}
              tabIndex={-1}
              onClick={() => chat.go({ thread: position })}
            />
          )}
        </>
      )}
      <IconButton icon="more" label={t("Message options")} tabIndex={-1} onClick={openMenu} />
    </div>
  );
}

const RECEIPTS = {
  sending: { name: "clock", label: t("Sending") },
  stored: { name: "check", label: t("Sent") },
  delivered: { name: "checks", label: t("Delivered") },
  read: { name: "checks", label: t("receipt|Read") },
} as const;

/** The time and the small signs of a message. */
function Facts({ item }: { item: TimelineItem }) {
  const chat = useChat();
  const { position = 0, timeMs, expiresMs, upload } = item;
  const isPinned = useComputed(() => chat.summary.value.settings.pins.includes(position)).value;
  const tick = item.kind === "message" ? item.tick : undefined;
  return (
    <span class="facts" data-receipt={tick}>
      {isPinned && <Icon name="pin" label={t("Pinned")} />}
      {!!expiresMs && <Icon name="clock" label={t("Disappears {time}", { time: formatFull(expiresMs) })} />}
      {item.isAutomatic && <span>{t("automatic")}</span>}
      {item.isEdited && item.kind === "message" && <span>{t("edited")}</span>}
      {upload ? (
        <span>{t("{percent} sent", { percent: formatPercent(upload.sent / (upload.total || 1)) })}</span>
      ) : (
        <time title={formatFull(timeMs)}>{formatTime(timeMs)}</time>
      )}
      {tick && <Icon {...RECEIPTS[tick]} />}
    </span>
  );
}

function ThreadLink({ root, replies }: { root: number; replies: Replies }) {
  const chat = useChat();
  return (
    <button class="thread-link" onClick={() => chat.go({ thread: root })}>
      <Icon name="thread" />
      <b>{plural(replies.count, "{count} reply", "{count} replies")}</b>
      <small>{formatMoment(replies.lastMs)}</small>
      {replies.isUnread && <span class="badge">{t("new")}</span>}
    </button>
  );
}
