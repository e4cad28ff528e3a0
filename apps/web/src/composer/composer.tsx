import type { RefObject } from "preact";
import { useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { shortcutOf } from "../base/keys.ts";
import { t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import type { Choice } from "../content/completion.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { summarize } from "../content/text.tsx";
import { emoji, showPicker } from "../emoji/popup.tsx";
import { AttachButton, DropZone, pastedFiles } from "../files/attach.tsx";
import { FirstThumbnail } from "../files/thumbnail.tsx";
import type { Attached } from "../files/tray.ts";
import { type Extras, Later, extras, withExtras } from "../later.tsx";
import { ignore } from "../state/errors.ts";
import { IconButton } from "../ui/basics.tsx";
import { touch } from "../ui/files.ts";
import { Icon } from "../ui/icon.tsx";
import { showMenu } from "../ui/menu.tsx";
import { EMOJI_NAME, Editor } from "./editor.ts";
import { replace } from "./field.ts";

declare module "../later.tsx" {
  interface Extras {
    Completions: typeof import("../content/completion.tsx").Completions;
    Recorder: typeof import("../files/recorder.tsx").Recorder;
    Subjects: typeof import("./subject.tsx").Subjects;
    TrayView: typeof import("../files/tray-view.tsx").TrayView;
    editLast: typeof import("./subject.tsx").editLast;
    offerMentions: typeof import("../content/completion.tsx").offerMentions;
    toggleMark: typeof import("./marks.ts").toggleMark;
  }
}

const STYLES = [
  { icon: "bold", label: t("Bold"), mark: "**", key: "b" },
  { icon: "italic", label: t("Italic"), mark: "__", key: "i" },
  { icon: "strike", label: t("Strikethrough"), mark: "~~", key: undefined },
  { icon: "code", label: t("Code"), mark: "`", key: undefined },
] as const;

export function Composer({ pane }: { pane: Pane }) {
  const chat = useChat();
  const editor = useMemo(() => new Editor(chat, pane), []);
  const { draft, isEdit } = editor;
  const { tray } = draft;
  useLayoutEffect(() => chat.summary.subscribe(({ drafts }) => draft.follow(drafts)), []);
  const field = useRef<HTMLTextAreaElement>(null!);
  const [recorder, setRecorder] = useState<Pick<Extras, "Recorder">>();
  function endRecording(file: Attached | undefined, sends: boolean) {
    setRecorder(undefined);
    if (file) tray.add([file]);
    if (file && sends) editor.sendMessage();
  }
  return (
    <>
      {!isEdit && <DropZone tray={tray} />}
      <div class="composer">
        <Later isOptional show={({ Subjects }) => <Subjects editor={editor} />} />
        <Context editor={editor} />
        {!isEdit && (
          <Later
            isOptional
            show={({ TrayView }) => <TrayView tray={tray} onChange={() => touch.matches || field.current?.focus()} />}
          />
        )}
        {recorder ? (
          <recorder.Recorder onEnd={endRecording} />
        ) : (
          <Input editor={editor} field={field} onRecord={() => withExtras(setRecorder)} />
        )}
      </div>
    </>
  );
}

interface InputProps {
  editor: Editor;
  field: RefObject<HTMLTextAreaElement>;
  onRecord(): void;
}

function Input({ editor, field, onRecord }: InputProps) {
  const { chat, pane, draft, text, isEdit } = editor;
  const { tray } = draft;
  const isEmpty = !text && !editor.isCaption;
  useField(field, editor);

  const insert = (piece: string, from?: number, to?: number) => replace(field.current, piece, from, to);
  const toggle = (mark: string) =>
    withExtras(({ toggleMark }) => {
      const { value, selectionStart, selectionEnd } = field.current;
      const { piece, start, end, selection } = toggleMark(value, selectionStart, selectionEnd, mark);
      insert(piece, start, end);
      field.current.setSelectionRange(...selection);
    });

  const listId = useId();
  const [list, setList] = useState({ caret: 0, selected: 0 });
  const late = extras.value;
  const before = text.slice(0, list.caret);
  const offer =
    late?.offerMentions(chat, pane, before) ??
    (editor.isFormatted ? emoji.loaded.value?.offerEmoji(before) : undefined);
  const closeList = () => setList({ caret: 0, selected: 0 });
  const choose = (choice: Choice) => (insert(choice.insert, offer!.start, list.caret), choice.onPick?.(), closeList());

  /** Returns what a key does, if it is not the usual. */
  function actionOf(event: KeyboardEvent): (() => unknown) | undefined {
    const { key, shiftKey } = event;
    const style = STYLES.find((it) => it.key === shortcutOf(event));
    if (style) return () => toggle(style.mark);
    if (offer) {
      const { choices } = offer;
      const move = (by: number) => () => setList({ ...list, selected: (list.selected + by) % choices.length });
      const pick = () => choose(choices[list.selected] ?? choices[0]!);
      return {
        ArrowDown: move(1),
        ArrowUp: move(choices.length - 1),
        Enter: pick,
        Tab: pick,
        Escape: closeList,
      }[key];
    }
    if (key === "Enter" && !shiftKey && !touch.matches) return () => editor.submit();
    if (key === "Escape" && (isEdit || draft.content.value.reply)) return () => editor.cancel();
    // The last key may not be drawn yet.
    const editsLast = key === "ArrowUp" && !event.altKey && !editor.text && !editor.isCaption && !editor.isEdit;
    return editsLast ? () => withExtras((it) => it.editLast(editor)) : undefined;
  }
  function onKeyDown(event: KeyboardEvent) {
    const action = actionOf(event);
    if (action) (event.preventDefault(), action());
  }
  function onInput({ data }: InputEvent) {
    const { value, selectionStart: caret } = field.current;
    editor.type(value);
    setList({ caret, selected: 0 });
    if (editor.isFormatted) expandName(field.current, data);
  }
  function onPaste(event: ClipboardEvent) {
    const files = isEdit ? [] : pastedFiles(event.clipboardData);
    if (files.length > 0) (event.preventDefault(), tray.add(files));
    else editor.paste(event.clipboardData?.getData("text") ?? "");
  }

  // The second half of a double click on "Send" must not switch on the microphone.
  const record = ({ detail }: MouseEvent) => detail < 2 && onRecord();
  const styles = STYLES.map((style) => ({ ...style, run: () => toggle(style.mark) }));
  const label = editor.isCaption ? t("Caption") : pane.root ? t("Reply in thread") : t("Message");
  return (
    <div class="input">
      {late && offer && <late.Completions id={listId} offer={offer} selected={list.selected} onPick={choose} />}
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
      <IconButton icon="format" label={t("Formatting")} onClick={(event) => showMenu(event, t("Formatting"), styles)} />
      {isEmpty && !isEdit ? (
        <IconButton icon="microphone" label={t("Record a voice message")} onClick={record} />
      ) : (
        <IconButton
          icon={isEdit ? "check" : "send"}
          label={t("Send")}
          class={text.trim() || editor.isCaption ? "primary" : ""}
          onClick={() => (field.current.focus(), editor.submit())}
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
function useField(field: RefObject<HTMLTextAreaElement>, { chat, draft, text }: Editor): void {
  useLayoutEffect(() => void ((draft.item || !touch.matches) && field.current.focus()), [draft.choices.value]);

  useLayoutEffect(() => {
    const { style } = field.current;
    style.height = "";
    if (text) style.height = `${field.current.scrollHeight}px`;
  }, [text]);

  useLayoutEffect(() => {
    field.current.addEventListener("compositionstart", () => (draft.isComposing = true));
    field.current.addEventListener("compositionend", () => ((draft.isComposing = false), draft.change({})));
    return () => {
      draft.isComposing = false;
      chat.conversation.setTyping(false);
    };
  }, []);
}

/** The lines above the field: what it answers or edits, and whether marks count. */
function Context({ editor }: { editor: Editor }) {
  const { chat, draft, isEdit, isCaption } = editor;
  const { item } = draft;
  const { reply, isVerbatim } = draft.content.value;
  return (
    <>
      {(isEdit || reply) && (
        <div class="subject">
          <Icon name={isEdit ? "edit" : "reply"} />
          {item && <FirstThumbnail files={item.files} />}
          <span class="grow stack">
            <bdi>
              {isEdit
                ? isCaption
                  ? t("Edit caption")
                  : t("Edit message")
                : !item
                  ? t("Reply to")
                  : item.isMine
                    ? t("Reply to yourself")
                    : t("Reply to {name}", { name: item.authorName })}
            </bdi>
            <small dir="auto">{item ? summarize(item) : t("An earlier message")}</small>
          </span>
          <Caution item={item} inEncrypted={chat.isEncrypted.value} />
          <IconButton icon="close" label={t("Cancel")} onClick={() => editor.cancel()} />
        </div>
      )}
      {isVerbatim && !isEdit && (
        <div class="subject">
          <small class="grow">{t("Pasted text is sent as it is, without formatting.")}</small>
          <button class="link" onClick={() => draft.change({ isVerbatim: false })}>
            {t("Format it")}
          </button>
        </div>
      )}
    </>
  );
}
