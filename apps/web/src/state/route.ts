// The address of the page. It is in the hash, so the server never learns what the user reads.

import { signal } from "@preact/signals";

/** What is shown of a conversation. */
export interface Focus {
  /** The position of a message to highlight. */
  at?: number;
  /** The position of the root of the open thread. */
  thread?: number;
  panel?: string;
}

export interface Route extends Focus {
  conversation?: string;
  isSettings?: boolean;
}

export const HOME = "#/";
export const SETTINGS = "#/settings";

/** A join link that the user has opened. It waits in `sessionStorage` during a sign-up. */
export const pendingLink = signal(sessionStorage.getItem("link") ?? "");
pendingLink.subscribe((link) => sessionStorage.setItem("link", link));
if (location.pathname === "/j") {
  pendingLink.value = `${location.origin}/j${location.hash}`;
  // The link is a secret, and must not stay in the history.
  history.replaceState(null, "", "/");
}

/** Each navigation makes a new object, so a second jump to the same message is noticed. */
export const route = signal(parse());

function parse(): Route {
  const [path = "", query] = location.hash.split("?");
  const values = new URLSearchParams(query);
  const position = (name: string) => (/^[1-9]\d{0,14}$/.test(values.get(name) ?? "") ? +values.get(name)! : undefined);
  return {
    conversation: /^#\/c\/(\w+)$/.exec(path)?.[1],
    isSettings: path === SETTINGS,
    at: position("at"),
    thread: position("thread"),
    panel: values.get("panel") ?? undefined,
  };
}

addEventListener("hashchange", ({ oldURL }) => {
  if (!history.state) history.replaceState({ from: new URL(oldURL).hash || HOME }, "");
  route.value = parse();
});

/**
 * An overlay has an entry of its own in the history, with the address of its page, so that Back
 * closes only the overlay. The entry stays when the overlay is closed otherwise, because removing
 * it would race with the next navigation. That navigation replaces it, and Back skips it.
 */
const isLayer = (): boolean => !!history.state?.isLayer;

/** The address of the present entry, if that was made for an overlay. */
let layer = isLayer() ? location.hash : undefined;

export function addLayer(): void {
  if (!isLayer()) history.pushState({ ...history.state, isLayer: true }, "");
  layer = location.hash;
}

/** Calls `close` when Back leaves the entry of an overlay. It returns whether one was open. */
export function onBack(close: () => boolean): void {
  addEventListener("popstate", () => {
    const hasLeft = layer === location.hash && !isLayer();
    layer = isLayer() ? location.hash : undefined;
    if (hasLeft && !close()) history.back();
  });
}

export function addressOf(conversation: string, focus: Focus = {}): string {
  const query = Object.entries(focus).flatMap(([name, value]) => (value ? `${name}=${value}` : []));
  return `#/c/${conversation}${query.length ? "?" : ""}${query.join("&")}`;
}

export function go(address: string): void {
  if (address === location.hash) route.value = parse();
  else if (isLayer()) {
    history.replaceState(null, "");
    location.replace(address);
  } else location.hash = address;
}

/** Goes to an enclosing page. If the user came from there, the history does not grow. */
export function goUp(address: string): void {
  if (history.state?.from === address) return history.go(isLayer() ? -2 : -1);
  history.replaceState({}, "", address);
  layer = undefined;
  route.value = parse();
}
