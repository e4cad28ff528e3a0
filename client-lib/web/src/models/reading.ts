// Reports what the user sees of a timeline. The client decides how far that is read.

/** 2 s: the pause before a report is repeated. Missing messages or keys may have arrived by then. */
const RETRY_MS = 2_000;

/** The first and the last position on the screen. */
export interface Sight {
  readonly first: number;
  readonly last: number;
  /** True if the user has scrolled here from the last sight. The messages between count as seen. */
  readonly isScrolled?: boolean;
  /** The position of a message that must stay unread, such as a mention that scrolling has passed. */
  readonly stopsAt?: number;
}

export class Reading {
  readonly #markSeen: (first: number, last: number) => Promise<boolean>;
  readonly #show: (hasUnseen: boolean) => void;
  /** The positions that the user has passed without a jump, and without looking away. */
  #span: Sight | undefined;
  #report: { readonly first: number; readonly last: number; isRead: boolean } | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(markSeen: (first: number, last: number) => Promise<boolean>, show: (hasUnseen: boolean) => void) {
    this.#markSeen = markSeen;
    this.#show = show;
  }

  /** Without a sight, the user cannot see the timeline. */
  see(sight: Sight | undefined): void {
    const span = this.#span;
    this.#span = sight;
    if (!sight) return this.#forgetReport();
    const { first, last, isScrolled, stopsAt } = sight;
    if (span && (isScrolled || (first <= span.last + 1 && last >= span.first))) {
      this.#span = { first: Math.min(first, span.first), last: Math.max(last, span.last), stopsAt };
    }
    void this.#send();
  }

  /** Repeats the last report, unless it has made its messages read. */
  readonly repeat = (): void => {
    if (this.#report?.isRead !== false) return;
    this.#forgetReport();
    void this.#send();
  };

  #forgetReport(): void {
    clearTimeout(this.#retry);
    this.#report = undefined;
  }

  async #send(): Promise<void> {
    const { first, last: seen, stopsAt = Infinity } = this.#span!;
    const last = Math.min(seen, stopsAt - 1);
    if (last < seen) this.#show(true);
    const before = this.#report;
    if (before?.last === last && (before.isRead || before.first === first)) return;

    this.#forgetReport();
    const report = { first, last, isRead: false };
    this.#report = report;
    // In a thread, it fails without a connection. The user has not asked for it, and sees no error.
    const isRead = first <= last && (await this.#markSeen(first, last).catch(() => undefined));
    if (report !== this.#report) return;
    report.isRead = isRead === true;
    if (!isRead) this.#retry = setTimeout(this.repeat, RETRY_MS);
    this.#show(isRead === false || last < this.#span!.last);
  }
}
