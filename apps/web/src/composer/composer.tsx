import type { RefObject } from "preact";
import { useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { shortcutOf } from "../base/keys.ts";
import { t } from "../base/language.ts";
import type { Choice } from "../content/completion.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { emoji, showPicker } from "../emoji/popup.tsx";
import { AttachButton, DropZone, pastedFiles } from "../files/attach.tsx";
import type { Attached } from "../files/tray.ts";
import { type Extras, Later, extras, withExtras, withMenu } from "../later.tsx";
import { ignore } from "../state/errors.ts";
import { route } from "../state/route.ts";
import { IconButton } from "../ui/basics.tsx";
import { touch } from "../ui/files.ts";
import { EMOJI_NAME, type Editor, editorOf } from "./editor.ts";
import { replace } from "./field.ts";
import type { Style } from "./styles.ts";

declare module "../later.tsx" {
  interface Extras {
    Completions: typeof import("../content/completion.tsx").Completions;
    Context: typeof import("./context.tsx").Context;
    Recorder: typeof import("../files/recorder.tsx").Recorder;
    TrayView: typeof import("../files/tray-view.tsx").TrayView;
    editLast: typeof import("./edits.tsx").editLast;
    offerMentions: typeof import("../content/completion.tsx").offerMentions;
    showStyles: typeof import("./styles.ts").showStyles;
    toggleStyle: typeof import("./styles.ts").toggleStyle;
  }
}

const SHORTCUTS: Record<string, Style> = { b: "bold", i: "italic" };

export function Composer({ pane }: { pane: Pane }) {
  const chat = useChat();
  const editor = editorOf(chat, pane);
  const { model, tray } = editor;
  // The first drawing has the draft already.
  useMemo(() => model.draft.follow(chat.summary.peek().drafts), []);
  useLayoutEffect(() => pane.items.subscribe((items) => model.setTimeline(items)), []);
  useLayoutEffect(() => model.start(chat), []);
  const isEdit = editor.state.value.mode === "edit";
  const field = useRef<HTMLTextAreaElement>(null!);
  const refocus = () => touch.matches || field.current?.focus();
  const [recorder, setRecorder] = useState<Pick<Extras, "Recorder">>();
  function endRecording(file: Attached | undefined, sends: boolean) {
    setRecorder(undefined);
    if (file) tray.add([file]);
    if (file && sends) model.sendMessage();
  }
  return (
    <>
      {!isEdit && <DropZone tray={tray} />}
      <div class="composer">
        <Later isOptional show={({ Context }) => <Context pane={pane} onCancel={refocus} />} />
        {!isEdit && <Later isOptional show={({ TrayView }) => <TrayView tray={tray} onChange={refocus} />} />}
        {recorder ? (
          <recorder.Recorder onEnd={endRecording} />
        ) : (
          <Input editor={editor} pane={pane} field={field} onRecord={() => withExtras(setRecorder)} />
        )}
      </div>
    </>
  );
}

interface InputProps {
  editor: Editor;
  pane: Pane;
  field: RefObject<HTMLTextAreaElement>;
  onRecord(): void;
}

function Input({ editor, pane, field, onRecord }: InputProps) {
  const chat = useChat();
  const { model, state, tray } = editor;
  const { setText, send, cancel } = model.actions;
  const { text, isCaption, isFormatted, canSend } = state.value;
  const isEdit = state.value.mode === "edit";
  const isEmpty = !text && !isCaption;
  useField(field, editor);

  const insert = (piece: string, from?: number, to?: number) => replace(field.current, piece, from, to);

  const listId = useId();
  const [list, setList] = useState<{ caret: number; selected: number; isPicked?: boolean }>({ caret: 0, selected: 0 });
  const late = extras.value;
  const before = text.slice(0, list.caret);
  const offer =
    late?.offerMentions(chat, pane, before) ?? (isFormatted ? emoji.loaded.value?.offerEmoji(before) : undefined);
  const closeList = () => setList({ caret: 0, selected: 0 });
  const choose = (choice: Choice) => (insert(choice.insert, offer!.start, list.caret), choice.onPick?.(), closeList());

  /** Returns what a key does, if it is not the usual. */
  function actionOf(event: KeyboardEvent): (() => unknown) | undefined {
    const { key, shiftKey } = event;
    const style = SHORTCUTS[shortcutOf(event)];
    if (style) return () => withExtras((it) => it.toggleStyle(field.current, style));
    if (offer) {
      const { choices } = offer;
      const move = (by: number) => () => setList({ ...list, selected: (list.selected + by) % choices.length });
      const pick = () =>
        offer.isPending && !list.selected
          ? setList({ ...list, isPicked: true })
          : choose(choices[list.selected] ?? choices[0]!);
      return {
        ArrowDown: move(1),
        ArrowUp: move(choices.length - 1),
        Enter: pick,
        Tab: pick,
        Escape: closeList,
      }[key];
    }
    if (key === "Enter" && !shiftKey && !touch.matches) return send;
    // The last key may not be drawn yet.
    const now = state.peek();
    if (key === "Escape" && now.mode !== "new") return cancel;
    const editsLast = key === "ArrowUp" && !event.altKey && !now.text && !now.isCaption && now.mode !== "edit";
    return editsLast ? () => withExtras((it) => it.editLast(chat, pane)) : undefined;
  }
  function onKeyDown(event: KeyboardEvent) {
    const action = actionOf(event);
    if (action) (event.preventDefault(), action());
  }
  function onInput({ data }: InputEvent) {
    const { value, selectionStart: caret } = field.current;
    setText(value);
    setList({ caret, selected: 0 });
    if (state.peek().isFormatted) expandName(field.current, data);
  }
  function onPaste(event: ClipboardEvent) {
    const files = isEdit ? [] : pastedFiles(event.clipboardData);
    if (files.length > 0) (event.preventDefault(), tray.add(files));
    else model.paste(event.clipboardData?.getData("text") ?? "");
  }

  // The second half of a double click on "Send" must not switch on the microphone.
  const record = ({ detail }: MouseEvent) => detail < 2 && onRecord();
  const label = isCaption ? t("Caption") : pane.root ? t("Reply in thread") : t("Message");
  return (
    <div class="input">
      {late && offer && <late.Completions id={listId} offer={offer} {...list} onPick={choose} />}
      {!isEdit && <AttachButton tray={tray} />}
      <IconButton icon="smile" label={t("Emoji")} onClick={(event) => showPicker(event, t("Emoji"), insert)} />
      <textarea
        ref={field}
        rows={1}
        dir={text ? "auto" : undefined}
        aria-label={label}
        placeholder={label}
        // Some browsers send the text to their maker for the check.
        spellcheck={!chat.summary.value.isEncrypted}
        aria-autocomplete="list"
        aria-controls={offer && listId}
        aria-activedescendant={offer && `${listId}-${list.selected}`}
        value={text}
        onInput={onInput}
        onPaste={onPaste}
        onKeyDown={onKeyDown}
        onBlur={closeList}
      />
      <IconButton
        icon="format"
        label={t("Formatting")}
        onClick={(event) => withMenu(event, (it) => it.showStyles(event, field.current))}
      />
      {isEmpty && !isEdit ? (
        <IconButton icon="microphone" label={t("Record a voice message")} onClick={record} />
      ) : (
        <IconButton
          icon={isEdit ? "check" : "send"}
          label={t("Send")}
          class={canSend ? "primary" : ""}
          onClick={() => (field.current.focus(), send())}
        />
      )}
    </div>
  );
}

/** Loads the names of emoji when one begins, and replaces a name when its last colon is typed. */
function expandName(field: HTMLTextAreaElement, typed: string | null): void {
  if (!EMOJI_NAME.test(field.value)) return;
  emoji.load().catch(ignore);
  if (typed !== ":") return;
  // A browser runs no editing command within the event of another.
  setTimeout(() => {
    const name = emoji.loaded.value?.finishName(field.value.slice(0, field.selectionStart));
    if (name && document.activeElement === field) replace(field, name.emoji, name.start, name.end);
  });
}

/** Handles the focus, the height and the input method of the field. */
function useField(field: RefObject<HTMLTextAreaElement>, { model, state, thread }: Editor): void {
  const { text, subject, choices } = state.value;
  const isNew = useRef(true);
  useLayoutEffect(() => {
    // A field that is drawn late takes no keys from a search or from the thread of the address.
    const { activeElement } = document;
    const isTyping =
      activeElement instanceof HTMLInputElement && activeElement.type === "search" && activeElement.value;
    const yields = isNew.current && (isTyping || route.peek().thread !== thread);
    isNew.current = false;
    if (!yields && (subject || !touch.matches)) field.current.focus();
  }, [choices]);

  useLayoutEffect(() => {
    const { style } = field.current;
    style.height = "";
    if (text) style.height = `${field.current.scrollHeight}px`;
  }, [text]);

  useLayoutEffect(() => {
    // A new text in the field would break off the word that an input method composes.
    let release: (() => void) | undefined;
    const end = () => (release = void release?.());
    field.current.addEventListener("compositionstart", () => (release ??= model.draft.hold()));
    field.current.addEventListener("compositionend", end);
    return end;
  }, []);
}
