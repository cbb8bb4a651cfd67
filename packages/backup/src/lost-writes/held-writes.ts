/**
 * Checks whether this agent's database contains all writes of a checkpoint. Both have a version vector (`holdings`),
 * which lists the numbered transactions of each writer, so the comparison reads no rows. The agent uses it to detect
 * writes that exist only in the backup.
 */
import { heldVersions } from "@patina/base";
import { includes, type Manifest } from "@patina/checkpoint";
import type { SqliteStore } from "@patina/database";

type Held = Pick<Manifest, "holdings">;

/** Returns the database's version vector in the text form that manifests use. */
export function heldBy(store: Pick<SqliteStore, "holdings">): Held {
  const held = [...store.holdings()].map(([origin, holding]) => [origin, heldVersions(holding).toString()] as const);
  return { holdings: Object.fromEntries(held) };
}

export function holdsWrites(store: Pick<SqliteStore, "holdings">, writes: Held): boolean {
  return includes(heldBy(store), writes);
}
