// The parts of `#platform` that need Web Crypto, which browsers and Node have.

/** Returns the tag by which a new engine recognises a post or a group of the last one. */
export function newTag(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(16));
}

/** Returns the name of a user's own store, below the store that the app has named. */
export async function ownStore(named: string, userId: string): Promise<string> {
  const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(userId)), 0, 16);
  return `${named}/user-${Array.from(hash, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}
