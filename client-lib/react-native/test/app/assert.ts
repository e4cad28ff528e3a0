// The parts of `node:assert/strict` that the scenarios of client-lib/web use.

/** Unlike plain JSON, this has `undefined`, and does not depend on the order of fields. */
function written(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "undefined";
  const fields = Object.entries(value).map(([name, field]) => `${name}: ${written(field)}`);
  return `${value.constructor.name} { ${fields.sort().join(", ")} }`;
}

function fail(message: string): never {
  throw new Error(message);
}

const ok = (value: unknown) => value || fail(`${written(value)} is not truthy`);
const equal = (found: unknown, wanted: unknown) =>
  Object.is(found, wanted) || fail(`${written(found)} is not ${written(wanted)}`);
const deepEqual = (found: unknown, wanted: unknown) => equal(written(found), written(wanted));
const notEqual = (found: unknown, other: unknown) => ok(!Object.is(found, other));
const match = (text: string, pattern: RegExp) => pattern.test(text) || fail(`${text} does not match ${pattern}`);

async function rejects(work: Promise<unknown> | (() => Promise<unknown>), wanted: object): Promise<void> {
  const error = await (typeof work === "function" ? work() : work).then(
    () => fail(`nothing has failed with ${written(wanted)}`),
    (thrown) => thrown,
  );
  for (const [name, value] of Object.entries(wanted instanceof RegExp ? { message: wanted } : wanted)) {
    if (value instanceof RegExp) match(error[name], value);
    else if (error[name] !== value) fail(`${name} is not ${value} in ${written(error)}: ${error.message}`);
  }
}

export default { deepEqual, equal, fail, match, notEqual, ok, rejects };
