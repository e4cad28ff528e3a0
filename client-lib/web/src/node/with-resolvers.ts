// The QMux library needs `Promise.withResolvers`, which Node 20 lacks. The build replaces its uses
// with this function, so the app's `Promise` stays as it is.

function withResolvers() {
  const settle = {};
  const promise = new Promise((resolve, reject) => Object.assign(settle, { resolve, reject }));
  return { promise, ...settle };
}

export { withResolvers as "Promise.withResolvers" };
