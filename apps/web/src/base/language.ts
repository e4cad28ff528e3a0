// The texts of the page. The English text is the key of its translation, and `texts.mjs` collects
// the keys into `languages/en.json`.

/** A translation, or its forms for the categories of `Intl.PluralRules`. */
export type Translation = string | Partial<Record<Intl.LDMLPluralRule, string>>;

export interface Language {
  tag: string;
  direction: "ltr" | "rtl";
  /** The locale of dates and numbers. Without one, it is the browser's. */
  locale?: string;
  texts: Record<string, Translation>;
}

type Values = Record<string, string | number>;

/** The language in use. It is set once, before any text is made. */
export const language: Language = { tag: "en", direction: "ltr", texts: {} };

export const isRightToLeft = (): boolean => language.direction === "rtl";
export const isEnglish = (): boolean => /^en\b/.test(language.tag);

const PLACEHOLDER = /\{(\w+)\}/g;

let numbers: Intl.NumberFormat | undefined;
let rules: Intl.PluralRules | undefined;

export function formatNumber(value: number): string {
  return (numbers ??= new Intl.NumberFormat(language.locale)).format(value);
}

function fill(text: string, values: Values): string {
  return text.replace(PLACEHOLDER, (place, name: string) => {
    const value = values[name] ?? place;
    if (typeof value === "number") return formatNumber(value);
    // Without isolation, a Latin name at the start would turn the whole sentence around.
    return isRightToLeft() && value !== place ? `\u2068${value}\u2069` : value;
  });
}

/** Translates a text, and fills its places. A context, as in "verb|Archive", is not shown. */
export function t(english: string, values: Values = {}): string {
  const text = language.texts[english];
  return fill(typeof text === "string" ? text : english.replace(/^[\w ]+\|/, ""), values);
}

/** Translates a text that depends on a number, which fills the place `{count}`. */
export function plural(count: number, one: string, other: string, values: Values = {}): string {
  const forms = language.texts[other];
  rules ??= new Intl.PluralRules(language.tag);
  const text = typeof forms === "object" ? (forms[rules.select(count)] ?? forms.other) : forms;
  return fill(text ?? (count === 1 ? one : other), { count, ...values });
}

/** Fills the places that `t` has left open with elements. */
export function rich<Element>(text: string, elements: Record<string, Element>): (Element | string)[] {
  return text.split(PLACEHOLDER).map((piece, index) => (index % 2 ? (elements[piece] ?? `{${piece}}`) : piece));
}
