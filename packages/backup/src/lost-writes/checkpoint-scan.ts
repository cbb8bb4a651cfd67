/**
 * If a partitioned host backs up its writes and then dies, those writes exist only in its checkpoints. This class scans
 * the object store for such checkpoints, with writes that this agent lacks. It reads only each checkpoint's manifest,
 * which lists the checkpoint's transactions and has a digest (hash) of its rows. One scan is three calls:
 *
 * 1. `readNewManifests` reads the manifests that have appeared since the previous scan.
 * 2. `withMissingWrites` selects the checkpoints that matter.
 * 3. `markScanned` records the success. A failed scan omits this call, so the next scan covers the same checkpoints.
 */
import { authoritiesOf, hasAllWritesOf, type Manifest, readNewestManifests } from "@patina/checkpoint";
import { HOST_REVOCATIONS, type ReplicatedDatabase } from "@patina/database";
import { rejectionCheck, revokedHostsIn } from "../restoring/trust.ts";
import { newestAnnouncedMs } from "../schedule/announced.ts";
import { holdsWrites } from "./held-writes.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

/**
 * How far each scan reaches back before the previous scan. A full checkpoint's manifest appears in the store long after
 * the time in its id, so scans without an overlap would miss that checkpoint.
 */
const OVERLAP_MS = 30 * 60_000;

/** The size limit of `#skippedIds`. The oldest ids are forgotten first, and their manifests may be read again. */
const KNOWN_MAX = 2000;

export class CheckpointScan {
  readonly #options: LostWritesWatchOptions;
  /** The ids of checkpoints that need not be read, because they were read before or a member has announced them. */
  readonly #skippedIds = new Set<string>();
  /** The database's state at startup. `notes` are the replicated rows in which members announce their checkpoints. */
  readonly #atStart: { readonly digest: string; readonly notes: ReturnType<ReplicatedDatabase["checkpoints"]["list"]> };
  #times: { readonly firstMs: number; readonly lastMs: number } | undefined;

  constructor(options: LostWritesWatchOptions) {
    const { database } = options;
    this.#options = options;
    this.#atStart = { digest: database.digest(), notes: database.checkpoints.list() };
  }

  get hasScanned(): boolean {
    return this.#times !== undefined;
  }

  /** When the first and the latest successful scan ran, by the store's clock. Both are 0 before the first success. */
  get times(): { readonly firstMs: number; readonly lastMs: number } {
    return this.#times ?? { firstMs: 0, lastMs: 0 };
  }

  async readNewManifests(nowMs: number): Promise<readonly Manifest[]> {
    const { objects, database } = this.#options;
    const { cluster } = database;
    const sinceMs = this.#oldestTimeToScanMs(cluster.generation, nowMs);
    return readNewestManifests(objects, { cluster, sinceMs, nowMs, known: this.#skippedIds });
  }

  /** Returns how far back to scan. Checkpoints older than the newest one announced before startup are left out. */
  #oldestTimeToScanMs(generation: number, nowMs: number): number {
    const newestAtStartMs = newestAnnouncedMs(this.#atStart.notes, generation, nowMs);
    const previousScanMs = Math.min(this.times.lastMs, nowMs); // The clock may have been set back.
    return Math.max(newestAtStartMs, previousScanMs - OVERLAP_MS);
  }

  /**
   * Returns the checkpoints with writes that this agent lacks. Omits a checkpoint if a restore would reject it, or if
   * its extra transactions changed no row. For example, announcing a checkpoint is such a transaction.
   */
  async withMissingWrites(manifests: readonly Manifest[], nowMs: number): Promise<Manifest[]> {
    const { objects, database } = this.#options;
    const aheadOfAgent = manifests.filter((manifest) => !holdsWrites(database, manifest));
    if (aheadOfAgent.length === 0) return [];

    // A restore rejects a checkpoint if its host was revoked, its CA was replaced, or its timestamps lie in the future.
    const revokedHosts = revokedHostsIn(database.read(HOST_REVOCATIONS), database.cluster.name);
    const replacedCas = (await authoritiesOf(objects, database.cluster.name)).ended;
    const rejectTimesAfterNow = { clock: { nowMs, behindMs: 0 }, hasMembers: false };
    const whyRejected = rejectionCheck({ ...rejectTimesAfterNow, revoked: revokedHosts, ended: replacedCas });
    const trusted = aheadOfAgent.filter((manifest) => whyRejected(manifest) === undefined);
    return this.#withDifferentRows(trusted);
  }

  /**
   * Leaves out each checkpoint that has the same rows as this agent, along with its predecessors. Suppose that
   * checkpoint A has an extra row, which is deleted again in its successor B. B then has the same rows as this agent,
   * so nothing needs to be restored from A or B.
   */
  #withDifferentRows(manifests: readonly Manifest[]): Manifest[] {
    const ownDigests = [this.#options.database.digest()];
    // The agent may have changed rows between startup and the first scan, so that scan compares with both states.
    if (!this.hasScanned) ownDigests.push(this.#atStart.digest);
    const withSameRows = manifests.filter(({ digest }) => ownDigests.includes(digest));
    // A checkpoint has all of its own writes, so this one test leaves out both A and B.
    return manifests.filter((manifest) => !withSameRows.some((successor) => hasAllWritesOf(successor, manifest)));
  }

  markScanned(manifests: readonly Manifest[], nowMs: number): void {
    this.#addSkippedIds(manifests.map(({ id }) => id));
    this.#times = { firstMs: this.#times?.firstMs ?? nowMs, lastMs: nowMs };
  }

  /**
   * Makes later scans skip announced checkpoints. If a member's announcement has reached this agent by replication, its
   * writes can get here too. Call this every few seconds. It does nothing before the first scan.
   */
  skipAnnounced(): void {
    // An announcement's `manifest` field holds the checkpoint's id.
    if (this.hasScanned) this.#addSkippedIds(this.#options.database.checkpoints.list().map(({ manifest }) => manifest));
  }

  /** Makes the next scan count as the first. Call it if the store may no longer be the one that was scanned. */
  reset(): void {
    this.#times = undefined;
  }

  #addSkippedIds(ids: readonly string[]): void {
    for (const id of ids) this.#skippedIds.add(id);
    for (const id of this.#skippedIds) {
      if (this.#skippedIds.size <= KNOWN_MAX) return;
      this.#skippedIds.delete(id);
    }
  }
}
