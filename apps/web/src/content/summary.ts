// An item as plain text, for the list and for the lines about events.

import type { FileInfo, Role, TimelineItem } from "rove-client";
import { listOf } from "../base/format.ts";
import { isEnglish, plural, t } from "../base/language.ts";
import { extras } from "../later.tsx";
import { nameOf } from "../state/accounts.ts";

/** "You" would need another form of each verb in most languages, so those use the name. */
function authorOf({ isMine, authorName }: TimelineItem): string {
  return isMine && isEnglish() ? t("You") : authorName || t("Somebody");
}

export function summarize(item: TimelineItem): string {
  if (item.notice) return extras.value?.describeNotice(item.notice, item) ?? "…";
  const author = authorOf(item);
  const title = item.text;
  switch (item.kind) {
    case "message": {
      const text = item.spans.map((span) => span.text).join("");
      const files = describeFiles(item.files.filter(({ kind }) => kind !== "link"));
      if (item.isEdited && !item.text && !files) return t("The edited text is not available to you");
      return files && text ? t("{files}: {caption}", { files, caption: text }) : files || text;
    }
    case "deleted":
      return t("This message was deleted");
    case "blocked":
      return t("Message of a blocked account");
    case "created":
      return title
        ? t("{author} created “{title}”", { author, title })
        : t("{author} started this conversation", { author });
    case "titleChanged":
      return t("{author} renamed the group to “{title}”", { author, title });
    case "settingsChanged":
      return extras.value?.describeSettings(author, item.text) ?? "…";
    case "membersChanged":
    case "rolesChanged":
      return describeMembers(item);
    case "missing":
      return t("Some messages are not available to you");
    default:
      return t("This needs a newer version of Rove");
  }
}

function describeFiles(files: readonly FileInfo[]): string {
  const [first, second] = files;
  if (!first) return "";
  const kind = files.every((file) => file.kind === first.kind) && first.kind;
  if (kind === "picture") return second ? plural(files.length, "{count} photo", "{count} photos") : t("Photo");
  if (kind === "video") return second ? plural(files.length, "{count} video", "{count} videos") : t("Video");
  if (second) return plural(files.length, "{count} file", "{count} files");
  return kind === "voice" ? t("Voice message") : first.name || t("File");
}

function describeMembers(item: TimelineItem): string {
  const groups = new Map<string, { role: Role; accounts: string[] }>();
  for (const { account, role } of item.members) {
    const isJoin = item.kind === "membersChanged" && role !== "none";
    const key = `${account === item.author} ${isJoin || role}`;
    groups.set(key, { role, accounts: [...(groups.get(key)?.accounts ?? []), account] });
  }
  return [...groups.values()].map(({ role, accounts }) => describeChange(item, role, accounts)).join(" · ");
}

function describeChange(item: TimelineItem, role: Role, accounts: string[]): string {
  const isSelf = accounts[0] === item.author;
  const values = { author: authorOf(item), names: listOf(accounts, (id) => nameOf(id)) };
  if (role === "none") return isSelf ? t("{author} left", values) : t("{author} removed {names}", values);
  if (item.kind === "membersChanged") {
    return isSelf ? t("{author} joined", values) : t("{author} added {names}", values);
  }
  if (role === "owner") return isSelf ? t("{author} became owner", values) : t("{author} made {names} owner", values);
  if (role === "admin") return isSelf ? t("{author} became admin", values) : t("{author} made {names} admin", values);
  if (role === "member") {
    return isSelf ? t("{author} became member", values) : t("{author} made {names} member", values);
  }
  return role === "readOnly"
    ? t("{author} made {names} read-only", values)
    : t("{author} changed the role of {names}", values);
}
