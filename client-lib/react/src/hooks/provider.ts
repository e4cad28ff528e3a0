// The provider, and the hooks that read its session.

import { type ReactElement, type ReactNode, createContext, createElement } from "react";
import { useCallback, useContext, useEffect, useMemo } from "react";
import { Client, type ConnectionState, type FetchToken, type LogInOptions } from "rove-client";
import { LOGGED_OUT, OPENING, SessionModel, type SessionState } from "rove-client/models";
import { type Follower, useFollower, useStore } from "./store.ts";

/** Lets the provider log in one of your backend's users, and close the client afterwards. */
export interface LogInProps {
  /** The URL of the Rove server. */
  readonly server: string;
  /** The id that your backend has for the user. Without one, the session is `loggedOut`. */
  readonly userId: string | null | undefined;
  /** Asks your backend for a login token. It may be a new function in each render. */
  readonly fetchToken: FetchToken;
  /** A change of their values opens the client again. */
  readonly options?: LogInOptions;
  readonly client?: never;
}

/** Gives the provider a client that the app opens and closes itself. */
export interface ClientProps {
  /** Without one, the session is `opening`. */
  readonly client: Client | undefined;
  readonly server?: never;
  readonly userId?: never;
  readonly fetchToken?: never;
  readonly options?: never;
}

export type RoveProviderProps = (LogInProps | ClientProps) & { readonly children?: ReactNode };

export interface Session extends SessionState {
  /** Logs in now, after `failed` or `loggedOut`. It has no effect with the prop `client`. */
  readonly retry: () => void;
}

const SessionContext = createContext<Session | undefined>(undefined);

const CONNECTING: ConnectionState = { status: "connecting" };
const CLOSED: ConnectionState = { status: "closed" };

/** Gives a client to the hooks and components below it. It always renders its children. */
export function RoveProvider(props: RoveProviderProps): ReactElement {
  const own = useLogin(props);
  const given = useGivenClient(props.client);
  const { retry } = own;
  const state = props.server === undefined ? given : own.state;
  const session = useMemo(() => ({ ...state, retry }), [state, retry]);
  useEffect(() => followPage(session), [session]);
  return createElement(SessionContext.Provider, { value: session }, props.children);
}

function useLogin({ server, userId, fetchToken, options }: RoveProviderProps): {
  state: SessionState;
  retry: () => void;
} {
  const optionsJson = JSON.stringify(options ?? {});
  const model = useMemo(() => {
    if (server === undefined || !userId) return new SessionModel(undefined);
    return new SessionModel((token) =>
      Client.logInAsUser(server, userId, token, JSON.parse(optionsJson) as LogInOptions),
    );
  }, [server, userId, optionsJson]);
  useEffect(() => {
    model.fetchToken = fetchToken;
  }, [model, fetchToken]);
  useEffect(() => {
    model.start();
    return () => model.stop();
  }, [model]);
  return { state: useStore(model.store), retry: model.retry };
}

function useGivenClient(client: Client | undefined): SessionState {
  const isClosed = useStateOf(client)?.status === "closed";
  return useMemo(() => {
    if (!client) return OPENING;
    return isClosed ? LOGGED_OUT : { ...OPENING, status: "ready", client };
  }, [client, isClosed]);
}

/** Tells the client whether the page is visible, and repeats a login when the network returns. */
function followPage({ client, willRetry, retry }: Session): (() => void) | undefined {
  if (typeof document === "undefined") return undefined;
  const page = document;
  const report = (): void => client?.setForeground(page.visibilityState !== "hidden");
  if (page.visibilityState === "hidden") report();
  page.addEventListener("visibilitychange", report);
  if (willRetry) page.defaultView?.addEventListener("online", retry);
  return () => {
    page.removeEventListener("visibilitychange", report);
    page.defaultView?.removeEventListener("online", retry);
  };
}

function useStateOf(client: Client | undefined): ConnectionState | undefined {
  const follower: Follower<ConnectionState> = useCallback(
    (scope, show) => {
      if (client) scope.onClose(onState(client, show));
    },
    [client],
  );
  return useFollower(follower) ?? client?.state;
}

/** `states()` cannot be cancelled while it waits, so all components share one loop for a client. */
const stateListeners = new WeakMap<Client, Set<(state: ConnectionState) => void>>();

function onState(client: Client, listener: (state: ConnectionState) => void): () => void {
  const known = stateListeners.get(client);
  const listeners = known ?? new Set();
  const announce = async (): Promise<void> => {
    for await (const state of client.states()) for (const each of listeners) each(state);
  };
  stateListeners.set(client, listeners.add(listener));
  if (known) listener(client.state);
  else void announce();
  return () => void listeners.delete(listener);
}

/** Returns the state of the login. It throws outside of a `RoveProvider`. */
export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error("Rove's hooks and components need a <RoveProvider> above them");
  return session;
}

/** Returns the client for calls that have no hook, or `undefined` until the user is logged in. */
export function useClient(): Client | undefined {
  return useSession().client;
}

/** Returns the state of the connection. It is `connecting` during the login. */
export function useConnection(): ConnectionState {
  const { client, status } = useSession();
  return useStateOf(client) ?? (status === "opening" ? CONNECTING : CLOSED);
}
