// The other members of a conversation: who types, and who has read a message.

import { useCallback } from "react";
import type { Account, Client, Conversation, Person, TimelineItem } from "rove-client";
import { NONE, type Scope } from "rove-client/models";
import { useClient } from "./provider.ts";
import { type Follower, useFollower } from "./store.ts";

/** Returns the members who are typing. */
export function useTyping(conversation: Conversation | undefined): readonly Account[] {
  const client = useClient();
  const follower: Follower<readonly Account[]> = useCallback(
    (scope, show) => {
      const typists = (people: readonly Person[]): string[] =>
        people.filter((person) => person.isTyping).map((person) => person.account);
      if (client && conversation) followAccounts(scope, client, conversation, typists, show);
    },
    [client, conversation],
  );
  return useFollower(follower) ?? NONE;
}

/** Returns the members who have read a message. An item's `tick` says whether all have. */
export function useReadBy(conversation: Conversation | undefined, item: TimelineItem | undefined): readonly Account[] {
  const client = useClient();
  const id = item?.position === undefined ? undefined : item.id;
  const follower: Follower<readonly Account[]> = useCallback(
    (scope, show) => {
      if (client && conversation && id)
        followAccounts(scope, client, conversation, () => conversation.readBy(id), show);
    },
    [client, conversation, id],
  );
  return useFollower(follower) ?? NONE;
}

/** Shows the accounts that `select` returns after each change of the members' state. */
function followAccounts(
  scope: Scope,
  client: Client,
  conversation: Conversation,
  select: (people: readonly Person[]) => readonly string[] | Promise<readonly string[]>,
  show: (accounts: readonly Account[]) => void,
): void {
  let shownIds = "";
  let newest: readonly Person[] | undefined;
  const update = async (people: readonly Person[]): Promise<void> => {
    if (people !== newest) return;
    const ids = await select(people);
    if (ids.join() === shownIds) return;
    const accounts = await Promise.all(ids.map((id) => client.accountInfo(id)));
    if (people !== newest) return;
    shownIds = ids.join();
    show(accounts);
  };
  scope.follow(() =>
    scope.read(conversation.people(), (people) => {
      newest = people;
      scope.follow(() => update(people));
    }),
  );
}
