/** Returns the path of a `file://` URI or an absolute path. Other URIs have none. */
export function pathOf(uri: string): string | undefined {
  if (uri.startsWith("/")) return uri;
  const path = /^file:(?:\/\/(?:localhost)?)?(\/.*)$/is.exec(uri)?.[1];
  try {
    return path && decodeURIComponent(path);
  } catch {
    // Some libraries put `file://` before a path without encoding its `%`.
    return path;
  }
}

export function uriOf(path: string): string {
  return `file://${path.split("/").map(encodeURIComponent).join("/")}`;
}
