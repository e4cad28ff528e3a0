// The form in which a user writes.

import { type ClipboardEvent, type KeyboardEvent, type ReactElement, type ReactNode, type RefObject } from "react";
import { useCallback, useEffect, useRef } from "react";
import type { Conversation, RoveError } from "rove-client";
import { type ComposerResult, useClient, useComposer, useConversation } from "../hooks/index.ts";
import { type Follower, useFollower } from "../hooks/store.ts";
import { ErrorBar, Icon, IconButton, TextButton, useLasting } from "./basics.tsx";
import { useTexts } from "./texts.tsx";
import { Tray, dropTarget } from "./tray.tsx";

/** The `keyCode` of a key that an input method has handled. Safari ends `isComposing` too early. */
const INPUT_METHOD_KEY = 229;

/** 300 ms: a text is stored before that, and a large file has no row yet. */
const PREPARING_NOTICE_MS = 300;

export interface ComposerProps {
  readonly conversationId?: string;
  /** The key that your backend has given to the conversation, in place of its id. */
  readonly conversationKey?: string;
}

/** Writes, answers and edits messages. It is empty until the conversation is open. */
export function Composer({ conversationId, conversationKey }: ComposerProps): ReactElement {
  const texts = useTexts();
  const { conversation, summary } = useConversation({ id: conversationId, key: conversationKey });
  return (
    <div className="rove rove-composer">
      {conversation && (
        <NewReaders conversation={conversation} accounts={summary?.readers?.unaccepted.join(" ") ?? ""} />
      )}
      {conversation && summary?.can.post && <ComposerForm conversation={conversation} />}
      {summary?.can.post === false && <div className="rove-event">{texts.readOnly}</div>}
    </div>
  );
}

/** Asks about the new readers for whom posts wait. `accounts` has their ids, with spaces between. */
function NewReaders({ conversation, accounts }: { conversation: Conversation; accounts: string }): ReactNode {
  const texts = useTexts();
  const client = useClient();
  const follower: Follower<string[]> = useCallback(
    (scope, show) => {
      if (!client || !accounts) return;
      const nameOf = (id: string) =>
        client.accountInfo(id).then(
          ({ name }) => name,
          () => id,
        );
      scope.follow(() => Promise.all(accounts.split(" ").map(nameOf)).then(show));
    },
    [client, accounts],
  );
  const names = useFollower(follower);
  if (!names) return null;
  // After a failure, the question stays.
  const accept = (): void => void conversation.acceptReaders(accounts.split(" ")).catch(() => {});
  return (
    <div className="rove-bar rove-error" role="alert">
      <span>{texts.newReaders(names)}</span>
      <TextButton onClick={accept}>{texts.sendAnyway}</TextButton>
    </div>
  );
}

function ComposerForm({ conversation }: { conversation: Conversation }): ReactElement {
  const texts = useTexts();
  const composer = useComposer(conversation);
  const field = useRef<HTMLTextAreaElement>(null);
  const picker = useRef<HTMLInputElement>(null);
  const choices = useRef(composer.choices);
  useEffect(() => {
    if (choices.current !== composer.choices) field.current?.focus();
    choices.current = composer.choices;
  }, [composer.choices]);
  const isPreparing = useLasting(composer.isSending, PREPARING_NOTICE_MS);
  useEffect(() => {
    if (!isPreparing) return undefined;
    const askFirst = (event: Event): void => event.preventDefault();
    addEventListener("beforeunload", askFirst);
    return () => removeEventListener("beforeunload", askFirst);
  }, [isPreparing]);
  /** Runs the action of a button that then disappears, or that the user needs only once. */
  const inField = (action: () => void): void => {
    action();
    field.current?.focus();
  };
  const sendLabel = composer.mode === "edit" ? texts.save : texts.send;
  return (
    <div {...dropTarget(composer.attach)}>
      <ErrorBar error={composer.error} onDismiss={() => inField(composer.clearError)} />
      {(composer.error as RoveError | undefined)?.risk && (
        <div className="rove-bar">
          <TextButton onClick={() => inField(composer.acceptRisk)}>{texts.sendAnyway}</TextButton>
        </div>
      )}
      {composer.refusedEdits.map((edit) => (
        <div key={edit.id} className="rove-bar rove-error" role="alert">
          <span>{texts.refusedEdit(edit.refusalReason)}</span>
          <TextButton onClick={() => inField(() => composer.recover(edit))}>{texts.recover}</TextButton>
          <TextButton onClick={() => inField(() => composer.dismiss(edit))}>{texts.discard}</TextButton>
        </div>
      ))}
      <div role="status">{isPreparing && <div className="rove-event">{texts.preparing}</div>}</div>
      <SubjectBar composer={composer} onCancel={() => inField(composer.cancel)} />
      <Tray files={composer.files} onDetach={(file) => inField(() => composer.detach(file))} />
      <div className="rove-input-line">
        <input
          ref={picker}
          type="file"
          multiple
          hidden
          onChange={({ currentTarget }) => {
            inField(() => composer.attach(Array.from(currentTarget.files ?? [])));
            // Otherwise a second choice of the same file is no change.
            currentTarget.value = "";
          }}
        />
        <IconButton icon="attach" label={texts.attach} onClick={() => picker.current?.click()} />
        <Field composer={composer} field={field} />
        <button
          type="button"
          className="rove-icon-button rove-send"
          aria-label={sendLabel}
          title={sendLabel}
          disabled={!composer.canSend}
          onClick={() => inField(composer.send)}
        >
          <Icon name={composer.mode === "edit" ? "stored" : "send"} />
        </button>
      </div>
    </div>
  );
}

function SubjectBar({ composer, onCancel }: { composer: ComposerResult; onCancel: () => void }): ReactNode {
  const texts = useTexts();
  const { mode, subject } = composer;
  if (mode === "new") return null;
  return (
    <div className="rove-bar">
      <div className="rove-quote">
        <bdi className="rove-author rove-cut">
          {mode === "edit" ? texts.editing : texts.replyingTo(subject?.authorName ?? "")}
        </bdi>
        <bdi className="rove-cut">{subject ? texts.summary(subject) : texts.loading}</bdi>
      </div>
      <IconButton icon="close" label={texts.cancel} onClick={onCancel} />
    </div>
  );
}

interface FieldProps {
  readonly composer: ComposerResult;
  readonly field: RefObject<HTMLTextAreaElement | null>;
}

function Field({ composer, field }: FieldProps): ReactElement {
  const texts = useTexts();
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.nativeEvent.isComposing || event.keyCode === INPUT_METHOD_KEY) return;
    if (event.key === "Escape" && composer.mode !== "new") {
      // The chat may be in a dialog, which must stay open.
      event.preventDefault();
      event.stopPropagation();
      composer.cancel();
    }
    // The keyboard of a phone has no Shift+Enter, so its Enter begins a new line.
    const beginsLine = event.shiftKey || (matchMedia("(pointer: coarse)").matches && !event.ctrlKey && !event.metaKey);
    if (event.key === "Enter" && !beginsLine) {
      event.preventDefault();
      composer.send();
    }
  };
  const onPaste = (event: ClipboardEvent): void => {
    const { files, types } = event.clipboardData;
    // An office program copies a picture of the text together with the text.
    if (files.length === 0 || (types.includes("text/plain") && types.includes("text/html"))) return;
    event.preventDefault();
    composer.attach(Array.from(files));
  };
  return (
    // The style sheet draws an invisible copy of the text, which gives the field its height.
    <div className="rove-field" data-text={composer.text}>
      <textarea
        ref={field}
        rows={1}
        dir="auto"
        aria-label={texts.message}
        placeholder={texts.message}
        value={composer.text}
        onChange={({ currentTarget, nativeEvent }) =>
          composer.setText(currentTarget.value, {
            isPasted: (nativeEvent as InputEvent).inputType === "insertFromPaste",
          })
        }
        onKeyDown={onKeyDown}
        onPaste={onPaste}
      />
    </div>
  );
}
