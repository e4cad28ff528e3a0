import type { RefObject } from "preact";
import { useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Account, TimelineItem } from "rove-client";
import { AttachButton, DropZone, pastedFiles } from "../files/attach.tsx";
import { FirstThumbnail } from "../files/thumbnail.tsx";
import type { Attached } from "../files/tray.ts";
import { type Extras, Later, extras, withExtras } from "../later.tsx";
import { touch } from "../platform/files.ts";
import { IconButton } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";
import { t } from "../ui/language.ts";
import { showMenu, showPopup } from "../ui/menu.tsx";
import { Editor } from "./editor.ts";
import { type Pane, useChat } from "./model.ts";
import { EmojiGrid } from "./reactions.tsx";
import { summarize } from "./text.tsx";

const STYLES = [
  { icon: "bold", label: t("Bold"), mark: "**", key: "b" },
  { icon: "italic", label: t("Italic"), mark: "__", key: "i" },
  { icon: "strike", label: t("Strikethrough"), mark: "~~", key: undefined },
  { icon: "code", label: t("Code"), mark: "`", key: undefined },
] as const;

const MARKS = /\*\*|__|~~|`|^> /m;

export function Composer({ pane }: { pane: Pane }) {
  const chat = useChat();
  const editor = useMemo(() => new Editor(chat, pane), []);
  const { tray } = editor;
  const field = useRef<HTMLTextAreaElement>(null!);
  const [recorder, setRecorder] = useState<Pick<Extras, "Recorder">>();
  function endRecording(file: Attached | undefined, sends: boolean) {
    setRecorder(undefined);
    if (file) tray.add([file]);
    if (!file || !sends) return;
    // An edit that was chosen during the recording has had no field.
    if (pane.subject.value?.isEdit) pane.subject.value = undefined;
    void editor.submit();
  }
  const isEdit = pane.subject.value?.isEdit;
  return (
    <>
      {!isEdit && <DropZone tray={tray} />}
      <div class="composer">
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
  const { chat, pane, tray } = editor;
  const text = editor.text.value;
  const isEdit = pane.subject.value?.isEdit;
  const isEmpty = !text && !editor.isCaption;
  useField(field, editor);

  /** Replaces a range, by default the selection. */
  function insert(piece: string, from = field.current.selectionStart, to = field.current.selectionEnd) {
    field.current.setRangeText(piece, from, to, "end");
    field.current.focus();
    editor.type(field.current.value);
  }
  function surround(mark: string) {
    const { selectionStart: from, selectionEnd: to } = field.current;
    insert(mark + text.slice(from, to) + mark);
    field.current.setSelectionRange(from + mark.length, to + mark.length);
  }

  const listId = useId();
  const [list, setList] = useState({ caret: 0, selected: 0 });
  const late = extras.value;
  const { start, accounts } = late?.complete(chat, text.slice(0, list.caret)) ?? { start: 0, accounts: [] };
  const closeList = () => setList({ caret: 0, selected: 0 });
  const mention = ({ handle }: Account) => (insert(`@${handle} `, start, list.caret), closeList());

  /** Returns what a key does, if it is not the usual. */
  function actionOf({ key, shiftKey, ctrlKey, metaKey }: KeyboardEvent): (() => unknown) | undefined {
    const style = (ctrlKey || metaKey) && STYLES.find((it) => it.key === key);
    if (style) return () => surround(style.mark);
    if (accounts.length > 0) {
      const move = (by: number) => () => setList({ ...list, selected: (list.selected + by) % accounts.length });
      const pick = () => mention(accounts[list.selected] ?? accounts[0]!);
      return {
        ArrowDown: move(1),
        ArrowUp: move(accounts.length - 1),
        Enter: pick,
        Tab: pick,
        Escape: closeList,
      }[key];
    }
    if (key === "Enter" && !shiftKey && !touch.matches) return () => editor.submit();
    if (key === "Escape" && pane.subject.value) return () => (pane.subject.value = undefined);
    const isMine = (it: TimelineItem) => it.isMine && it.position && it.kind === "message";
    const item = key === "ArrowUp" && isEmpty && pane.items.value.findLast(isMine);
    return item ? () => (pane.subject.value = { item, isEdit: true }) : undefined;
  }
  function onKeyDown(event: KeyboardEvent) {
    const action = actionOf(event);
    if (action) (event.preventDefault(), action());
  }
  function onPaste(event: ClipboardEvent) {
    const files = isEdit ? [] : pastedFiles(event.clipboardData);
    if (files.length > 0) (event.preventDefault(), tray.add(files));
    else editor.isVerbatim.value ||= MARKS.test(event.clipboardData?.getData("text") ?? "");
  }

  // The second half of a double click on "Send" must not switch on the microphone.
  const record = ({ detail }: MouseEvent) => detail < 2 && onRecord();
  const styles = STYLES.map((style) => ({ ...style, run: () => surround(style.mark) }));
  const label = editor.isCaption ? t("Caption") : pane.root ? t("Reply in thread") : t("Message");
  return (
    <div class="input">
      {late && accounts.length > 0 && (
        <late.Completions id={listId} accounts={accounts} selected={list.selected} onPick={mention} />
      )}
      {!isEdit && <AttachButton tray={tray} />}
      <IconButton
        icon="smile"
        label={t("Emoji")}
        onClick={(event) => showPopup(event, t("Emoji"), <EmojiGrid onPick={insert} />)}
      />
      <textarea
        ref={field}
        rows={1}
        dir={text ? "auto" : undefined}
        aria-label={label}
        placeholder={label}
        aria-autocomplete="list"
        aria-controls={accounts.length > 0 ? listId : undefined}
        aria-activedescendant={accounts.length > 0 ? `${listId}-${list.selected}` : undefined}
        value={text}
        onInput={({ currentTarget }) => {
          editor.type(currentTarget.value);
          setList({ caret: currentTarget.selectionStart, selected: 0 });
        }}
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

/** Handles the focus and the height of the field, and saves the draft when the composer goes. */
function useField(field: RefObject<HTMLTextAreaElement>, editor: Editor): void {
  const subject = editor.pane.subject.value;
  useLayoutEffect(() => {
    editor.edit(subject?.isEdit ? subject.item : undefined);
    if (subject || !touch.matches) field.current.focus();
  }, [subject]);

  useLayoutEffect(() => {
    const { style } = field.current;
    style.height = "";
    if (editor.text.value) style.height = `${field.current.scrollHeight}px`;
  }, [editor.text.value]);

  useLayoutEffect(() => {
    document.addEventListener("visibilitychange", editor.save);
    return () => {
      document.removeEventListener("visibilitychange", editor.save);
      editor.save();
      editor.chat.conversation.setTyping(false);
    };
  }, []);
}

/** The lines above the field: what it answers or edits, and whether marks count. */
function Context({ editor: { pane, isVerbatim, isCaption } }: { editor: Editor }) {
  const { item, isEdit } = pane.subject.value ?? {};
  return (
    <>
      {item && (
        <div class="subject">
          <Icon name={isEdit ? "edit" : "reply"} />
          <FirstThumbnail files={item.files} />
          <span class="grow stack">
            <bdi>
              {isEdit
                ? isCaption
                  ? t("Edit caption")
                  : t("Edit message")
                : item.isMine
                  ? t("Reply to yourself")
                  : t("Reply to {name}", { name: item.authorName })}
            </bdi>
            <small>{summarize(item)}</small>
          </span>
          <IconButton icon="close" label={t("Cancel")} onClick={() => (pane.subject.value = undefined)} />
        </div>
      )}
      {isVerbatim.value && !isEdit && (
        <div class="subject">
          <small class="grow">{t("Pasted text is sent as it is, without formatting.")}</small>
          <button class="link" onClick={() => (isVerbatim.value = false)}>
            {t("Format it")}
          </button>
        </div>
      )}
    </>
  );
}
