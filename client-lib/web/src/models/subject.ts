// The message that a composer answers or edits.

import type { DraftSubject, TimelineItem } from "../types.ts";
import { Scope } from "./scope.ts";
import { NONE } from "./store.ts";
import type { Target } from "./target.ts";

export class Subject {
  /** The last known version, if the message is loaded. */
  item: TimelineItem | undefined;
  /** The items of the timeline beside the composer. */
  timeline: readonly TimelineItem[] = NONE;
  readonly #onLoad: (hasExpired: boolean) => void;
  /** True if `item` is the user's choice, which has not changed since. */
  #isChosen = false;
  #watch: (DraftSubject & { readonly scope: Scope }) | undefined;

  /** `onLoad` is called for each new version, and when the message is gone. */
  constructor(onLoad: (hasExpired: boolean) => void) {
    this.#onLoad = onLoad;
  }

  choose(item: TimelineItem): void {
    this.item = item;
    this.#isChosen = true;
  }

  /** Follows `wanted` in the timeline, or else with a feed. Without a target, it follows nothing. */
  follow(wanted: DraftSubject | undefined, target: Target | undefined): void {
    if (this.item?.id !== wanted?.id) this.item = undefined;
    if (!wanted || !target) return this.#stopWatching();
    const shown = this.timeline.find(({ id }) => id === wanted.id);
    if (!shown) return this.#watchMessage(wanted, target);
    this.#stopWatching();
    this.#isChosen = false;
    if (shown !== this.item) this.#load(shown);
  }

  #load(newest: TimelineItem | undefined): void {
    const hasExpired = !newest && this.item?.expiresMs !== undefined;
    this.item = newest;
    this.#isChosen = false;
    this.#onLoad(hasExpired);
  }

  #watchMessage({ id, position }: DraftSubject, { client, conversation }: Target): void {
    if (id === this.#watch?.id && position === this.#watch.position) return;
    this.#stopWatching();
    const scope = new Scope();
    this.#watch = { id, position, scope };
    // The item of a timeline shows an unsent edit, which a loaded message lacks.
    const hasCopy = this.#isChosen && !!this.item;
    const watch = { conversation, id, position, hasCopy, expiresMs: this.item?.expiresMs };
    scope.follow(() =>
      scope.read(client.watchMessages([watch]), ([watched]) => {
        if (watched) this.#load(watched.item && { ...watched.item, id });
      }),
    );
  }

  #stopWatching(): void {
    this.#watch?.scope.close();
    this.#watch = undefined;
  }
}
