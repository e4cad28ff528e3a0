import type { History } from "rove-client";
import { t } from "../base/language.ts";
import type { Choices } from "../ui/form.tsx";

/** The rules for what new members of a group see. */
export const HISTORIES: Choices<History> = [
  ["all", t("Earlier messages too")],
  ["joined", t("Only new messages")],
];
