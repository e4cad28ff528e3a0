// Loads messages and jumps by the scroll position of a timeline, and notes what the user has seen.

import { computed, signal } from "@preact/signals";
import type { TimelineItem } from "rove-client";
import type { Sight, TimelineStart, TimelineState } from "rove-client/models";
import type { Chat, Pane } from "../content/model.ts";
import { isInFront } from "../state/attention.ts";
import { hasOverlay } from "../ui/dialog.tsx";
import { Scroller } from "./scroller.ts";

/** 2 s: for this long, newer messages do not push a message off the screen. */
const GLANCE_MS = 2_000;
/** 60 px: room for the line above the unread messages. */
const LINE_PX = 60;

/** The first visible message, and its distance from the top of the timeline in pixels. */
interface Bookmark {
  position: number;
  offset: number;
}

/**
 * Where a timeline scrolls next: a position, the first unread message, or the end. `skip` is the
 * end too, and counts like scrolling there.
 */
export type Target = number | "new" | "end" | "skip";

/** The places of the timelines that the user has left before their end, while the page is open. */
const bookmarks = new Map<string, Bookmark>();

/** Returns the first message of another account at or after a position. */
export function firstFrom(items: readonly TimelineItem[], least = Infinity): TimelineItem | undefined {
  return items.find(
    ({ position = 0, isMine, kind, notice }) =>
      position >= least && !isMine && (kind === "message" || notice?.kind === "notOpened"),
  );
}

export class Viewport {
  /** True while the newest message is not on the screen. */
  readonly isAway = signal(false);
  /** The time of the first visible message, while the line with its date is out of sight. */
  readonly dayMs = signal<number>();
  readonly isWatched = computed(() => isInFront(this.pane.root) && !hasOverlay());
  /** Absent while the user cannot see the timeline. */
  readonly sight = signal<Sight>();
  /** The position from which messages are unread, if any are. */
  readonly unread = computed(() => {
    const { unreadFrom, unreadMentions } = this.chat.summary.value;
    const { root } = this.pane;
    if (root) return unreadMentions.find(({ thread }) => thread === root)?.position;
    return unreadFrom;
  });
  /** The position of the line "New". It stays while the messages below it are read. */
  readonly line = signal<number>();
  /** True once the user has scrolled or jumped. */
  hasMoved = false;
  #target?: Target | Bookmark;
  /** Where the list was opened last. */
  #origin: Target;
  #scroller!: Scroller;
  /** The list that was drawn last. */
  #list: TimelineState;
  /** The `jumps` of the list that a jump replaces. */
  #stale: number;
  /** The position up to which newer messages may push others off the screen. */
  #passed = 0;
  /** The scroll position after the last change. Any other one comes from the user. */
  #top = 0;
  /** The highest position that the user has seen here. */
  #seen = 0;

  /** Begins at `at`, else where the user has left, else at the first unread message. */
  constructor(
    readonly chat: Chat,
    readonly pane: Pane,
    at?: number,
  ) {
    const unread = (this.line.value = this.unread.peek());
    let bookmark = bookmarks.get(this.#key);
    // The read position of a long thread moves only near its end.
    if (bookmark && unread && bookmark.position > unread && !pane.root) bookmark = undefined;
    this.#target = at ?? bookmark ?? (unread ? "new" : pane.root ? "end" : undefined);
    this.#origin = at ?? bookmark?.position ?? "new";
    this.#list = pane.timeline.store.get();
    this.#stale = this.#list.jumps;
    if (unread) this.#pass(unread - 1);
  }

  get #key(): string {
    return `${this.chat.conversation.id}/${this.pane.root}`;
  }

  get element(): HTMLElement {
    return this.#scroller.element;
  }

  /** Loads the list. Returns a function that stops. */
  start(): () => void {
    return this.pane.timeline.start(this.#startAt(this.#origin));
  }

  /** Loads the list again at another place, and does not scroll. */
  open(origin: Target): void {
    this.#origin = origin;
    this.pane.timeline.jump(this.#startAt(origin));
  }

  #startAt(origin: Target): TimelineStart {
    if (origin === "new" || origin === this.unread.peek()) return "unread";
    return typeof origin === "number" ? origin : "newest";
  }

  /** Starts to watch the scrolling element. Returns a function that stops. */
  attach(element: HTMLElement): () => void {
    this.#scroller = new Scroller(element);
    const update = () => this.update(this.#list);
    const observer = new ResizeObserver(update);
    observer.observe(element);
    observer.observe(element.firstElementChild!);
    element.onscroll = () => this.#onScroll();
    const stop = this.isWatched.subscribe(update);
    return () => (observer.disconnect(), stop());
  }

  jump(target: Target): void {
    const { isLoaded, hasNewer, jumps } = this.#list;
    this.#target = target;
    this.hasMoved = true;
    if (isLoaded && !(typeof target === "number" ? this.#covers(target) : target !== "new" && !hasNewer)) {
      this.#stale = jumps;
      this.open(target);
    }
    this.update(this.#list);
  }

  /** Shows the end, where the message that the user has sent will be. */
  showSent(): void {
    this.line.value = undefined;
    this.jump("end");
  }

  /** Call it after each drawing. */
  update(list: TimelineState): void {
    this.#list = list;
    if (!list.isLoaded) return;
    const target = this.#target;
    const follows = this.#scroller.isAtEnd;
    // A drawing can come between the scrolling and its event.
    const isScrolled = this.element.scrollTop > this.#top;
    this.#scroller.restore(!list.hasNewer);
    if (follows && !target) this.#holdUnseen();
    const isReached = !!target && list.jumps !== this.#stale && this.#reach(target);
    if (isReached) this.#target = undefined;
    this.#react(isReached ? target !== "new" : isScrolled, isReached ? target === "skip" : isScrolled);
  }

  #onScroll(): void {
    if (this.element.scrollTop === this.#top) return;
    this.#scroller.onScroll();
    if (this.#list.jumps !== this.#stale) this.#target = undefined;
    this.hasMoved = true;
    this.#react(true, true);
  }

  /** Stops following the end before a message that the user has not seen leaves the screen. */
  #holdUnseen(): void {
    const { read } = this.chat.summary.peek();
    // Another window or device has read this far.
    if (read > this.#seen && !this.pane.root) this.#pass(read);
    const position = firstFrom(this.#list.items, this.#passed + 1)?.position;
    const row = position && this.#rowAt(position);
    if (!row || row.offsetTop >= this.element.scrollTop) return;
    this.#scroller.show(row, LINE_PX);
    this.line.value = position;
  }

  #pass(position: number): void {
    this.#passed = Math.max(this.#passed, position);
  }

  /** Returns whether the list has the place of a position, even if no item is there. */
  #covers(position: number): boolean {
    const positions = this.#list.items.flatMap((item) => item.position ?? []);
    return positions[0]! <= position && position <= positions.at(-1)!;
  }

  #reach(target: Target | Bookmark): boolean {
    const { items, hasNewer } = this.#list;
    if (typeof target === "string") {
      const line = target === "new" && this.element.querySelector<HTMLElement>(".divider.new");
      if (line) this.#scroller.show(line);
      else this.#scroller.showEnd();
      // The key End gives the focus to the timeline until its last message is there.
      if (target === "skip" && !hasNewer && this.element === document.activeElement) {
        this.#scroller.visibleRows().at(-1)?.focus({ preventScroll: true });
      }
      return target === "new" && this.line.peek() ? !!line : !hasNewer;
    }
    const isBookmark = typeof target === "object";
    const position = isBookmark ? target.position : target;
    // A thread begins with its newest replies.
    if (this.pane.root && position < (items[0]?.position ?? 0)) return (this.pane.timeline.load("older", 500), false);
    const row = (isBookmark || this.#covers(position)) && this.#rowAt(position);
    if (row) this.#scroller.show(row, isBookmark ? target.offset : undefined);
    if (row && !isBookmark) row.focus({ preventScroll: true });
    // The message of a bookmark may have disappeared since.
    return isBookmark ? items.length > 0 : !!row;
  }

  /** Returns the first row at or after a position. */
  #rowAt(least: number): HTMLElement | null | undefined {
    const item = this.#list.items.find(({ position = 0 }) => position >= least);
    return item && this.element.querySelector<HTMLElement>(`[data-item="${CSS.escape(item.id)}"]`);
  }

  /** Notes the first visible message, for the floating date and for the user's return. */
  #notePlace(row?: HTMLElement): void {
    const item = row && this.#list.items.find(({ id }) => id === row.dataset.item);
    if (!item) return;
    const isAway = this.isAway.peek();
    const offset = row.offsetTop - this.element.scrollTop;
    const showsDate = offset > 0 && row.previousElementSibling?.className === "divider";
    this.dayMs.value = isAway && !showsDate && item.kind !== "missing" ? item.timeMs : undefined;
    if (isAway && item.position) bookmarks.set(this.#key, { position: item.position, offset });
    else bookmarks.delete(this.#key);
  }

  /** `isChosen` is true if the user has asked for this place. */
  #react(isChosen: boolean, isScrolled: boolean): void {
    const { items, isLoaded, hasNewer } = this.#list;
    if (!isLoaded) return;
    const { scrollTop, clientHeight } = this.element;
    const rows = this.#scroller.visibleRows();
    this.#top = scrollTop;
    this.isAway.value = !this.#scroller.isAtEnd || hasNewer;
    this.#notePlace(rows[0]);
    for (const end of ["older", "newer"] as const) if (this.#scroller.isNear(end)) this.pane.timeline.load(end);

    // The mere top of a row shows no text.
    const ids = rows.map(
      (row) =>
        row.offsetTop + Math.min(row.offsetHeight, clientHeight / 2) <= scrollTop + clientHeight && row.dataset.item,
    );
    const shown = items.filter(({ id, position }) => position && ids.includes(id));
    const last = shown.at(-1)?.position;
    if (last && isChosen) this.#pass(last);
    if (!last || !this.isWatched.peek()) return void (this.sight.value = undefined);
    if (last > this.#seen) {
      this.#seen = last;
      setTimeout(() => this.#pass(last), GLANCE_MS);
    }
    this.sight.value = { first: shown[0]!.position!, last, isScrolled };
  }
}
