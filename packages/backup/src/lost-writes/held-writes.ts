/** Compares a member's versions with those of a checkpoint. */
import { heldVersions } from "@patina/base";
import { includes, type Manifest } from "@patina/checkpoint";
import type { SqliteStore } from "@patina/database";

type Held = Pick<Manifest, "holdings">;

/** In the form of a manifest. */
export function heldBy(store: Pick<SqliteStore, "holdings">): Held {
  const held = [...store.holdings()].map(([origin, holding]) => [origin, heldVersions(holding).toString()] as const);
  return { holdings: Object.fromEntries(held) };
}

export function holdsWrites(store: Pick<SqliteStore, "holdings">, writes: Held): boolean {
  return includes(heldBy(store), writes);
}
