function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // Some libraries put `file://` before a path without encoding its `%`.
    return text;
  }
}

/** Returns the path of a `file://` URI or an absolute path. Other URIs have none. */
export function pathOf(uri: string): string | undefined {
  if (uri.startsWith("/")) return uri;
  const path = /^file:(?:\/\/(?:localhost)?)?(\/.*)$/is.exec(uri)?.[1];
  return path && decoded(path);
}

/** Returns the end of a URI's path. A `data:` URI has none. */
export function nameIn(uri: string): string | undefined {
  const path = pathOf(uri) ?? decoded(/^\w+:\/\/[^/]*(\/[^?#]*)/.exec(uri)?.[1] ?? "");
  return path.split("/").pop() || undefined;
}

export function uriOf(path: string): string {
  return `file://${path.split("/").map(encodeURIComponent).join("/")}`;
}
