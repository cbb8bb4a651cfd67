/**
 * Keeps the writes that a restore has reverted from returning through replication. A restore starts a new generation of
 * the cluster from a checkpoint, but a member that missed the restore may still send later writes of the old
 * generation.
 *
 * Each origin (writer) numbers its transactions (versions). The fence rejects the old writes by two rules:
 * - An origin that appears in the checkpoint is _closed_. If the checkpoint has its versions 1-40, 41 is rejected.
 * - A change from any other origin must have a timestamp above the _floor_, a time that the restore has set.
 */
import type { Change, Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { readMeta } from "../tables/layout.ts";
import type { Origins } from "./origins.ts";

export class GenerationFence {
  /** All changes of this generation have a greater timestamp. It is 0 if the cluster has never been restored. */
  readonly floor: Hlc;
  readonly #origins: Origins;
  /** The last version of each closed origin, keyed by the origin's local index. */
  readonly #closedHeads: ReadonlyMap<number, number>;

  constructor(db: Database, origins: Origins) {
    this.floor = BigInt(readMeta(db, "floor") ?? 0);
    this.#origins = origins;
    const rows = db.prepare("SELECT origin, head FROM _patina_closed").all() as { origin: number; head: number }[];
    this.#closedHeads = new Map(rows.map(({ origin, head }) => [origin, head]));
  }

  /**
   * Returns the timestamp for a change that is rebuilt from its rows. Rows can carry explicit timestamps below the
   * floor, so a change of this generation is raised above the floor. A peer's fence would otherwise reject it.
   */
  timestampPassingFence(originIndex: number, rows: readonly { readonly hlc: Hlc }[]): Hlc {
    const latest = rows.reduce<Hlc>((highest, { hlc }) => (hlc > highest ? hlc : highest), 0n);
    // The floor does not apply to closed origins, which are checked by version instead.
    const passesFloor = this.#closedHeads.has(originIndex) || this.floor === 0n || latest > this.floor;
    return passesFloor ? latest : this.floor + 1n;
  }

  /** Why the change belongs to the old generation; undefined if it may be merged. */
  rejectionReason({ origin, version, hlc }: Change): string | undefined {
    if (this.floor === 0n) return undefined;
    const originIndex = this.#origins.knownIndex(origin);
    const head = originIndex === undefined ? undefined : this.#closedHeads.get(originIndex);
    if (head !== undefined) {
      return version > head ? `its origin ended at version ${head}, when this generation began` : undefined;
    }
    return hlc > this.floor ? undefined : "it was written before this generation began, and is not in its checkpoint";
  }
}
