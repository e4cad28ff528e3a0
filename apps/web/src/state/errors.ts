import type { ErrorCode, ErrorKind, Outage, RoveError } from "rove-client";
import { formatDuration } from "../base/format.ts";
import { isEnglish, t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";

/** 3 s: the pause before the page repeats a download. Users wait so long after an outage. */
export const RETRY_MS = 3_000;

/** Texts for the user, by the code or the kind of an error. */
export type Explanations = Partial<Record<ErrorCode | ErrorKind | "noKeys", string>>;

/** The text for a file of the page that an upgrade has removed. */
export const OUTDATED = t("This page is older than the server. Choose “Update Rove”, and try again.");

const GENERAL: Explanations = {
  offline: t("There is no connection. Try again when you are online."),
  forbidden: t("You do not have permission to do this."),
  bodyTooLarge: t("The message is too long."),
  fileMissing: t("The file is no longer available."),
  logReplaced: t("It was lost when the server was restored from a backup."),
  noKeys: t("Everybody in an encrypted chat must first turn on encryption in the settings."),
  storeFailed: t("The browser's storage is full or not available."),
};

/** The client and the server explain these in English. A translated page names the kind first. */
const KINDS: Explanations = {
  invalidArgument: t("This input is not valid."),
  invalidInput: t("This input is not valid."),
  notFound: t("This was not found."),
  limitExceeded: t("A limit of this server is reached."),
  tooManyMembers: t("The group is full."),
  outboxFull: t("Too many messages wait to be sent."),
  unsupported: t("This server cannot do this."),
  refused: t("The server has refused it."),
  damaged: t("This file is damaged, or not safe to show."),
};

/** Returns the advice for an outage. A browser shows a portal's certificate only as no answer. */
export function advise({ cause, mayNeedNetworkLogIn, status, isOfWebSocket }: Partial<Outage>): string {
  if (cause === "serverTooOld") return t("The server is too old for this app. Its operator must upgrade it.");
  const reason = mayNeedNetworkLogIn
    ? t("This network may need a log-in. Open another website to find out.")
    : status || isOfWebSocket
      ? t("The server is unavailable, or a proxy blocks it.")
      : t("The server does not answer. A public Wi-Fi may need a log-in first.");
  return status ? t("{reason} ({detail})", { reason, detail: `HTTP ${status}` }) : reason;
}

/** Returns a sentence about an error. `special` has the meanings of codes for one call. */
export function describe(error: unknown, special: Explanations = {}): string {
  const { kind, message, retryAfterMs, lacksKeys, outage, detail } = error as RoveError;
  if (outage && navigator.onLine) return advise(outage);
  if (detail?.cause === "wasmMissing") return OUTDATED;
  const code = lacksKeys ? "noKeys" : (error as RoveError).code;
  if (retryAfterMs) {
    return t("Too many attempts. Try again in {duration}.", {
      duration: formatDuration(Math.ceil(retryAfterMs / 1000)),
    });
  }
  // The limits count bytes, so a number would mislead the writers of most scripts.
  const long = detail?.cause === "tooLong" && detail.subject?.replace(/^the /, "");
  if (long && !special[code])
    return isEnglish() ? t("The {field} is too long.", { field: long }) : t("The text is too long.");
  if (detail?.cause === "fileTooLarge")
    return t("{file} is larger than this server allows: {limit}.", { file: detail.subject!, limit: detail.limit! });
  const known = special[code] ?? special[kind] ?? GENERAL[code] ?? GENERAL[kind];
  // The errors of the page and of the browser have no kind, and are sentences already.
  if (known || !kind) return known ?? String(message);
  // The page says "username" where the server says "handle".
  const sentence = message
    .replace(/\b(a|the) handle\b/g, "$1 username")
    .replace(/^(.)(.*?)\.?$/s, (_, first, rest) => `${first.toUpperCase()}${rest}.`);
  if (isEnglish()) return sentence;
  const reason = KINDS[code] ?? KINDS[kind] ?? t("Something went wrong.");
  return t("{reason} ({detail})", { reason, detail: sentence });
}

/** Waits for an action of the user, and shows its error. Returns whether it has succeeded. */
export async function attempt(action: Promise<unknown>, success?: string, special?: Explanations): Promise<boolean> {
  try {
    await action;
    if (success) toast(success);
    return true;
  } catch (error) {
    showError(error, special);
    return false;
  }
}

/** Shows the error of an action of the user. */
export function showError(error: unknown, special?: Explanations): void {
  const { kind, name } = error as Omit<RoveError, "name"> & Error;
  // An `AbortError` means that the user has cancelled the action.
  if (!["closed", "loggedOut"].includes(kind) && name !== "AbortError") toast(describe(error, special));
}

/** Drops the error of a call that the user has not asked for, and that a later one replaces. */
export function ignore(): undefined {}

/** Returns the reason of the app's moderation, if that has refused a message or an edit. */
export function describeModeration(post: { isModerated?: boolean; refusalReason?: string }): string | undefined {
  return post.isModerated ? (post.refusalReason ?? t("It was refused by the moderation.")) : undefined;
}
