// Loads the parts in `late/`, which the first screen does not need.
//
// The first screen declares what it needs of them, and `parts.ts` supplies the scripts. A file adds
// its own line to `Extras` or `Parts` if that line has a type of a higher layer.

import { signal } from "@preact/signals";
import type { ComponentChild, FunctionComponent } from "preact";
import type { ConversationSummary, EncryptionNotice, FileInfo } from "rove-client";
import type { HistoryNote, KeyWarning, Loss, OpenGroup, TimelineItem } from "rove-client";
import { t } from "./base/language.ts";
import type { Copy } from "./state/copies.ts";
import { type Explanations, RETRY_MS, attempt, describe } from "./state/errors.ts";
import { useLoad } from "./state/hooks.ts";
import { Empty } from "./ui/basics.tsx";

export interface Extras {
  ChangedIdentities: FunctionComponent;
  Directory: FunctionComponent;
  LostBanner: FunctionComponent;
  NotificationOffer: FunctionComponent;
  Panel: FunctionComponent;
  PlayerBar: FunctionComponent;
  Readers: FunctionComponent;
  Reset: FunctionComponent;
  Results: FunctionComponent;
  Settings: FunctionComponent;
  Standing: FunctionComponent;
  TeamSteps: FunctionComponent<{ class?: string }>;
  TeamWelcome: FunctionComponent;
  Threads: FunctionComponent;
  Troubles: FunctionComponent;
  UploadOutage: FunctionComponent;
  GroupLinks: FunctionComponent<{ text: string }>;
  HistoryMarks: FunctionComponent<{ note: HistoryNote }>;
  KeyWarningBanner: FunctionComponent<{ warning: KeyWarning }>;
  NoticeLine: FunctionComponent<{ item: TimelineItem }>;
  Sound: FunctionComponent<{ item: TimelineItem; file: FileInfo }>;
  UndoneBlock: FunctionComponent<{ id: string; reload: () => void }>;
  askToDelete: (idToken?: string) => void;
  askToDeleteKept: (store: { handle: string; loss: Loss }, action?: () => Promise<void>, errors?: Explanations) => void;
  confirmLogIn: (idToken?: string) => void;
  confirmReset: (idToken?: string) => void;
  describeMembers: (author: string, item: TimelineItem) => string;
  describeNotice: (notice: EncryptionNotice, item: TimelineItem) => string;
  describeSettings: (author: string, changes: string) => string;
  followAlerts: () => void;
  followNews: () => void;
  handleSecrets: () => void;
  installServiceWorker: () => Promise<void>;
  keepDrafts: () => void;
  loadMethods: () => Promise<void>;
  renewPush: () => Promise<void>;
  showCamera: (use: (photo: File) => void) => void;
  showJoin: (link: string) => void;
  showOpenGroup: (group: OpenGroup) => void;
  showNewChat: () => void;
  showProfile: (account: string) => void;
  showRecovery: () => void;
  showRowMenu: (event: Event, summary: ConversationSummary) => void;
  watch: (copy: Copy) => () => void;
}

/** The exports of each `late/NAME.ts`. */
export interface Parts {
  extras: Extras;
}

let scripts: { [Name in keyof Parts]: () => Promise<Parts[Name]> };

/** Each script must be only an `import()`: a second attempt reads the address from its text. */
export function supplyParts(all: typeof scripts): void {
  scripts = all;
}

interface LaterProps<Part> {
  show(part: Part): ComponentChild;
  /** If true, nothing is shown when the part cannot be loaded. */
  isOptional?: boolean;
}

async function loadStyle(href: string): Promise<void> {
  const link = Object.assign(document.createElement("link"), { rel: "stylesheet", href });
  try {
    await new Promise((onload, onerror) => document.head.append(Object.assign(link, { onload, onerror })));
    // The page of a portal may load as a style without rules.
    if (!link.sheet?.cssRules.length) throw link;
  } catch (error) {
    link.remove();
    throw error;
  }
}

/** Describes the part `late/NAME.ts`, with the style `late/NAME.css` if that exists. */
export function part<Name extends keyof Parts>(name: Name) {
  type Part = Parts[Name];
  /** A component that reads it is drawn again when the part has arrived. */
  const loaded = signal<Part>();
  /** The error of the last download that has failed. */
  const failure = signal<Error>();
  let loading: Promise<Part> | undefined;
  /** Browsers remember a failed import, and may cache a portal's page. A new query avoids both. */
  let query = "";
  let exports: Part | undefined;
  let style = ASSETS[`${name}.css`];

  async function download(): Promise<Part> {
    const script = scripts[name];
    await Promise.allSettled([
      exports ?? (query ? import(String(script).split('"')[1] + query) : script()).then((it: Part) => (exports = it)),
      style && loadStyle(style + query).then(() => (style = undefined)),
    ]);
    if (exports && !style) return (loaded.value = exports);
    query = `?${Date.now()}`;
    loading = undefined;
    throw (failure.value = new Error(
      t("A part of the page is missing. Check the connection, and load the page again."),
    ));
  }

  const load = () => (loading ??= download());

  /** Like `load`, but waits for the end of an outage. */
  const eventually = (): Promise<Part> =>
    load().catch(() => new Promise((done) => setTimeout(done, RETRY_MS)).then(eventually));

  /** Runs an action of the user that needs the part: at once, if the part is there. */
  function use(action: (part: Part) => unknown): void {
    void attempt((async () => action(loaded.peek() ?? (await load())))());
  }

  /** Shows something of the part, as soon as it is loaded. */
  function Later({ show, isOptional }: LaterProps<Part>) {
    const { error } = useLoad(load, []);
    if (loaded.value) return <>{show(loaded.value)}</>;
    return error && !isOptional ? (
      <Empty icon="alert" title={t("This cannot be shown")} text={describe(error)} />
    ) : null;
  }

  return { loaded, failure, load, eventually, use, Later };
}

export const {
  loaded: extras,
  failure: extrasFailure,
  load: loadExtras,
  eventually: awaitExtras,
  use: withExtras,
  Later,
} = part("extras");

export const showNewChat = () => withExtras((it) => it.showNewChat());
export const showProfile = (account: string) => withExtras((it) => it.showProfile(account));

/** Opens a menu of the extras, in place of the browser's own. */
export function withMenu(event: Event, open: (extras: Extras) => unknown): void {
  event.preventDefault();
  withExtras(open);
}
