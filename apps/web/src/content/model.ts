// The state of the open conversation, for all its components.

import { type ReadonlySignal, type Signal, computed, signal } from "@preact/signals";
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Conversation, ConversationSummary, Member, Person } from "rove-client";
import { TimelineModel, type TimelineState } from "rove-client/models";
import { hasKeys } from "../state/encryption.ts";
import { ignore } from "../state/errors.ts";
import { follow } from "../state/hooks.ts";
import { bind } from "../state/models.ts";
import { type Focus, addressOf, go } from "../state/route.ts";
import { client, connection } from "../state/session.ts";

/** Messages read the computed signals, so that a saved draft or a key of a member draws none. */
export class Chat {
  readonly summary: Signal<ConversationSummary>;
  readonly people = signal<readonly Person[]>([]);
  /** The pages of members that are loaded. */
  readonly members = signal<readonly Member[]>([]);
  readonly memberCount = signal(0);
  /** True while the first page of members is on its way. */
  readonly awaitsMembers = signal(false);
  readonly isGroup: boolean;

  readonly isEncrypted = computed(() => this.summary.value.isEncrypted);
  readonly canPost = computed(() => {
    const { can, standing, peer, isEncrypted } = this.summary.value;
    if (isEncrypted && !hasKeys.value) return false;
    return can.post && !peer?.isDeleted && (standing === "normal" || (standing === "request" && !this.isGroup));
  });
  readonly isAdmin = computed(() => this.isGroup && ["admin", "owner"].includes(this.summary.value.role));

  readonly #stop: () => void;

  constructor(
    readonly conversation: Conversation,
    summary: ConversationSummary,
  ) {
    this.summary = signal(summary);
    this.isGroup = summary.kind !== "direct";
    this.memberCount.value = summary.memberCount;
    follow(conversation.summaries(), (value) => (this.summary.value = value));
    follow(conversation.people(), (value) => (this.people.value = value));

    const version = computed(
      () => `${connection.value.status} ${this.summary.value.standing} ${this.summary.value.role}`,
    );
    this.#stop = version.subscribe(() => this.reloadMembers());
  }

  reloadMembers(): void {
    if (!this.isGroup || connection.peek().status !== "connected") return;
    this.awaitsMembers.value = true;
    void this.loadMembers([])
      .catch(ignore)
      .then(() => (this.awaitsMembers.value = false));
  }

  /** Loads the page of members that follows `known`. */
  async loadMembers(known: readonly Member[]): Promise<void> {
    const { count, members } = await this.conversation.members(known.at(-1)?.account);
    this.members.value = [...known, ...members];
    this.memberCount.value = count;
  }

  go(focus: Focus): void {
    go(addressOf(this.conversation.id, focus));
  }

  close(): void {
    this.#stop();
    this.conversation.close();
  }
}

/** What a timeline and its composer share. A conversation has one pane, and each thread another. */
export class Pane {
  readonly timeline: TimelineModel;
  readonly #state: ReadonlySignal<TimelineState>;
  // Each part has its own signal, so that a piece of a streamed message draws no item.
  readonly items = computed(() => this.#state.value.items);
  readonly streamed = computed(() => this.#state.value.streamed);
  readonly hasUnseen = computed(() => this.#state.value.hasUnseen);

  /** `root` is the position of the thread's first message. */
  constructor(
    { conversation }: Chat,
    readonly root?: number,
  ) {
    this.timeline = new TimelineModel({ client, conversation, thread: root });
    this.#state = bind(this.timeline.store);
  }
}

export const ChatContext = createContext<Chat>(null!);

export function useChat(): Chat {
  return useContext(ChatContext);
}
