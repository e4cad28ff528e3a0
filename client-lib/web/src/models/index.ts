// The screen models: `rove-client/models`. They know no framework and no platform, so the files of
// this folder import only types from the rest of the package.

export { type ComposerActions, ComposerModel, type ComposerSetup, type ComposerState } from "./composer.ts";
export { composerOf } from "./composers.ts";
export type { Sight } from "./reading.ts";
export { RETRY_MS, Scope, hasKind, toError } from "./scope.ts";
export type { ComposerFile, Outgoing, Preparation } from "./sender.ts";
export { LOGGED_OUT, type LogIn, OPENING, SessionModel, type SessionState } from "./session.ts";
export { NONE, type Store } from "./store.ts";
export type { Target } from "./target.ts";
export { type TimelineActions, TimelineModel, type TimelineStart, type TimelineState } from "./timeline.ts";
export { toggledReactions } from "./timeline.ts";
