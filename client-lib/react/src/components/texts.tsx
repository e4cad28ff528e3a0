// Every text that the components show, and the way to replace them.

import { type ReactElement, type ReactNode, createContext, useContext, useMemo } from "react";
import type { ErrorCode, TimelineItem } from "rove-client";
import { hasKind } from "rove-client/models";

const BYTE_UNITS = ["byte", "kilobyte", "megabyte", "gigabyte"];

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function summarize({ kind, notice, summary, authorName, text, spans, files }: TimelineItem): string {
  if (notice) return notice.text;
  if (kind === "settingsChanged" && authorName) return `${authorName} ${text}`;
  // The client's summary has the marks of a formatted text.
  const isText = kind === "message" && files.length === 0 && spans.length > 0;
  return isText ? spans.map((span) => span.text).join("") : summary;
}

/** Dates and numbers follow the browser's locale. No server renders them. */
const ENGLISH = {
  // The session and the connection.
  loading: "Loading…",
  loggedOut: "You are logged out.",
  offline: "No connection. Your messages are sent when it is back.",
  tryAgain: "Try again",
  dismiss: "Dismiss",
  /** Gets a `RoveError` with a `kind` and a `code`, or the error of `fetchToken`. */
  error: (error: Error): string => (hasKind(error, "notFound") ? "This is not available." : sentence(error.message)),

  // The list.
  conversations: "Conversations",
  noConversations: "No conversations yet",
  chooseConversation: "Choose a conversation",
  untitled: "Conversation",
  moreConversations: "Show more",
  back: "Back to the conversations",
  unread: (count: number): string => (count > 0 ? `${count} unread` : "Unread"),
  draft: (text: string): string => `Draft: ${text}`,
  /** One line for an item: in the list, in a quote, and for an event such as a new title. */
  summary: summarize,

  // The timeline.
  messages: "Messages",
  noMessages: "No messages yet",
  newMessages: "New messages",
  showUnread: "Show unread messages",
  markRead: "Mark as read",
  showNewest: "Go to the newest message",
  unsentChanges: "Your changes are not sent yet.",
  you: "You",
  typing: (names: readonly string[]): string => {
    if (names.length > 2) return "Several people are typing…";
    return `${names.join(" and ")} ${names.length > 1 ? "are" : "is"} typing…`;
  },
  readBy: (names: readonly string[]): string => `Read by ${names.length > 3 ? names.length : names.join(", ")}`,
  time: (timeMs: number): string => new Date(timeMs).toLocaleTimeString([], { timeStyle: "short" }),
  day: (timeMs: number): string => new Date(timeMs).toLocaleDateString([], { dateStyle: "medium" }),

  // A message.
  edited: "edited",
  forwarded: "Forwarded",
  notAvailable: "This message is not available",
  notEncrypted: "Not encrypted",
  unverified: "Sent with keys that you have not verified",
  historyWarning: (item: TimelineItem): string => item.historyNote?.warning ?? "",
  sending: "Sending",
  stored: "Sent",
  delivered: "Delivered",
  read: "Read",
  uploading: "Uploading",
  /** `reason` comes from the moderation of your backend. */
  refused: (code: ErrorCode | undefined, reason: string | undefined): string => {
    if (reason) return `Not sent: ${reason}`;
    return code === "forbidden" ? "Not sent: you may not post this here." : "Not sent.";
  },
  retry: "Send again",
  discard: "Discard",
  reply: "Reply",
  react: "React",
  /** The reactions that the picker offers. */
  quickReactions: ["👍", "❤️", "😂", "😮", "😢", "🙏"] as readonly string[],
  edit: "Edit",
  remove: "Delete",
  confirmRemove: "Delete for everyone",
  cancel: "Cancel",
  download: (name: string): string => `Download ${name}`,
  unnamedFile: "File",
  size: (bytes: number): string => {
    const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), BYTE_UNITS.length - 1);
    const format = { style: "unit", unit: BYTE_UNITS[power], unitDisplay: power ? "short" : "long" } as const;
    return (bytes / 1000 ** power).toLocaleString([], { ...format, maximumFractionDigits: 1 });
  },
  writing: "Writing…",
  stop: "Stop",
  stopping: "Stopping…",

  // The composer.
  message: "Message",
  send: "Send",
  save: "Save",
  preparing: "Preparing to send. Keep this page open.",
  attach: "Attach files",
  detach: (name: string): string => `Remove ${name}`,
  keepsLocation: "May show where it was taken",
  newReaders: (names: readonly string[]): string =>
    `Your messages wait, because you have not verified these new readers: ${names.join(", ")}`,
  sendAnyway: "Send anyway",
  replyingTo: (name: string): string => (name ? `Reply to ${name}` : "Reply"),
  editing: "Edit the message",
  readOnly: "You cannot write in this conversation.",
  refusedEdit: (reason: string | undefined): string => `Your edit was not saved${reason ? `: ${reason}` : "."}`,
  recover: "Keep the text",
};

/** The texts of the components. A later version may add some. */
export type Texts = Readonly<typeof ENGLISH>;

const TextsContext = /* @__PURE__ */ createContext<Texts>(ENGLISH);

export interface RoveTextsProps {
  /** The texts to replace. Keep the object the same between renders, or all rows render again. */
  readonly texts: Partial<Texts>;
  readonly children?: ReactNode;
}

/** Replaces texts of the components below it, such as with a translation. */
export function RoveTexts({ texts, children }: RoveTextsProps): ReactElement {
  const outer = useTexts();
  const merged = useMemo(() => {
    const given = Object.entries(texts).filter(([, text]) => text !== undefined);
    return { ...outer, ...Object.fromEntries(given) };
  }, [outer, texts]);
  return <TextsContext.Provider value={merged}>{children}</TextsContext.Provider>;
}

export function useTexts(): Texts {
  return useContext(TextsContext);
}
