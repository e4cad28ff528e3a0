// Small parts that all screens use.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Account, ConversationSummary } from "rove-client";
import { formatNumber, t } from "../base/language.ts";
import { avatarUrl } from "../state/avatars.ts";
import { isVerified } from "../state/encryption.ts";
import { Icon, type IconName } from "./icon.tsx";

export interface Parent {
  children?: ComponentChildren;
}

export function Logo() {
  return <img src={ASSETS["icon.svg"]} alt="" width="56" height="56" />;
}

interface ButtonProps {
  icon: IconName;
  label: string;
  onClick(event: MouseEvent): void;
  class?: string;
  tabIndex?: number;
  "aria-disabled"?: boolean;
}

export function IconButton({ icon, label, count, class: extra = "", ...rest }: ButtonProps & { count?: number }) {
  const name = count ? t("{label}: {count}", { label, count }) : label;
  return (
    <button type="button" class={`icon-button ${extra}`} aria-label={name} title={label} {...rest}>
      <Icon name={icon} />
      {!!count && <small>{formatNumber(count)}</small>}
    </button>
  );
}

/** A button that fills a line of a list. */
export function LineButton({ icon, label, class: extra = "", children, ...rest }: ButtonProps & Parent) {
  return (
    <button type="button" class={`line ${extra}`} {...rest}>
      <Icon name={icon} />
      <span class="grow">{label}</span>
      {children}
    </button>
  );
}

/** The number of colours in `basics.css`. */
const HUES = 8;

export function hueOf(id: string): number {
  return [...id].reduce((sum, letter) => sum + letter.charCodeAt(0) * 3, 0) % HUES;
}

interface AvatarProps {
  id: string;
  name: string;
  /** The id of the picture. Until it is loaded, the initials stand in its place. */
  avatar?: string;
  icon?: IconName;
  isGroup?: boolean;
  isOnline?: boolean;
}

export function Avatar({ id, name, avatar, icon, isGroup, isOnline }: AvatarProps) {
  const firsts = name.normalize().match(/(?<![\p{L}\p{M}\p{N}'’])[\p{L}\p{N}]\p{M}{0,2}/gu) ?? [];
  const initials = firsts.slice(0, isGroup ? 1 : 2).join("");
  const url = avatar && avatarUrl(avatar);
  const sign = icon ? <Icon name={icon} /> : <span aria-hidden="true" data-initials={initials} />;
  return (
    <span class="avatar" data-hue={hueOf(id)} data-group={isGroup}>
      {url ? <img src={url} alt="" draggable={false} /> : sign}
      {isOnline && <span class="online" role="img" aria-label={t("online")} />}
    </span>
  );
}

export function ConversationAvatar({ summary, isOnline }: { summary: ConversationSummary; isOnline?: boolean }) {
  const { id, peer, title, isNotes, kind, avatar } = summary;
  const icon = isNotes ? "notes" : undefined;
  return (
    <Avatar
      id={peer?.id ?? id}
      name={title}
      avatar={avatar}
      icon={icon}
      isGroup={kind !== "direct"}
      isOnline={isOnline}
    />
  );
}

/** An account with its handle, because names are not unique. */
export function Person({ account, detail, isOnline }: { account: Account; detail?: string; isOnline?: boolean }) {
  return (
    <>
      <Avatar id={account.id} name={account.name} avatar={account.avatar} isOnline={isOnline} />
      <span class="grow stack">
        <bdi>{account.name || "…"}</bdi>
        <small>
          {account.handle && <bdi>{account.mention}</bdi>}
          {account.handle && detail && " · "}
          {detail && <bdi>{detail}</bdi>}
        </small>
      </span>
      {isVerified(account.id) && <span class="tag">{t("Verified")}</span>}
    </>
  );
}

export function Empty({ icon, title, text, children }: Parent & { icon: IconName; title: string; text?: string }) {
  return (
    <div class="empty">
      <span class="emblem">
        <Icon name={icon} />
      </span>
      <h2>{title}</h2>
      {text && <p>{text}</p>}
      {children}
    </div>
  );
}

export function Section({ title, children }: Parent & { title: string }) {
  return (
    <section class="section">
      <h3>{title}</h3>
      {children}
    </section>
  );
}

/** The heading of a page or panel. It takes the focus, and gives it back when the page closes. */
export function PageTitle({ children }: Parent) {
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    const before = document.activeElement as HTMLElement | null;
    heading.current!.focus();
    // On a phone, the element is hidden until this drawing is complete.
    return () => queueMicrotask(() => document.activeElement === document.body && before?.focus());
  }, []);
  return (
    <h2 class="grow" tabIndex={-1} ref={heading}>
      {children}
    </h2>
  );
}
