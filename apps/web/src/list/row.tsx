import type { ConversationSummary } from "rove-client";
import { formatMoment } from "../base/format.ts";
import { formatNumber, t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { summarize } from "../content/text.tsx";
import { withMenu } from "../later.tsx";
import { goesByName, usernameOf } from "../state/accounts.ts";
import { isMuted, titleOf } from "../state/conversations.ts";
import { addressOf, route } from "../state/route.ts";
import { ConversationAvatar, IconButton } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";

interface RowProps {
  summary: ConversationSummary;
  isOnline?: boolean;
  /** If true, the row leads to the first unread mention. */
  opensMention?: boolean;
}

/** One conversation in a list. */
export function Row({ summary, isOnline, opensMention }: RowProps) {
  const { id, last, unread, isMarkedUnread, unreadMentions } = summary;
  const mention = unreadMentions[0];
  const isOpen = route.value.conversation === id;
  const showsDraft = !!summary.draft && !isOpen;
  const title = titleOf(summary);
  const openMenu = (event: Event) => withMenu(event, (it) => it.showRowMenu(event, summary));
  return (
    <li class="row" data-unread={unread > 0 || isMarkedUnread} onContextMenu={openMenu}>
      <a
        href={addressOf(id, opensMention ? { at: mention?.position, thread: mention?.thread } : {})}
        aria-current={isOpen ? "page" : undefined}
      >
        <ConversationAvatar summary={summary} isOnline={isOnline} />
        <span class="grow">
          <span class="row-line">
            <bdi class="row-title">{title}</bdi>
            {summary.isEncrypted && <Icon name="lock" label={t("End-to-end encrypted")} />}
            {summary.isFavourite && <Icon name="star" label={t("Favourite")} />}
            {isMuted(summary) && <Icon name="muted" label={t("Muted")} />}
            {last && <time>{formatMoment(last.timeMs)}</time>}
          </span>
          <span class="row-line">
            {!showsDraft && <Caution item={last} inEncrypted={summary.isEncrypted} />}
            <span class="grow last-message" data-warning={!showsDraft && last?.notice?.isWarning}>
              {showsDraft ? (
                <>
                  <em>{t("Draft:")}</em> <bdi>{summary.draft}</bdi>
                </>
              ) : (
                <bdi>{lastMessage(summary)}</bdi>
              )}
            </span>
            {summary.queued > 0 && <Icon name="clock" label={t("Not sent yet")} />}
            {summary.refused && <Icon name="alert" label={t("Messages were not sent")} />}
            {mention && (
              <span class="badge">
                <Icon name="at" label={t("Mentions or replies for you")} />
              </span>
            )}
            {(unread > 0 || isMarkedUnread) && (
              <span class="badge unread" data-quiet={isMuted(summary)}>
                {unread > 99 ? t("{count}+", { count: 99 }) : unread > 0 && formatNumber(unread)}
                <span class="unseen"> {t("unread")}</span>
              </span>
            )}
          </span>
        </span>
      </a>
      <IconButton icon="more" label={t("Options for {title}", { title })} onClick={openMenu} />
    </li>
  );
}

function lastMessage({ standing, kind, askedBy, last, isNotes }: ConversationSummary): string {
  if (standing === "asked") return t("Waiting for approval");
  if (askedBy && kind !== "direct") {
    const { name } = askedBy;
    const username = usernameOf(askedBy);
    return goesByName(askedBy)
      ? t("Invitation from {name} (@{username})", { name, username })
      : t("Invitation from @{username}", { username });
  }
  if (!last) return "";
  const isMessage = last.kind === "message" || last.notice?.kind === "notOpened";
  const hasAuthor = isMessage && !isNotes && (last.isMine || (kind !== "direct" && last.authorName));
  const text = summarize(last);
  return hasAuthor ? t("{author}: {text}", { author: last.isMine ? t("You") : last.authorName, text }) : text;
}
