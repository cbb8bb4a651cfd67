/**
 * Checks whether this agent's database contains all writes of a checkpoint. Both have a version vector (`holdings`),
 * which lists the numbered transactions of each writer, so the comparison reads no rows. The agent uses it to detect
 * writes that exist only in the backup.
 */
import { heldVersions } from "@patina/base";
import { hasAllWritesOf, type Manifest } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";

type WithHoldings = Pick<Manifest, "holdings">;

/** Returns the database's version vector in the text form that manifests use. */
export function versionVectorOf(database: Pick<ReplicatedDatabase, "holdings">): WithHoldings {
  const held = [...database.holdings()].map(([origin, holding]) => [origin, heldVersions(holding).toString()] as const);
  return { holdings: Object.fromEntries(held) };
}

export function holdsWrites(database: Pick<ReplicatedDatabase, "holdings">, writes: WithHoldings): boolean {
  return hasAllWritesOf(versionVectorOf(database), writes);
}
