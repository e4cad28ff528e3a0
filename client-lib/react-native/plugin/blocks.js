// Marked blocks of lines in the app's source files. A later prebuild replaces them.

/** Removes all blocks of this plugin. */
function removeBlocks(source) {
  return source.replace(/\n *(?:\/\/|#) rove-react-native begin\n[^]*?(?:\/\/|#) rove-react-native end/g, "");
}

/** Returns `lines` as a block. `prefix` is the indentation and the sign of a comment. */
function block(prefix, lines) {
  return ["", `${prefix} rove-react-native begin`, ...lines, `${prefix} rove-react-native end`].join("\n");
}

/** Inserts `text` after the first match of `anchor`. `place` names the anchor for an error. */
function insertAfter(source, { anchor, place }, text) {
  if (!anchor.test(source)) {
    throw new Error(`rove-react-native cannot find ${place}. Remove the plugin, and see docs/sdk/react-native.md.`);
  }
  return source.replace(anchor, (found) => found + text);
}

module.exports = { block, insertAfter, removeBlocks };
