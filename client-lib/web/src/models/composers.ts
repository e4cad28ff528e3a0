// The composers of each client.

import type { Client } from "../client.ts";
import { ComposerModel } from "./composer.ts";
import type { Target } from "./target.ts";

/** Above 100 composers of a client, unused ones are evicted. A screen shows only a few. */
const MAX_COMPOSERS = 100;

/** A composer outlives its components, so that attached files and failed posts are not lost. */
const composers = new WeakMap<Client, Map<string, ComposerModel>>();

/** Returns the model that all components of one conversation or thread share. */
export function composerOf(target: Target): ComposerModel {
  const models = composers.get(target.client) ?? new Map<string, ComposerModel>();
  const key = `${target.conversation}/${target.thread ?? ""}`;
  const model = models.get(key) ?? new ComposerModel(target);
  // The map is in the order of use.
  models.delete(key);
  for (const [oldKey, old] of models) {
    if (models.size < MAX_COMPOSERS) break;
    if (old.isDisposable) models.delete(oldKey);
  }
  composers.set(target.client, models.set(key, model));
  return model;
}

/** Moves the attached files to the next client of the same user. The store has the drafts. */
export function handOverFiles(earlier: Client, client: Client): void {
  for (const model of composers.get(earlier)?.values() ?? []) {
    const { files } = model.store.get();
    if (model.target && files.length > 0) composerOf({ ...model.target, client }).actions.attach(files);
  }
}
