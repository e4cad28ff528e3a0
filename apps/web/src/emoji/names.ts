// Finds names such as `:tada:` in a typed text.

/** Code and links, in which a name is text. Code that is not closed yet counts too. */
const LITERAL = /(`{3,})[^]*?(?:\1|$)|`[^`\n]*`?|https?:\/\/\S*/gi;

/** A colon after a letter or a digit belongs to something else, such as `10:100:5` or `a::b::c`. */
const NAMES = /(?<![a-z\d:])(?::[\w+-]+:)+(?![a-z\d:])/gi;

/** At least two characters, so that `:D` and Enter sends a face. */
const BEGUN = /(?<![a-z\d:]):([a-z][\w+-]+|[+-]1|100)$/i;

/** Returns a text of the same length in which code and links are blank. */
function withoutLiterals(text: string): string {
  return text.replace(LITERAL, (literal) => " ".repeat(literal.length));
}

export interface Replacement {
  start: number;
  end: number;
  emoji: string;
}

/** Returns the places of the known names in a text, in their order. */
export function findNames(text: string, emojiOf: (name: string) => string | undefined): Replacement[] {
  return [...withoutLiterals(text).matchAll(NAMES)].flatMap((run) =>
    [...run[0].matchAll(/:([^:]+):/g)].flatMap(({ 0: whole, 1: name, index }) => {
      const emoji = emojiOf(name!.toLowerCase());
      const start = run.index + index;
      return emoji ? { start, end: start + whole.length, emoji } : [];
    }),
  );
}

export function replaceNames(text: string, emojiOf: (name: string) => string | undefined): string {
  const replace = (rest: string, { start, end, emoji }: Replacement) => rest.slice(0, start) + emoji + rest.slice(end);
  return findNames(text, emojiOf).reduceRight(replace, text);
}

/** Returns the begun name at the end of a text, and the place of its colon. */
export function typedName(text: string): { start: number; typed: string } | undefined {
  const match = BEGUN.exec(withoutLiterals(text));
  return match ? { start: match.index, typed: match[1]!.toLowerCase() } : undefined;
}
