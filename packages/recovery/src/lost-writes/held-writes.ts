/** Compares a member's versions with those of a checkpoint. */
import { heldVersions } from "@patina/base";
import { includes, type Manifest } from "@patina/checkpoint";
import type { SqliteStore } from "@patina/store";

export function holdsWrites(store: Pick<SqliteStore, "holdings">, writes: Pick<Manifest, "holdings">): boolean {
  const held = [...store.holdings()].map(([origin, holding]) => [origin, heldVersions(holding).toString()] as const);
  return includes({ holdings: Object.fromEntries(held) }, writes);
}
