// Decides which messages notify. These are the server's rules for pushes, applied to the list.

import type { ConversationSummary, TimelineItem } from "rove-client";

/** With the default level, a larger group notifies only of mentions: `NOTIFY_ALL_MEMBERS`. */
export const NOTIFY_ALL_MEMBERS = 100;

/** 5 minutes: after a longer sleep or outage, a message is history and no longer news. */
export const FRESH_MS = 300_000;

export interface Candidate {
  position: number;
  /** If true, it notifies only in a conversation with at most `NOTIFY_ALL_MEMBERS`. */
  needsSmallGroup: boolean;
}

/** Returns the newest unread message of a conversation that its settings let through. */
export function candidateOf(summary: ConversationSummary, nowMs: number): Candidate | undefined {
  const { standing, last, unreadMentions, notifyUntilMs = Infinity } = summary;
  const level = notifyUntilMs > nowMs ? summary.notify : "default";
  if (level === "muted" || (standing !== "normal" && standing !== "request")) return undefined;

  // The mentions have one entry for each unread thread that the account follows.
  const isFollowed = !!last?.thread && unreadMentions.some(({ thread }) => thread === last.thread);
  const newest = last?.kind === "message" && !last.isMine ? (last.position ?? 0) : 0;
  const mention = Math.max(isFollowed ? newest : 0, ...unreadMentions.map(({ position }) => position));
  const isUnread = summary.unread > 0 && newest > summary.read && !last?.thread;
  if (isUnread && newest > mention && level !== "mentions") {
    const needsSmallGroup = level !== "all" && summary.kind !== "direct";
    const isLarge = needsSmallGroup && summary.memberCount > NOTIFY_ALL_MEMBERS;
    if (!isLarge) return { position: newest, needsSmallGroup };
  }
  return mention > 0 ? { position: mention, needsSmallGroup: false } : undefined;
}

/** Returns whether a notification must go. The server cuts its text at 200 characters. */
export function isOutdated(item: TimelineItem | undefined, shown?: string): boolean {
  if (item?.kind !== "message") return item?.notice?.kind !== "notOpened";
  const isCut = !!shown && shown.length >= 200 && item.summary.startsWith(shown);
  return item.isEdited && !!shown && shown !== item.summary && !isCut;
}

/** Returns whether the account has left, was removed, or has declined or blocked. */
export function hasEnded({ standing, role }: ConversationSummary): boolean {
  return standing === "normal" ? role === "none" : standing === "blocked" || standing === "declined";
}

/** Returns whether any device has read a message. */
export function isRead(summary: ConversationSummary, { position = 0, thread }: TimelineItem): boolean {
  if (!thread) return position <= summary.read;
  return !summary.unreadMentions.some((first) => first.thread === thread && first.position <= position);
}

/** Returns whether another account has written the item since `sinceMs`, and not long ago. */
export function isNews(item: TimelineItem, sinceMs: number, nowMs: number): boolean {
  return item.kind === "message" && !item.isMine && item.timeMs >= Math.max(sinceMs, nowMs - FRESH_MS);
}
