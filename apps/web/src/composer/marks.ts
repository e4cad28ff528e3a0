// Switches a style on or off for the selection of the composer.

/** A change of a text, and the selection after it. */
export interface Change {
  start: number;
  end: number;
  piece: string;
  selection: [number, number];
}

/** The places of an opening and a closing mark, and the length of each. */
interface Pair {
  open: number;
  close: number;
  length: number;
}

const SIGNS = /[*_~]/;

/** The letters within which a mark does not count: see `spec/conversations.md`, 6.13. */
const WORD = /[\p{Cased}\d]/u;

/** Returns the pairs of a line, with double or single marks. */
function pairsOf(line: string, mark: string): Pair[] {
  const sign = `[${mark[0]}]`;
  const source =
    mark === "`"
      ? "(`)[^`]+`"
      : `(?<!${sign})(${sign}{2}|(?<![\\p{L}\\p{N}])${sign})(?!\\s|${sign}).*?(?<=\\S)(?<!${sign})\\1(?![\\p{Cased}\\d]|${sign})`;
  return [...line.matchAll(new RegExp(source, "gu"))].map(({ 0: whole, 1: own, index }) => ({
    open: index,
    close: index + whole.length - own!.length,
    length: own!.length,
  }));
}

/** Returns the range of a line without the white space and the marks at its ends. */
function shrunk(line: string, from: number, to: number): [number, number] {
  const isBlank = (letter: string) => /[\s`]/.test(letter) || SIGNS.test(letter);
  const lead = /^(> )?\s*([-*] |\d+[.)] )?/.exec(line)![0].length;
  from = Math.min(Math.max(from, lead), to);
  while (from < to && isBlank(line[from]!)) from++;
  while (from < to && isBlank(line[to - 1]!)) to--;
  return [from, to];
}

/** Returns the range that marks can enclose: whole words, whole code and the marks around them. */
function widened(line: string, from: number, to: number, mark: string): [number, number] {
  if (mark === "`") return [from, to];
  for (const { open, close } of pairsOf(line, "`")) {
    if (open < to && from <= close) [from, to] = [Math.min(from, open), Math.max(to, close + 1)];
  }
  while (WORD.test(line[from - 1] ?? "") && WORD.test(line[from]!)) from--;
  while (WORD.test(line[to] ?? "") && WORD.test(line[to - 1]!)) to++;
  return [from, to];
}

/** Handles a caret: it leaves or removes the pair in which it stands, or gets a new one. */
function toggleAt(text: string, at: number, mark: string): Change {
  const { length } = mark;
  if (text.endsWith(mark, at) && text.startsWith(mark, at)) {
    return { start: at - length, end: at + length, piece: "", selection: [at - length, at - length] };
  }
  const start = text.slice(0, at).lastIndexOf("\n") + 1;
  const line = text.slice(start).split("\n", 1)[0]!;
  const pair = pairsOf(line, mark).find(({ open, close }) => open < at - start && at - start <= close);
  if (!pair) return { start: at, end: at, piece: mark + mark, selection: [at + length, at + length] };
  const [open, close] = [start + pair.open, start + pair.close];
  if (at === close) return { start: at, end: at, piece: "", selection: [at + pair.length, at + pair.length] };
  const caret = Math.max(open, at - pair.length);
  const piece = text.slice(open + pair.length, close);
  return { start: open, end: close + pair.length, piece, selection: [caret, caret] };
}

/** Removes the marks if the whole selection has the style, and adds them otherwise. */
export function toggleMark(text: string, from: number, to: number, mark: string): Change {
  if (from === to) return toggleAt(text, from, mark);
  // Marks pair within a line, so each selected line gets its own.
  const parts = [...text.matchAll(/.+/g)].flatMap(({ 0: line, index }) => {
    const [first, last] = shrunk(line, Math.max(from - index, 0), Math.min(to - index, line.length));
    if (first >= last) return [];
    const pairs = pairsOf(line, mark).filter(({ open, close }) => open < last && first < close);
    const hasStyle = pairs.some(({ open, close }) => open < first && last <= close);
    return { line, index, first, last, pairs, hasStyle };
  });
  if (parts.length === 0) return toggleAt(text, to, mark);
  const added = parts.every(({ hasStyle }) => hasStyle) ? "" : mark;

  const changes = parts.map(({ line, index, first, last, pairs }) => {
    if (added) [first, last] = widened(line, first, last, mark);
    const start = Math.min(first, ...pairs.map(({ open }) => open));
    const end = Math.max(last, ...pairs.map(({ close, length }) => close + length));
    const isMark = (at: number) =>
      pairs.some(({ open, close, length }) => [open, close].some((it) => it <= at && at < it + length));
    const inner = line.slice(start, end).replace(/[*_~`]/g, (sign, at) => (isMark(start + at) ? "" : sign));
    return { start: index + start, end: index + end, piece: added + inner + added };
  });
  const piece = changes.map((it, at) => it.piece + text.slice(it.end, changes[at + 1]?.start ?? it.end)).join("");
  const { start } = changes[0]!;
  return {
    start,
    end: changes.at(-1)!.end,
    piece,
    selection: [start + added.length, start + piece.length - added.length],
  };
}
