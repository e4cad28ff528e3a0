// The buttons of a message: its reactions, and the bar that appears with the pointer or the focus.

import { type KeyboardEvent, type ReactElement, type ReactNode, useEffect, useRef, useState } from "react";
import type { TimelineItem } from "rove-client";
import { useClient } from "../hooks/index.ts";
import { IconButton, TextButton } from "./basics.tsx";
import { useRowContext } from "./row-context.ts";
import { useTexts } from "./texts.tsx";

/** Gives the focus to the row of a button that is about to disappear. */
function focusRow(inside: Element | null): void {
  inside?.closest<HTMLElement>(".rove-row")?.focus({ preventScroll: true });
}

export function Reactions({ item }: { item: TimelineItem }): ReactNode {
  const { timeline, canReact } = useRowContext();
  const me = useClient()?.account;
  const accountsByText = new Map<string, Set<string | undefined>>();
  for (const { text, account } of item.reactions) {
    accountsByText.set(text, (accountsByText.get(text) ?? new Set<string>()).add(account));
  }
  if (accountsByText.size === 0) return null;
  return (
    <div className="rove-reactions">
      {Array.from(accountsByText, ([text, accounts]) => (
        <button
          key={text}
          type="button"
          aria-pressed={accounts.has(me)}
          disabled={!canReact}
          onClick={({ currentTarget }) => {
            if (accounts.size === 1 && accounts.has(me)) focusRow(currentTarget);
            timeline.toggleReaction(item, text);
          }}
        >
          <bdi>{text}</bdi> {accounts.size}
        </button>
      ))}
    </div>
  );
}

/** The content of the bar: all actions, or the second step of one of them. */
type ActionStep = "all" | "react" | "remove";

export function ActionBar({ item }: { item: TimelineItem }): ReactElement {
  const [step, setStep] = useState<ActionStep>("all");
  const bar = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (step !== "all") bar.current?.querySelector("button")?.focus({ preventScroll: true });
  }, [step]);
  const goTo = (next: ActionStep): void => {
    focusRow(bar.current);
    setStep(next);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== "Escape") return;
    // The chat may be in a dialog, which must stay open.
    event.preventDefault();
    event.stopPropagation();
    goTo("all");
  };
  return (
    <div
      ref={bar}
      className="rove-actions"
      onKeyDown={onKeyDown}
      // Safari does not focus a pressed button. The bar would close before the click.
      onMouseDown={(event) => event.preventDefault()}
      onBlur={({ currentTarget, relatedTarget }) => {
        if (!currentTarget.contains(relatedTarget)) setStep("all");
      }}
    >
      <StepButtons key={step} item={item} step={step} goTo={goTo} />
    </div>
  );
}

interface StepButtonsProps {
  readonly item: TimelineItem;
  readonly step: ActionStep;
  readonly goTo: (step: ActionStep) => void;
}

function StepButtons({ item, step, goTo }: StepButtonsProps): ReactNode {
  const texts = useTexts();
  const { composer, timeline, canPost, isPreserved } = useRowContext();
  const finishing = (action: () => void) => (): void => {
    goTo("all");
    action();
  };
  if (step === "react") {
    return texts.quickReactions.map((text) => (
      <button
        key={text}
        type="button"
        className="rove-icon-button"
        onClick={finishing(() => timeline.toggleReaction(item, text))}
      >
        {text}
      </button>
    ));
  }
  if (step === "remove") {
    return (
      <>
        <TextButton onClick={() => goTo("all")}>{texts.cancel}</TextButton>
        <TextButton onClick={finishing(() => timeline.remove(item))}>{texts.confirmRemove}</TextButton>
      </>
    );
  }
  const isPosted = item.delivery === "posted";
  const canChange = canPost && item.isMine && isPosted && !isPreserved;
  return (
    <>
      {canPost && <IconButton icon="reply" label={texts.reply} onClick={() => composer.reply(item)} />}
      {isPosted && <IconButton icon="react" label={texts.react} onClick={() => goTo("react")} />}
      {canChange && <IconButton icon="edit" label={texts.edit} onClick={() => composer.edit(item)} />}
      {canChange && <IconButton icon="remove" label={texts.remove} onClick={() => goTo("remove")} />}
      {!isPosted && <IconButton icon="close" label={texts.discard} onClick={() => timeline.cancel(item)} />}
    </>
  );
}
