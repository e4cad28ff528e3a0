// The scroll position of a timeline. It stays at the end or at the row that the user reads, loads
// more near both ends, and reports the rows on the screen.

import type { TimelineItem } from "rove-client";
import type { TimelineResult } from "../hooks/index.ts";

/** Within 24 px of the end, about one line, the list follows new messages. */
const END_PX = 24;

/** The unread line opens 48 px below the top, so that the message before it gives context. */
const CONTEXT_PX = 48;

/** The browser reports the part of the list that is on the screen in steps of 5 %. */
const THRESHOLDS = Array.from({ length: 21 }, (_, step) => step / 20);

/** No event tells that a style has made the list visible, so it looks twice a second meanwhile. */
const LOOK_AGAIN_MS = 500;

export class Viewport {
  readonly #scroller: HTMLElement;
  /** Its children are the rows of `items`, and then those of `streamed`. */
  readonly #list: HTMLElement;
  readonly #onEndChange: (isAtEnd: boolean) => void;
  readonly #resizes: ResizeObserver = new ResizeObserver(() => this.#restore());
  readonly #intersections: IntersectionObserver = new IntersectionObserver((entries) => this.#clip(entries.at(-1)!), {
    threshold: THRESHOLDS,
  });
  /** The pixels at the top and at the bottom that the page cuts off. Absent if it shows none. */
  #clipped: { readonly top: number; readonly bottom: number } | undefined;
  #nextLook: ReturnType<typeof setTimeout> | undefined;
  readonly #listeners = new AbortController();
  #timeline: TimelineResult | undefined;
  #isAtEnd = true;
  #scrollTop = 0;
  /** The first row on the screen, and its place in the list at the last measurement. */
  #anchor: { readonly row: HTMLElement; readonly top: number } | undefined;

  constructor(scroller: HTMLElement, list: HTMLElement, onEndChange: (isAtEnd: boolean) => void) {
    this.#scroller = scroller;
    this.#list = list;
    this.#onEndChange = onEndChange;
    const options = { signal: this.#listeners.signal, passive: true };
    const restore = (): void => this.#restore();
    scroller.addEventListener("scroll", restore, options);
    for (const type of ["focus", "blur"]) window.addEventListener(type, restore, options);
    document.addEventListener("visibilitychange", restore, options);
    this.#resizes.observe(scroller);
    this.#resizes.observe(list);
    this.#intersections.observe(scroller);
  }

  close(): void {
    this.#listeners.abort();
    this.#resizes.disconnect();
    this.#intersections.disconnect();
    clearTimeout(this.#nextLook);
    this.#timeline?.setVisible([], false);
  }

  /** Takes the timeline whose rows have just been rendered. */
  show(timeline: TimelineResult): void {
    const before = this.#timeline;
    const last = timeline.items.at(-1);
    this.#timeline = timeline;
    if (timeline.jumps !== before?.jumps) return this.#open(timeline);
    // A backend can also post in the user's name.
    const isOwn = last?.isMine && last.kind === "message" && !last.isAutomatic;
    const isOwnNews = isOwn && !before.items.some(({ id }) => id === last.id);
    if (isOwnNews && !before.hasNewer) this.scrollToEnd();
    else this.#restore();
  }

  scrollToEnd(): void {
    this.#scroller.scrollTop = this.#scroller.scrollHeight;
    this.#measure();
  }

  rows(): HTMLElement[] {
    return Array.from(this.#list.children) as HTMLElement[];
  }

  /** Returns the lowest row on the screen, at which the arrow keys begin. */
  lastVisibleRow(): HTMLElement | undefined {
    return this.rows().findLast((row) => this.#isVisible(row));
  }

  #clip({ intersectionRect: shown, boundingClientRect: whole }: IntersectionObserverEntry): void {
    const isShown = shown.width * 2 > whole.width && shown.height > 0;
    this.#clipped = isShown ? { top: shown.top - whole.top, bottom: whole.bottom - shown.bottom } : undefined;
    this.#restore();
  }

  /** Returns the pixels that the page cuts off, or nothing if the user cannot be reading. */
  #readablePart(): { readonly top: number; readonly bottom: number } | undefined {
    clearTimeout(this.#nextLook);
    if (!this.#clipped || !document.hasFocus() || document.visibilityState !== "visible") return undefined;
    // Safari has this function since version 17.4.
    if (this.#scroller.checkVisibility?.({ visibilityProperty: true, opacityProperty: true }) ?? true)
      return this.#clipped;
    this.#nextLook = setTimeout(() => this.#restore(), LOOK_AGAIN_MS);
    return undefined;
  }

  #open({ items, firstUnread }: TimelineResult): void {
    const unread = this.rows()[items.findIndex(({ id }) => id === firstUnread)];
    if (!unread) return this.scrollToEnd();
    this.#scroller.scrollTop = unread.offsetTop - CONTEXT_PX;
    this.#measure();
  }

  /** Undoes the effect of changed rows or sizes on what the user sees. */
  #restore(): void {
    const scroller = this.#scroller;
    // A hidden element has no positions. It keeps its state until it is shown again.
    if (scroller.clientHeight === 0) return this.#timeline?.setVisible([], false);
    // A list that shrinks also lowers `scrollTop`, but then the end is still on the screen.
    const hasScrolledUp = scroller.scrollTop < this.#scrollTop;
    if (this.#isAtEnd && !hasScrolledUp) return this.scrollToEnd();
    const anchor = this.#anchor;
    const shift = anchor?.row.isConnected ? anchor.row.offsetTop - anchor.top : 0;
    // An assignment would end the momentum of a touch.
    if (shift !== 0 && !(hasScrolledUp && this.#distanceToEnd() < 1)) scroller.scrollTop += shift;
    this.#measure();
  }

  #measure(): void {
    const timeline = this.#timeline;
    const { scrollTop, clientHeight } = this.#scroller;
    if (!timeline || clientHeight === 0) return;
    const readable = this.#readablePart();
    const visible: TimelineItem[] = [];
    const rows = this.rows();
    this.#anchor = undefined;
    for (const [index, row] of rows.entries()) {
      if (!this.#isVisible(row)) continue;
      const item = timeline.items[index];
      if (item && readable && this.#isVisible(row, readable)) visible.push(item);
      // A streamed row gives way to its item, so the last item stands in for it.
      const lasting = item ? row : rows[timeline.items.length - 1];
      // The first row loses its date and its author when older ones arrive, so it is a poor anchor.
      if (index > 0 && lasting) this.#anchor ??= { row: lasting, top: lasting.offsetTop };
    }
    // A small step upwards must leave the end, or a growing answer would pull the user back.
    const tolerance = scrollTop < this.#scrollTop ? 1 : END_PX;
    const staysAway = !this.#isAtEnd && scrollTop === this.#scrollTop && this.#distanceToEnd() > 1;
    this.#isAtEnd = !timeline.hasNewer && !staysAway && this.#distanceToEnd() <= tolerance;
    this.#scrollTop = scrollTop;
    this.#onEndChange(this.#isAtEnd);
    timeline.setVisible(visible, readable !== undefined);
    // After a failure, the user dismisses the error first. Otherwise the load would fail in a loop.
    if (timeline.error) return;
    if (scrollTop < clientHeight) timeline.loadOlder();
    if (this.#distanceToEnd() < clientHeight) timeline.loadNewer();
  }

  #distanceToEnd(): number {
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    return scrollHeight - scrollTop - clientHeight;
  }

  #isVisible(row: HTMLElement, { top, bottom } = { top: 0, bottom: 0 }): boolean {
    const { scrollTop, clientHeight } = this.#scroller;
    return row.offsetTop + row.offsetHeight > scrollTop + top && row.offsetTop < scrollTop + clientHeight - bottom;
  }
}
