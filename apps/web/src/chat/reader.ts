// Reports what the user sees of a timeline. The client decides how far that is read.

import { computed, effect, signal, untracked } from "@preact/signals";
import { announceReading } from "../background/alerts.ts";
import { ignore } from "../state/errors.ts";
import { connection } from "../state/session.ts";
import type { Sight, Viewport } from "./viewport.ts";

/** 2 s: the pause before a report is repeated. Missing messages or keys may have arrived by then. */
const RETRY_MS = 2_000;

export class Reader {
  /** True if a message above the end of the screen stays unread. */
  readonly hasSkipped = signal(false);
  /** The unread mentions that have not been on the screen, and the unread threads. */
  readonly mentions = computed(() =>
    this.viewport.chat.summary.value.unreadMentions.filter(({ position }) => !this.#met.value.includes(position)),
  );
  /** The positions of the unread mentions that have been on the screen. */
  readonly #met = signal<number[]>([]);
  /** The positions that the user has passed without a jump, and without looking away. */
  #span?: Sight;
  #report?: { first: number; last: number; isRead?: boolean };
  #retry?: ReturnType<typeof setTimeout>;

  constructor(readonly viewport: Viewport) {}

  /** Returns a function that stops. */
  start(): () => void {
    const { viewport } = this;
    const { chat, pane, isWatched, unread, line } = viewport;
    const stops = [
      viewport.sight.subscribe((sight) => this.#see(sight)),
      effect(() => (isWatched.value ? announceReading(chat.conversation.id, pane.root) : undefined)),
      // The line moves to the first message that arrives while the user looks away.
      computed(() => !!unread.value).subscribe((has) => has && !isWatched.peek() && (line.value = unread.peek())),
      // The timeline has opened without a connection, which it needs for the first unread message.
      effect(() => {
        const isDue = this.hasSkipped.value && connection.value.status === "connected";
        if (isDue && !viewport.hasMoved && !pane.root) untracked(() => this.showUnread());
      }),
    ];
    return () => (stops.forEach((stop) => stop()), this.#see(undefined));
  }

  showUnread(): void {
    this.viewport.line.value = this.viewport.unread.peek();
    this.viewport.jump("new");
  }

  /** Marks everything up to the end of the list as read, seen or not. */
  async markAll(): Promise<void> {
    const { chat, pane } = this.viewport;
    const item = pane.items.peek().findLast(({ position }) => position);
    if (!item) return;
    await (pane.root
      ? chat.conversation.markThreadRead(pane.root, item.position!)
      : chat.conversation.markRead(item.id));
    this.hasSkipped.value = false;
  }

  #see(sight?: Sight): void {
    const { chat, pane } = this.viewport;
    const span = this.#span;
    this.#span = sight;
    if (!sight) return (clearTimeout(this.#retry), (this.#report = undefined));
    const { first, last, isScrolled } = sight;
    if (span && (isScrolled || (first <= span.last && last >= span.first))) {
      this.#span = { first: Math.min(first, span.first), last: Math.max(last, span.last) };
    }
    const met = this.#met.peek();
    const now = chat.summary
      .peek()
      .unreadMentions.flatMap(({ position, thread }) =>
        !thread && !pane.root && (met.includes(position) || (first <= position && position <= last)) ? position : [],
      );
    if (now.join() !== met.join()) this.#met.value = now;
    void this.#send();
  }

  async #send(): Promise<void> {
    const { chat, pane } = this.viewport;
    const span = this.#span!;
    // Fast scrolling passes messages, but never a mention.
    const mention = pane.root ? undefined : this.mentions.peek().find(({ thread }) => !thread);
    const [first, last] = [span.first, Math.min(span.last, (mention?.position ?? Infinity) - 1)];
    if (last < span.last) this.hasSkipped.value = true;
    const before = this.#report;
    if (before?.last === last && (before.isRead || before.first === first)) return;

    clearTimeout(this.#retry);
    const report = { first, last, isRead: false };
    this.#report = report;
    // In a thread, it fails without a connection.
    const isRead = first <= last && (await chat.conversation.markSeen(first, last, pane.root).catch(ignore));
    if (report !== this.#report) return;
    this.hasSkipped.value = isRead === false || last < this.#span!.last;
    report.isRead = !!isRead;
    if (!isRead)
      this.#retry = setTimeout(() => ((this.#report = undefined), this.#see(this.viewport.sight.peek())), RETRY_MS);
  }
}
