import type { History } from "rove-client";
import type { Choices } from "../ui/form.tsx";
import { t } from "../ui/language.ts";

/** The rules for what new members of a group see. */
export const HISTORIES: Choices<History> = [
  ["all", t("Earlier messages too")],
  ["joined", t("Only new messages")],
];
