// The parts that linking and recovery share: a code, and the progress of the history.

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { HistoryProgress, HistorySummary } from "rove-client";
import { plural, t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { type Explanations, describe, ignore } from "../state/errors.ts";
import { client } from "../state/session.ts";

/** 250 ms: the bar moves smoothly, and the client is rarely asked. */
const POLL_MS = 250;

const STEPS: Partial<Record<HistoryProgress["step"], string>> = {
  registering: t("Registering the keys of this device…"),
  waiting: t("Waiting for the other device…"),
  reading: t("Reading new messages…"),
  sending: t("Sending your messages…"),
  receiving: t("Receiving your messages…"),
};

const progress = signal<{ label: string; done?: number; total?: number }>();

/** Waits for a long call. `Progress` shows `label` meanwhile, and then the steps of the history. */
export async function withProgress<T>(label: string, call: Promise<T>): Promise<T> {
  let isRunning = true;
  async function poll() {
    const now = await client.historyProgress().catch(ignore);
    if (isRunning && now) progress.value = { ...now, label: STEPS[now.step] ?? label };
  }
  progress.value = { label };
  const timer = setInterval(() => void poll(), POLL_MS);
  try {
    return await call;
  } finally {
    isRunning = false;
    clearInterval(timer);
    progress.value = undefined;
  }
}

export function Progress() {
  const { label, done, total } = progress.value ?? {};
  return (
    <div class="transfer" role="status">
      {label}
      {label && <progress key={!total} aria-label={label} {...(total ? { max: total, value: done } : {})} />}
    </div>
  );
}

/** Returns a function that throws an error again, with a toast if the dialog is closed by then. */
export function useLateError(special?: Explanations): (error: unknown) => never {
  const isOpen = useRef(true);
  useLayoutEffect(() => () => void (isOpen.current = false), []);
  return (error) => {
    if (!isOpen.current) toast(describe(error, special));
    throw error;
  };
}

export function describeTransfer({ messages, isComplete }: HistorySummary): string {
  return isComplete
    ? plural(messages, "{count} message was copied.", "{count} messages were copied.")
    : plural(
        messages,
        "{count} message was copied. The older ones did not fit.",
        "{count} messages were copied. The older ones did not fit.",
      );
}

export function Code({ code }: { code: string }) {
  return (
    <div class="codes secret">
      <code dir="ltr">{code}</code>
    </div>
  );
}
