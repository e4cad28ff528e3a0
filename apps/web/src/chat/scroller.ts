/** 24 px: less than a line of text from the end counts as the end. */
const NEAR_END = 24;

/**
 * Keeps a timeline still while its content changes.
 *
 * At the end, it follows new messages. Elsewhere, the first visible row stays in its place. Safari
 * has no scroll anchoring, and the others have none at the top, where history is inserted.
 */
export class Scroller {
  isAtEnd = true;
  #anchor?: { row: HTMLElement; top: number };
  /** The last position that this class has set or seen. */
  #top = 0;
  #width = 0;

  constructor(readonly element: HTMLElement) {}

  /** Returns the rows that are on the screen, at least in part. */
  visibleRows(): HTMLElement[] {
    const { scrollTop, clientHeight } = this.element;
    const rows = this.element.firstElementChild!.children as HTMLCollectionOf<HTMLElement>;
    // A binary search, because this runs for each message and each step of scrolling.
    let at = 0;
    for (let end = rows.length; at < end;) {
      const middle = (at + end) >> 1;
      if (rows[middle]!.offsetTop + rows[middle]!.offsetHeight > scrollTop) end = middle;
      else at = middle + 1;
    }
    const visible = [];
    for (let row; (row = rows[at++]) && row.offsetTop < scrollTop + clientHeight;) {
      if (row.dataset.item) visible.push(row);
    }
    return visible;
  }

  /** Returns whether less than a screen is left in a direction. */
  isNear(edge: "older" | "newer"): boolean {
    return (edge === "older" ? this.element.scrollTop : this.#below()) < this.element.clientHeight;
  }

  onScroll(): void {
    // A new width can move the position too. `restore` then follows.
    if (this.element.scrollTop !== this.#top && this.element.clientWidth === this.#width) this.#settle();
  }

  /** Call it after each change of the content or of the size. */
  restore(followsEnd: boolean): void {
    const anchor = this.#anchor;
    if (this.isAtEnd && followsEnd) return this.showEnd();
    const shift = anchor?.row.isConnected ? anchor.row.offsetTop - anchor.top : 0;
    if (shift) this.element.scrollTop += shift;
    this.#settle();
  }

  showEnd(): void {
    this.element.scrollTop = this.element.scrollHeight;
    this.#settle();
  }

  /** Scrolls a row to `offset` pixels below the top, by default into the upper part of the screen. */
  show(row: HTMLElement, offset = this.element.clientHeight / 3): void {
    this.element.scrollTop = row.offsetTop - offset;
    this.#settle();
  }

  #below(): number {
    const { scrollHeight, scrollTop, clientHeight } = this.element;
    return scrollHeight - scrollTop - clientHeight;
  }

  #settle(): void {
    const [row] = this.visibleRows();
    this.#anchor = row && { row, top: row.offsetTop };
    this.#top = this.element.scrollTop;
    this.#width = this.element.clientWidth;
    this.isAtEnd = this.#below() < NEAR_END;
  }
}
