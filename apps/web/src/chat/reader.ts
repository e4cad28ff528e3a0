// Tells the timeline's model what the user sees, and keeps mentions unread until they are on the screen.

import { computed, effect, signal, untracked } from "@preact/signals";
import type { Sight } from "rove-client/models";
import { announceReading } from "../background/alerts.ts";
import { connection } from "../state/session.ts";
import type { Viewport } from "./viewport.ts";

export class Reader {
  /** The unread mentions that have not been on the screen, and the unread threads. */
  readonly mentions = computed(() =>
    this.viewport.chat.summary.value.unreadMentions.filter(({ position }) => !this.#met.value.includes(position)),
  );
  /** The positions of the unread mentions that have been on the screen. */
  readonly #met = signal<number[]>([]);

  constructor(readonly viewport: Viewport) {}

  /** Returns a function that stops. */
  start(): () => void {
    const { viewport } = this;
    const { chat, pane, isWatched, unread, line } = viewport;
    const stops = [
      viewport.sight.subscribe((sight) => this.#see(sight)),
      // The mention that has stopped the reading may be read elsewhere, or deleted.
      computed(() => this.mentions.value.length).subscribe(
        () => pane.hasUnseen.peek() && this.#see(viewport.sight.peek()),
      ),
      effect(() => (isWatched.value ? announceReading(chat.conversation.id, pane.root) : undefined)),
      // The line moves to the first message that arrives while the user looks away.
      computed(() => !!unread.value).subscribe((has) => has && !isWatched.peek() && (line.value = unread.peek())),
      // The timeline has opened without a connection, which it needs for the first unread message.
      effect(() => {
        const isDue = pane.hasUnseen.value && connection.value.status === "connected";
        if (isDue && !viewport.hasMoved && !pane.root) untracked(() => this.showUnread());
      }),
    ];
    return () => (stops.forEach((stop) => stop()), this.#see(undefined));
  }

  showUnread(): void {
    this.viewport.line.value = this.viewport.unread.peek();
    this.viewport.jump("new");
  }

  #see(sight?: Sight): void {
    const { chat, pane } = this.viewport;
    if (!sight || pane.root) return pane.timeline.see(sight);
    const met = this.#met.peek();
    const now = chat.summary
      .peek()
      .unreadMentions.flatMap(({ position, thread }) =>
        !thread && (met.includes(position) || (sight.first <= position && position <= sight.last)) ? position : [],
      );
    if (now.join() !== met.join()) this.#met.value = now;
    // Fast scrolling passes messages, but never a mention.
    pane.timeline.see({ ...sight, stopsAt: this.mentions.peek().find(({ thread }) => !thread)?.position });
  }
}
