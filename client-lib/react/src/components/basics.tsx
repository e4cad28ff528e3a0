// The small parts that several components share.

import { type KeyboardEvent, type ReactElement, type ReactNode, useCallback } from "react";
import { useClient, useSession } from "../hooks/provider.ts";
import { type Follower, useFollower } from "../hooks/store.ts";
import { useTexts } from "./texts.tsx";

/** The lines of each icon, in a square of 24 units. */
const ICONS = {
  attach: "M12 5v14M5 12h14",
  back: "M15 5l-7 7 7 7",
  close: "M6 6l12 12M18 6L6 18",
  delivered: "M2 13l4 4 9-10M12 16l1 1 9-10",
  down: "M5 9l7 7 7-7",
  edit: "M4 20l1-5L16 4l4 4L9 19zM13 7l4 4",
  file: "M12 4v11M7 11l5 5 5-5M5 20h14",
  react: "M12 3a9 9 0 100 18 9 9 0 000-18M8 14q4 5 8 0M9 9v1M15 9v1",
  remove: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
  reply: "M10 6l-6 5 6 5M4 11h10q6 0 6 8",
  send: "M12 19V5M6 11l6-6 6 6",
  sending: "M12 4a8 8 0 100 16 8 8 0 000-16M12 8v4l3 2",
  stored: "M5 13l4 4 9-10",
};

export type IconName = keyof typeof ICONS;

export function Icon({ name }: { name: IconName }): ReactElement {
  return (
    <svg className="rove-icon" data-icon={name} viewBox="0 0 24 24" aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}

interface IconButtonProps {
  readonly icon: IconName;
  readonly label: string;
  readonly onClick: () => void;
}

export function IconButton({ icon, label, onClick }: IconButtonProps): ReactElement {
  return (
    <button type="button" className="rove-icon-button" aria-label={label} title={label} onClick={() => onClick()}>
      <Icon name={icon} />
    </button>
  );
}

export function TextButton({ children, onClick }: { children: ReactNode; onClick: () => void }): ReactElement {
  return (
    <button type="button" className="rove-button" onClick={() => onClick()}>
      {children}
    </button>
  );
}

/** Shows an error until the user dismisses it. */
export function ErrorBar({ error, onDismiss }: { error: Error | undefined; onDismiss: () => void }): ReactNode {
  const texts = useTexts();
  if (!error) return null;
  return (
    <div className="rove-bar rove-error" role="alert">
      <span>{texts.error(error)}</span>
      <IconButton icon="close" label={texts.dismiss} onClick={onDismiss} />
    </div>
  );
}

/** Stands in for content that is not there yet: shows the state of the login, or `error`. */
export function Placeholder({ error, onRetry }: { error?: Error; onRetry?: () => void }): ReactElement {
  const texts = useTexts();
  const session = useSession();
  const failure = session.error ?? error;
  const retry = session.error ? session.retry : onRetry;
  if (!failure) {
    return (
      <div className="rove-placeholder" role="status">
        {session.status === "loggedOut" ? texts.loggedOut : texts.loading}
      </div>
    );
  }
  return (
    <div className="rove-placeholder">
      <span role="alert">{texts.error(failure)}</span>
      {retry && <TextButton onClick={retry}>{texts.tryAgain}</TextButton>}
    </div>
  );
}

/** Returns the URL of a picture that a memoized function loads, and frees it afterwards. */
export function usePictureUrl(load: () => Promise<Blob> | undefined): string | undefined {
  const follower: Follower<string> = useCallback(
    (scope, show) =>
      scope.follow(async () => {
        const picture = await load();
        if (!picture) return;
        const url = URL.createObjectURL(picture);
        scope.onClose(() => URL.revokeObjectURL(url));
        show(url);
      }),
    [load],
  );
  return useFollower(follower);
}

/** Returns true once a condition has held for this long. */
export function useLasting(holds: boolean, ms: number): boolean {
  const follower: Follower<boolean> = useCallback(
    (scope, show) => {
      if (holds) void scope.pause(ms).then(() => show(true));
    },
    [holds, ms],
  );
  return useFollower(follower) ?? false;
}

/** A picture or an initial. The name stands beside it, so screen readers skip it. */
export function Avatar({ id, name }: { id: string | undefined; name: string }): ReactElement {
  const client = useClient();
  const url = usePictureUrl(useCallback(() => (id ? client?.avatar(id) : undefined), [client, id]));
  const [initial = ""] = name;
  return (
    <span className="rove-avatar" aria-hidden="true">
      {url ? <img src={url} alt="" /> : initial.toUpperCase()}
    </span>
  );
}

/** Moves the focus among the rows of a list by the arrow keys, Home and End. */
export function moveFocus(event: KeyboardEvent, rows: readonly HTMLElement[], first?: HTMLElement): void {
  const target = event.target as HTMLElement;
  // A replaced row may have a field, which needs these keys itself.
  if (event.altKey || event.ctrlKey || event.metaKey || target.matches("input, textarea, select")) return;
  const at = rows.findIndex((row) => row.contains(target));
  const rowsByKey: Record<string, HTMLElement | undefined> = {
    ArrowUp: at < 0 ? first : rows[at - 1],
    ArrowDown: at < 0 ? first : rows[at + 1],
    Home: rows[0],
    End: rows.at(-1),
  };
  const next = rowsByKey[event.key];
  if (!next) return;
  event.preventDefault();
  next.focus({ preventScroll: true });
  next.scrollIntoView({ block: "nearest" });
}
