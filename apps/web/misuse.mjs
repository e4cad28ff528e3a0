// Finds code that works only in English, or only with a Latin keyboard.

/** A selector for the value of a translated attribute. */
export const LABEL_SELECTOR =
  /\[\s*(aria-(label|valuetext|description|roledescription)|data-label|alt|title|label|placeholder)\s*[~|^$*]?=/;

/** Properties that hold a translated text. */
const LABEL = /^(ariaLabel|aria-label|label|placeholder|alt|textContent|innerText)$/;
/** Attributes and properties whose values a program reads. */
const FOR_PROGRAMS =
  /^(id|key|code|kind|type|tag|role|class|className|href|src|hash|rel|target|accept|method|icon|autocomplete|dropEffect|data-(?!label).*)$/;
/** The only methods that may get a translated text. The others belong to an API, or compare. */
const TAKES_TEXT = /^(push|unshift|concat|format|showNotification|fillText)$/;
/** Functions and classes that take names and addresses. */
const TAKES_NAMES =
  /^((add|remove)EventListener|fetch|go|goUp|may|part|matchMedia|postMessage|RegExp|URL|Set|\w*Event|BroadcastChannel)$/;
/** Methods whose result still has the text, and methods that compare the text. */
const KEEPS = /^(to(Locale)?(Lower|Upper)Case|trim\w*|normalize|slice|replace(All)?|join|filter|at)$/;
const COMPARES = /^(includes|indexOf|lastIndexOf|startsWith|endsWith|match|search)$/;
const STORES = /^(localStorage|sessionStorage|dataset)$/;

const nameOf = (node) => `${node.name ?? node.property?.name ?? node.value}`;

/** Returns whether an expression reads a label back, from the document or from an object. */
export function readsLabel(node) {
  if (node.type === "MemberExpression") return !node.computed && LABEL.test(nameOf(node));
  const isGetter = node.type === "CallExpression" && nameOf(node.callee) === "getAttribute";
  return isGetter && LABEL_SELECTOR.test(`[${node.arguments[0]?.value}=`);
}

/**
 * Returns how a program depends on the value of an expression, if it does. `usesOf` returns the
 * uses of a variable, each with its parents. Values are not followed into functions or other files.
 */
export function misuseOf(node, [parent, ...above], usesOf) {
  const further = () => misuseOf(parent, above, usesOf);
  switch (parent.type) {
    case "ConditionalExpression":
      return parent.test !== node && further();
    case "ArrayExpression":
    case "ChainExpression":
    case "JSXExpressionContainer":
    case "LogicalExpression":
    case "TemplateLiteral":
    case "TSAsExpression":
    case "TSNonNullExpression":
      return further();
    case "BinaryExpression":
      if (parent.operator === "+") return further();
      return ![parent.left, parent.right].some(({ name }) => name === "undefined") && "a comparison";
    case "SwitchCase":
    case "SwitchStatement":
      return "a comparison";
    case "MemberExpression":
      if (parent.property === node) return parent.computed && "a key";
      if (COMPARES.test(nameOf(parent))) return "a comparison";
      return parent.computed ? further() : KEEPS.test(nameOf(parent)) && misuseOf(above[0], above.slice(1), usesOf);
    case "Property":
      return parent.key === node ? parent.computed && "a key" : FOR_PROGRAMS.test(nameOf(parent.key)) && "a name";
    case "JSXAttribute": {
      const isField = /^([a-z]+|\w*Field|Select|Switch)$/.test(nameOf(above[0].name));
      return (FOR_PROGRAMS.test(nameOf(parent.name)) || (isField && nameOf(parent.name) === "name")) && "a name";
    }
    case "AssignmentExpression": {
      const { left, right } = parent;
      return (
        right === node &&
        left.object &&
        (FOR_PROGRAMS.test(nameOf(left)) || STORES.test(nameOf(left.object))) &&
        "a name"
      );
    }
    case "CallExpression":
    case "NewExpression": {
      const { callee } = parent;
      const isRefused = callee.object ? !TAKES_TEXT.test(nameOf(callee)) : TAKES_NAMES.test(nameOf(callee));
      return callee !== node && isRefused && `a call of ${nameOf(callee)}`;
    }
    case "VariableDeclarator":
      return (
        parent.init === node &&
        usesOf(parent, above)
          .map((use) => misuseOf(...use, usesOf))
          .find(Boolean)
      );
    default:
      return false;
  }
}

/** Returns whether a node reads Ctrl or ⌘ outside of the file that knows the keyboard layouts. */
export function readsModifier(path, node) {
  return node.type === "Identifier" && /^(ctrl|meta)Key$/.test(node.name) && !path.endsWith("base/keys.ts");
}
