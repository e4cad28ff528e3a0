// Changes the text of the composer's field so that Ctrl+Z undoes the change.

/** Replaces a range, by default the selection. The field gets the focus and an `input` event. */
export function replace(
  field: HTMLTextAreaElement,
  piece: string,
  start = field.selectionStart,
  end = field.selectionEnd,
): void {
  field.focus();
  field.setSelectionRange(start, end);
  if (!piece && start === end) return;
  // The command is deprecated, but no other call keeps the browser's list of changes.
  if (document.execCommand(piece ? "insertText" : "delete", false, piece)) return;
  field.setRangeText(piece, start, end, "end");
  field.dispatchEvent(new Event("input"));
}
