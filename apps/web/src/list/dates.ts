// Reads the dates of `since:` and `before:` as the terminal does, in the time zone of the browser.

const WEEKDAYS = "sunday monday tuesday wednesday thursday friday saturday".split(" ");
const MONTHS = "january february march april may june july august september october november december".split(" ");

const UNITS: [RegExp, (date: Date, count: number) => number][] = [
  [/^(s|secs?|seconds?)$/, (date, count) => +date - count * 1_000],
  [/^(m|mins?|minutes?)$/, (date, count) => +date - count * 60_000],
  [/^(h|hours?)$/, (date, count) => +date - count * 3_600_000],
  [/^(d|days?)$/, (date, count) => +date - count * 86_400_000],
  [/^(w|weeks?)$/, (date, count) => +date - count * 604_800_000],
  [/^(mo|months?)$/, monthsBefore],
  [/^(y|years?)$/, (date, count) => monthsBefore(date, 12 * count)],
];

function monthsBefore(date: Date, count: number): number {
  const lastDay = new Date(date.getFullYear(), date.getMonth() - count + 1, 0).getDate();
  return date.setMonth(date.getMonth() - count, Math.min(date.getDate(), lastDay));
}

const indexIn = (names: string[], word: string) => names.findIndex((it) => word.length >= 3 && it.startsWith(word));

/** Reads `3d` or `1h30m`. */
function age(text: string, now: Date): number | undefined {
  if (!/^(\d+[a-z]+)+$/.test(text)) return undefined;
  let ms = +now;
  for (const [, count, unit] of text.matchAll(/(\d+)([a-z]+)/g)) {
    const subtract = UNITS.find(([name]) => name.test(unit!))?.[1];
    if (!subtract) return undefined;
    ms = subtract(new Date(ms), Number(count)) || 0;
  }
  return ms;
}

/** Returns year, month and day. A text with two meanings has none. */
function numbers(text: string, now: Date): number[] | undefined {
  const words = /^(\d{4})(\d\d)(\d\d)$/.exec(text)?.slice(1) ?? text.split(/[-/.,年月日년월일]/).filter(Boolean);
  const kind = (word: string) => (/^\d{4}$/.test(word) ? "y" : /^\d\d?$/.test(word) ? "n" : "m");
  const form = words.map(kind).join("");
  const [a = 0, b = 1, c = 1] = words.map((word) => (kind(word) === "m" ? indexIn(MONTHS, word) + 1 : Number(word)));
  if (/^y([mn]n?)?$/.test(form)) return [a, b, c];
  if (/^[mn]y$/.test(form)) return [b, a, 1];
  // With dots, the day comes first in all countries.
  if (form === "nmy" || (form === "nny" && b <= 12 && (text.includes(".") || a > 12 || a === b))) return [c, b, a];
  if (form === "mny" || (form === "nny" && b > 12)) return [c, a, b];
  if (form !== "mn" && form !== "nm") return undefined;
  const [month, day] = form === "mn" ? [a, b] : [b, a];
  return [now.getFullYear() - Number(new Date(now.getFullYear(), month - 1, day) > now), month, day];
}

function startOfDay(text: string, now: Date): Date | undefined {
  const weekday = indexIn(WEEKDAYS, text);
  const daysAgo = weekday < 0 ? ["today", "yesterday"].indexOf(text) : (now.getDay() + 7 - weekday) % 7;
  if (daysAgo >= 0) return new Date(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo);
  const [year = NaN, month = NaN, day] = numbers(text, now) ?? [];
  const date = new Date(year, month - 1, day);
  return date.getMonth() === month - 1 && date.getDate() === day ? date : undefined;
}

function moment(text: string, now: Date): number | undefined {
  if (text === "now") return +now;
  if (/^(@\d{1,11}|\d{10})$/.test(text)) return Number(text.replace("@", "")) * 1_000;
  if (/^\d{13}$/.test(text)) return Number(text);
  const clock = /^(?:(.+\d)t)?(\d\d?)(?=[:ap])(?::([0-5]\d))?(?::([0-5]\d))?([ap]m)?(z|[+-]\d\d:?\d\d)?$/.exec(text);
  if (!clock) return age(text, now) ?? startOfDay(text, now)?.getTime();
  const [, day = "today", hours = 0, minutes = 0, seconds = 0, half, zone] = clock;
  const date = startOfDay(day, now);
  if (!date || +hours > (half ? 12 : 23)) return undefined;
  const time = [half ? (+hours % 12) + (half === "pm" ? 12 : 0) : +hours, +minutes, +seconds] as const;
  if (!zone) return date.setHours(...time);
  const offset = Date.parse(`1970-01-01T00:00${zone.toUpperCase().replace(/(\d\d)(\d\d)/, "$1:$2")}`);
  return Date.UTC(date.getFullYear(), date.getMonth(), date.getDate(), ...time) + offset;
}

/** Returns the moment that one word names, in milliseconds of the Unix epoch. */
export function parseDate(word: string, now = new Date()): number | undefined {
  const ms = moment(word.normalize("NFKC").toLowerCase(), now) ?? NaN;
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
