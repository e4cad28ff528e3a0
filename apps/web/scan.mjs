// Finds the texts in a script, and what would not follow the language in a script or a style.

import { parsers } from "prettier/plugins/typescript";
import { LABEL_SELECTOR, misuseOf, readsLabel, readsModifier } from "./misuse.mjs";

/** Attributes and properties whose values the user sees or hears. */
const SHOWN =
  /^(aria-(label|valuetext|description|roledescription)|data-label|alt|title|label|placeholder|hint|submit)$/;
/** Functions whose first argument the user sees or hears. */
const SHOWING = new Set(["toast", "announce"]);
/** A capital word and a further word, as at the start of a sentence. */
const SENTENCE = /^[A-Z][a-z]* [a-z]/;
/** Names that are the same in all languages. */
const NAMES = /\b(Rove|GIF)\b/g;

const hasWords = (text) => /\p{L}{2}/u.test(text.replace(NAMES, ""));
const isString = (node) => node?.type === "Literal" && typeof node.value === "string";
const isText = (node) => node.type === "CallExpression" && ["t", "plural"].includes(node.callee.name);

function* walk(node, parents = []) {
  yield [node, parents];
  const children = Object.entries(node).flatMap(([name, value]) => (name === "comments" ? [] : value));
  for (const child of children) if (typeof child?.type === "string") yield* walk(child, [node, ...parents]);
}

/** Returns whether the value of an expression ends up on the screen as it is. */
function isShown(node, [parent, ...above]) {
  switch (parent.type) {
    case "ConditionalExpression":
      return parent.test !== node && isShown(parent, above);
    case "LogicalExpression":
      return isShown(parent, above);
    case "BinaryExpression":
      return parent.operator === "+" && isShown(parent, above);
    case "JSXExpressionContainer":
      return above[0].type !== "JSXAttribute" || isShown(parent, above);
    case "JSXAttribute":
      return SHOWN.test(parent.name.name) || parent.name.name === "text";
    case "Property":
      return parent.value === node && SHOWN.test(parent.key.name);
    case "CallExpression":
      return SHOWING.has(parent.callee.name) && parent.arguments[0] === node;
    default:
      return false;
  }
}

/** Returns the words of a node that are not from the catalogue. */
function literalOf(node, parents) {
  if (node.type === "JSXText") return hasWords(node.value) && node.value.trim();
  const pieces = node.type === "TemplateLiteral" ? node.quasis.map(({ value }) => value.raw) : undefined;
  const text = isString(node) ? node.value : pieces?.join("…");
  if (!text || isText(parents[0]) || !hasWords(text)) return false;
  return (SENTENCE.test(text) || isShown(node, parents)) && text;
}

/** Adds the text of a call of `t` or `plural` to `texts`. Returns a problem, if there is one. */
function collect({ callee, arguments: [first, one, other] }, texts) {
  const isPlural = callee.name === "plural";
  if (!(isPlural ? [one, other] : [first]).every(isString)) return `${callee.name} needs literal strings`;
  const key = isPlural ? other.value : first.value;
  const text = isPlural ? { one: one.value, other: key } : key.replace(/^[\w ]+\|/, "");
  const isConflict = texts.has(key) && JSON.stringify(texts.get(key)) !== JSON.stringify(text);
  texts.set(key, text);
  return isConflict && `"${key}" has other forms in another place`;
}

/** Returns the uses of a variable that follow its declaration, each with its parents. */
function usesOf({ id, range }, parents) {
  const at = parents.findIndex(({ type }) => type === "BlockStatement" || type === "Program");
  const isUse = ([node]) => node.type === "Identifier" && node.name === id.name && node.range[0] >= range[1];
  return [...walk(parents[at], parents.slice(at + 1))].filter(isUse);
}

const NO_LABELS = "select by a class, because labels are translated";

/** Returns a problem if a node would fail in another language or keyboard layout. */
function dependenceOf(path, node, parents) {
  if (readsModifier(path, node)) return "read shortcuts with shortcutOf() of base/keys.ts";
  if (LABEL_SELECTOR.test(isString(node) ? node.value : (node.value?.cooked ?? ""))) return NO_LABELS;
  const misuse = (isText(node) || readsLabel(node)) && misuseOf(node, parents, usesOf);
  return misuse && `a translated text is only for people, but this one reaches ${misuse}`;
}

/** Adds the texts of a script to the map `texts`, and returns its problems. */
export function scanScript(path, source, texts) {
  const problems = [];
  for (const [node, parents] of walk(parsers.typescript.parse(source, { filepath: path }))) {
    const literal = literalOf(node, parents);
    const ofText = isText(node) ? collect(node, texts) : literal && `pass "${literal}" through t()`;
    const problem = ofText || dependenceOf(path, node, parents);
    if (problem) problems.push(`${path}:${source.slice(0, node.range[0]).split("\n").length}: ${problem}`);
  }
  return problems;
}

const SIDE = /(?<![\w-])((margin|padding|border|scroll-margin|scroll-padding)(-top|-bottom)?-)?(left|right)[\w-]*\s*:/;
const SIDE_VALUE = /(?<![\w-])(text-align|float|clear|justify-\w+)\s*:\s*(left|right)\b/;
const SHORTHAND = /(?<![\w-])(margin|padding|inset|border-width|border-radius)\s*:([^;]*)/;

/** Returns whether a shorthand treats the two sides differently. The safe areas are physical. */
function isUneven(line) {
  const [, property, all = ""] = SHORTHAND.exec(line) ?? [];
  if (all.includes("safe-area-inset-left")) return false;
  const depth = (end) => all.slice(0, end).split("(").length - all.slice(0, end).split(")").length;
  const values = all.replace(/ /g, (space, at) => (depth(at) > 0 ? "" : space)).trim();
  const [first, second = first, third = first, fourth = second] = values.split(" ");
  return property === "border-radius" ? first !== second || third !== fourth : second !== fourth;
}

/** Returns the lines of a style that name the left or the right side, or select by a label. */
export function scanStyle(path, source) {
  return source.split("\n").flatMap((line, index) => {
    if (LABEL_SELECTOR.test(line)) return `${path}:${index + 1}: ${NO_LABELS}`;
    const isPhysical = SIDE.test(line) || SIDE_VALUE.test(line) || isUneven(line);
    if (!isPhysical || line.includes("/* physical */")) return [];
    return `${path}:${index + 1}: use a logical property for "${line.trim()}"`;
  });
}
