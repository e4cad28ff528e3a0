// The round trip to the provider: the authorization code flow with PKCE (spec/http.md, 7.13).
//
// The tab checks that the answer belongs to its own request. The server redeems the code, and
// checks the ID token. That token is only ever in memory.

import {
  AuthorizationResponseError,
  calculatePKCECodeChallenge,
  generateRandomCodeVerifier,
  generateRandomState,
  validateAuthResponse,
} from "oauth4webapi";
import { t } from "../base/language.ts";
import { ask } from "../platform/server.ts";
import { remember } from "../platform/storage.ts";
import { client } from "../state/session.ts";

/** The action that needs an ID token. */
export type Purpose = "logIn" | "link" | "deleteAccount" | "resetKeys" | "logInAgain";

/** A request that waits for its answer. */
export interface Trip {
  purpose: Purpose;
  /** The account that was logged in at the start. */
  account?: string;
  /** The address in the page to return to. */
  hash: string;
  provider: { issuer: string; authorization_endpoint: string; client_id: string; scope: string };
  state: string;
  verifier: string;
}

/** The answer of `POST /v1/sign-on/token`. */
export interface Identity {
  id_token: string;
  account: number | null;
  handle: string;
  may_sign_up: boolean;
  may_choose_handle: boolean;
}

/** A key of `sessionStorage`, so each tab has its own trip. */
const TRIP = "signOn";
/** A key of `localStorage`: somebody has signed on in this browser, and the provider may still know that person. */
const WAS_USED = "hasSignedOn";
/** As for the reasons that the server passes on. A longer text would fill the dialog. */
const REASON_LENGTH = 500;
const REDIRECT = `${location.origin}/`;

export const EXPIRED = t("The sign-on has expired, or was already used. Start it again.");
export const FOREIGN = t("This answer does not belong to a sign-on of this tab. Start the sign-on again.");

async function call<T>(path: string, fields: (keyof T)[], body?: object): Promise<T> {
  const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const { status, value, refusal: error } = await ask<T>(`/v1/sign-on/${path}`, fields, post);
  if (!error) return value;
  const withReason = (text: string) => `${text} (${error.message})`;
  const unreachable = t("The provider cannot be reached. Try again later.");
  const texts: Record<string, string> = {
    Unauthenticated: withReason(EXPIRED),
    Unavailable: withReason(unreachable),
    Forbidden: t("The answer of the provider is not valid: {reason}.", { reason: error.message }),
    NotFound: t("This server has no single sign-on."),
    Internal: withReason(t("Single sign-on is not set up correctly. Tell the operator of this server.")),
  };
  const text = texts[error.code] ?? unreachable;
  throw Object.assign(new Error(text), { retryAfterMs: status === 429 && error.retry_after_ms });
}

/** Leaves the page for the provider. With `asksAgain`, a session at the provider is not enough. */
export async function start(purpose: Purpose, asksAgain = purpose !== "logIn"): Promise<void> {
  const provider = await call<Trip["provider"]>("provider", ["issuer", "authorization_endpoint", "client_id"]);
  const [state, verifier] = [generateRandomState(), generateRandomCodeVerifier()];
  const challenge = await calculatePKCECodeChallenge(verifier);
  const parameters = {
    response_type: "code",
    client_id: provider.client_id,
    redirect_uri: REDIRECT,
    scope: provider.scope,
    state,
    nonce: challenge,
    code_challenge: challenge,
    code_challenge_method: "S256",
    ...((asksAgain || !!localStorage.getItem(WAS_USED)) && { prompt: "login" }),
  };
  const url = new URL(provider.authorization_endpoint);
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  const trip: Trip = { purpose, account: client?.account, hash: location.hash, provider, state, verifier };
  sessionStorage[TRIP] = JSON.stringify(trip);
  location.assign(url);
}

/** Returns the trip of this tab, only once. */
export function takeTrip(): Trip | undefined {
  const stored = sessionStorage.getItem(TRIP);
  sessionStorage.removeItem(TRIP);
  return stored ? JSON.parse(stored) : undefined;
}

function codeOf({ provider, state }: Trip, answer: string): string {
  try {
    const codes = validateAuthResponse(provider, provider, new URLSearchParams(answer), state).getAll("code");
    if (codes.length === 1 && codes[0]) return codes[0];
  } catch (error) {
    // The state is right here, so a stranger's link cannot put this text on the page.
    if (error instanceof AuthorizationResponseError) {
      const reason = (error.error_description || error.error).slice(0, REASON_LENGTH);
      throw new Error(t("The provider has refused the sign-on: {reason}", { reason }), { cause: error });
    }
  }
  throw new Error(FOREIGN);
}

/** Exchanges the query with which the provider has sent the user back. */
export async function redeem(trip: Trip, answer: string): Promise<Identity> {
  const identity = await call<Identity>("token", ["id_token", "may_sign_up"], {
    code: codeOf(trip, answer),
    code_verifier: trip.verifier,
    redirect_uri: REDIRECT,
  });
  remember(WAS_USED, "yes");
  return identity;
}
