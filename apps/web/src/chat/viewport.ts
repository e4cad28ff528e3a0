// Loads messages, marks them as read and jumps, by the scroll position of a timeline.

import { signal } from "@preact/signals";
import type { Feed, TimelineItem } from "rove-client";
import { clearNotifications } from "../platform/push.ts";
import { ignore } from "../state/errors.ts";
import { isVisible } from "../state/session.ts";
import type { Chat, Pane } from "./model.ts";
import { Scroller } from "./scroller.ts";

/** The first visible message, and its distance from the top of the timeline in pixels. */
interface Bookmark {
  position: number;
  offset: number;
}

/** Where a timeline scrolls next: a position, a bookmark, the first unread message, or the end. */
export type Target = number | Bookmark | "new" | "end";

/** The places of the timelines that the user has left before their end, while the page is open. */
const bookmarks = new Map<string, Bookmark>();

export class Viewport {
  /** True while the newest message is not on the screen. */
  readonly isAway = signal(false);
  /** The time of the first visible message, while the line with its date is out of sight. */
  readonly dayMs = signal<number>();
  target?: Target;
  #scroller!: Scroller;
  #feed?: Feed<TimelineItem>;
  /** The edge of the feed at the last request for more. An edge is requested once. */
  #requested: { older?: string; newer?: string } = {};
  #marked = 0;

  constructor(
    readonly chat: Chat,
    readonly pane: Pane,
  ) {}

  get #key(): string {
    return `${this.chat.conversation.id}/${this.pane.root}`;
  }

  /** Makes the place where the user has left this timeline the target, and returns its position. */
  resume(): number | undefined {
    const bookmark = bookmarks.get(this.#key);
    this.target = bookmark;
    return bookmark?.position;
  }

  /** Starts to watch the scrolling element. Returns a function that stops. */
  attach(element: HTMLElement): () => void {
    this.#scroller = new Scroller(element);
    const observer = new ResizeObserver(() => this.update(this.#feed));
    observer.observe(element);
    observer.observe(element.firstElementChild!);
    element.onscroll = () => (this.#scroller.onScroll(), this.#react());
    return () => observer.disconnect();
  }

  /** Call it after each drawing. */
  update(feed?: Feed<TimelineItem>): void {
    if (feed !== this.#feed) this.#requested = {};
    this.#feed = feed;
    if (!feed) return;
    this.#scroller.restore(feed.isNewest);
    if (this.target && this.#reach(this.target, feed)) this.target = undefined;
    this.#react();
  }

  /** Returns whether the feed has the place of a position, even if no item is there. */
  covers(position: number): boolean {
    const positions = this.pane.items.peek().flatMap((item) => item.position ?? []);
    return positions[0]! <= position && position <= positions.at(-1)!;
  }

  #reach(target: Target, feed: Feed<TimelineItem>): boolean {
    const { element } = this.#scroller;
    if (target === "end") {
      if (feed.isNewest) this.#scroller.showEnd();
      return feed.isNewest;
    }
    if (target === "new") {
      const line = element.querySelector<HTMLElement>(".divider.new");
      if (line) this.#scroller.show(line);
      return !!line;
    }
    if (typeof target === "object") {
      const row = this.#rowAt(target.position);
      if (row) this.#scroller.show(row, target.offset);
      // The message may have disappeared since.
      return feed.items.length > 0;
    }
    const row = this.covers(target) && this.#rowAt(target);
    if (!row) return false;
    this.#scroller.show(row);
    row.focus({ preventScroll: true });
    return true;
  }

  /** Returns the first row at or after a position. */
  #rowAt(least: number): HTMLElement | null | undefined {
    const item = this.pane.items.peek().find(({ position = 0 }) => position >= least);
    return item && this.#scroller.element.querySelector<HTMLElement>(`[data-item="${CSS.escape(item.id)}"]`);
  }

  /** Notes the first visible message, for the floating date and for the user's return. */
  #notePlace(): void {
    const [row] = this.#scroller.visibleRows();
    const item = row && this.pane.items.peek().find(({ id }) => id === row.dataset.item);
    if (!item) return;
    const isAway = this.isAway.peek();
    const offset = row.offsetTop - this.#scroller.element.scrollTop;
    const showsDate = offset > 0 && row.previousElementSibling?.className === "divider";
    this.dayMs.value = isAway && !showsDate && item.kind !== "missing" ? item.timeMs : undefined;
    if (isAway && item.position) bookmarks.set(this.#key, { position: item.position, offset });
    else bookmarks.delete(this.#key);
  }

  #react(): void {
    const feed = this.#feed;
    if (!feed) return;
    this.isAway.value = !this.#scroller.isAtEnd || !feed.isNewest;
    this.#notePlace();
    if (this.#scroller.isNear("older") && !this.pane.root) this.#load(feed, "older", feed.items[0]);
    if (this.#scroller.isNear("newer") && !feed.isNewest) this.#load(feed, "newer", feed.items.at(-1));
    // On a phone, a side panel hides the timeline.
    if (isVisible.peek() && getComputedStyle(this.#scroller.element).visibility === "visible") this.#markRead();
  }

  #load(feed: Feed<TimelineItem>, edge: "older" | "newer", item?: TimelineItem): void {
    if (!item || item.kind === "created" || this.#requested[edge] === item.id) return;
    this.#requested[edge] = item.id;
    // Without a connection it fails, and the next scrolling tries again.
    feed[edge]().catch(() => (this.#requested[edge] = undefined));
  }

  #markRead(): void {
    const visible = new Set(this.#scroller.visibleRows().map((row) => row.dataset.item));
    const item = this.pane.items.peek().findLast(({ id, position }) => position && visible.has(id));
    if (!item || item.position! <= this.#marked) return;
    this.#marked = item.position!;
    const { conversation } = this.chat;
    const { root } = this.pane;
    const marking = root ? conversation.markThreadRead(root, this.#marked) : conversation.markRead(item.id);
    marking.then(() => clearNotifications(conversation.id)).catch(ignore);
  }
}
