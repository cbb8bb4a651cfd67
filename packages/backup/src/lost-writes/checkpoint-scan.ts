/**
 * Scans the object store for checkpoints with writes that this agent lacks. It needs only each checkpoint's manifest,
 * which lists its transactions and has the digest (a hash) of its rows. For each scan, `LostWritesWatch` calls:
 *
 * 1. `readNewManifests`, to read what has appeared since the previous scan,
 * 2. `withMissingWrites`, to select the checkpoints that matter,
 * 3. `markScanned`, once everything has succeeded. After a failure, the next scan thus covers the same checkpoints.
 */
import { authoritiesOf, includes, type Manifest, readNewestManifests } from "@patina/checkpoint";
import { HOST_REVOCATIONS, type ReplicatedDatabase } from "@patina/database";
import { rejectionCheck, revokedHostsIn } from "../restoring/admission.js";
import { newestAnnouncedMs } from "../schedule/announced.js";
import { holdsWrites } from "./held-writes.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

/**
 * Scans overlap by this much, because a full checkpoint's manifest appears long after the time in its id.
 */
const OVERLAP_MS = 30 * 60_000;

/** The size limit of `#skippedIds`. Beyond it the oldest ids are forgotten, and their manifests may be read again. */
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

  /** The times of the first and the latest successful scan, by the store's clock. Both are 0 until there is one. */
  get times(): { readonly firstMs: number; readonly lastMs: number } {
    return this.#times ?? { firstMs: 0, lastMs: 0 };
  }

  async readNewManifests(nowMs: number): Promise<readonly Manifest[]> {
    const { objects, database } = this.#options;
    const { cluster } = database;
    const sinceMs = this.#oldestTimeToScanMs(cluster.generation, nowMs);
    return readNewestManifests(objects, { cluster, sinceMs, nowMs, known: this.#skippedIds });
  }

  /** A scan begins shortly before the previous one, but never before the newest checkpoint known at startup. */
  #oldestTimeToScanMs(generation: number, nowMs: number): number {
    const newestAtStartMs = newestAnnouncedMs(this.#atStart.notes, generation, nowMs);
    const previousScanMs = Math.min(this.times.lastMs, nowMs); // The clock may have been set back.
    return Math.max(newestAtStartMs, previousScanMs - OVERLAP_MS);
  }

  /**
   * Returns the checkpoints with writes that this agent lacks. It omits those that a restore would reject, and those
   * whose extra transactions changed no row, such as checkpoint announcements.
   */
  async withMissingWrites(manifests: readonly Manifest[], nowMs: number): Promise<Manifest[]> {
    const { objects, database } = this.#options;
    const aheadOfAgent = manifests.filter((manifest) => !holdsWrites(database, manifest));
    if (aheadOfAgent.length === 0) return [];

    // A restore rejects a checkpoint if its host was revoked, its CA was replaced, or its timestamps lie in the future.
    const revokedHosts = revokedHostsIn(database.read(HOST_REVOCATIONS), database.cluster.name);
    const replacedCas = (await authoritiesOf(objects, database.cluster.name)).ended;
    // With these settings, a timestamp lies in the future exactly if it is later than `nowMs`.
    const noFutureTimestamps = { clock: { nowMs, behindMs: 0 }, hasMembers: false };
    const whyRejected = rejectionCheck({ ...noFutureTimestamps, revoked: revokedHosts, ended: replacedCas });
    const trusted = aheadOfAgent.filter((manifest) => whyRejected(manifest) === undefined);
    return this.#withDifferentRows(trusted);
  }

  /**
   * Leaves out each checkpoint that has the same rows as this agent, along with its predecessors. For example, if A
   * inserted a row and its successor B deleted the row again, then B equals this agent's data, and neither is needed.
   */
  #withDifferentRows(manifests: readonly Manifest[]): Manifest[] {
    const ownDigests = [this.#options.database.digest()];
    // The first scan also accepts the digest from startup, because the agent may have changed rows since then.
    if (!this.hasScanned) ownDigests.push(this.#atStart.digest);
    const withSameRows = manifests.filter(({ digest }) => ownDigests.includes(digest));
    // `includes(a, b)` means that `a` has every transaction of `b`, so each checkpoint also includes itself.
    return manifests.filter((manifest) => !withSameRows.some((successor) => includes(successor, manifest)));
  }

  markScanned(manifests: readonly Manifest[], nowMs: number): void {
    this.#addSkippedIds(manifests.map(({ id }) => id));
    this.#times = { firstMs: this.#times?.firstMs ?? nowMs, lastMs: nowMs };
  }

  /**
   * Is called every few seconds, between scans. After the first scan, it saves requests by skipping the checkpoints
   * that members have announced. An announcement's `manifest` is the checkpoint's id.
   */
  skipAnnounced(): void {
    if (this.hasScanned) this.#addSkippedIds(this.#options.database.checkpoints.list().map(({ manifest }) => manifest));
  }

  /** Makes the next scan count as the first. */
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
