/**
 * Applies the changes that other members have replicated to this database. A change holds the rows of one transaction,
 * and is identified by its origin (the writer) and its version (a sequence number). A batch is applied in one
 * transaction, with a savepoint for each change.
 *
 * A change that cannot be applied, for example because it violates a CHECK, goes into quarantine and does not delay the
 * others. Its version still counts as held (received), because requesting it again would return the same bytes. If the
 * quarantine is full, the change and all later versions of its origin are skipped, and fetched again later.
 */
import {
  type ApplyOutcome,
  type Change,
  type ChangedRow,
  type EmptyVersions,
  type Heads,
  type HlcClock,
  holds,
  messageOf,
  type OriginId,
  type OwnershipConflict,
  Ranges,
} from "@patina/base";
import { nextLink } from "../log/hash-chain.js";
import type { ChangeLog } from "../log/change-log.js";
import type { Digest } from "../log/digest.js";
import type { GenerationFence } from "../log/generation-fence.js";
import type { Quarantine } from "../log/quarantine.js";
import { decodeBody } from "../rows/row-codec.js";
import type { Transactions } from "../sqlite/transactions.js";
import { type MergedRow, RowMerger, type RowMergerParts } from "./row-merger.js";

export interface RemoteApplierParts extends RowMergerParts {
  readonly transactions: Transactions;
  readonly fence: GenerationFence;
  readonly log: ChangeLog;
  readonly quarantine: Quarantine;
  readonly digest: Digest;
  readonly clock: HlcClock;
  readonly onRow: RowWatch;
}

/** Called with each remote row before it is merged. */
export type RowWatch = (table: string, key: Uint8Array) => void;

/** What callers are told about a batch. */
interface Effects {
  readonly rows: ChangedRow[];
  readonly conflicts: OwnershipConflict[];
}

/**
 * How a change is being applied: `whole` for a complete version, `part` for those of its rows that a snapshot brought,
 * and `again` for a retry from the quarantine.
 */
type ApplyMode = "whole" | "part" | "again";

interface Refusal {
  readonly reason: string;
  /** The quarantine had no room: the version is not held, and will be fetched again. */
  readonly isDeferred: boolean;
}

export class RemoteApplier {
  readonly #parts: RemoteApplierParts;
  readonly #merger: RowMerger;

  constructor(parts: RemoteApplierParts) {
    this.#parts = parts;
    this.#merger = new RowMerger(parts);
  }

  /**
   * Applies changes in the given order and records their versions as held, in one transaction. Versions that are
   * already held are skipped.
   *
   * `empties` are versions whose rows have all been overwritten. `dependencies` are given if the peer rebuilt the
   * changes from its current rows. They name, for each origin, the latest version that may have overwritten omitted
   * rows.
   *
   * Throws `store-failed` if the transaction could not be committed, in which case nothing has changed.
   */
  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome {
    const { origins, db, clock, transactions } = this.#parts;
    return transactions.runOptimistically("NORMAL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      const quarantined: { change: Change; reason: string }[] = [];
      const forked: Change[] = [];
      const deferredOrigins = new Set<OriginId>();
      let applied = 0;
      for (const change of changes) {
        if (holds(origins.holding(change.origin), change.version)) continue;
        if (deferredOrigins.has(change.origin)) continue;
        const refusal = this.#tryApply(change, effects);
        if (refusal !== undefined) quarantined.push({ change, reason: refusal.reason });
        if (refusal?.isDeferred === true) {
          deferredOrigins.add(change.origin);
          continue;
        }
        // The change is now either applied or in quarantine. In both cases, its version counts as held.
        if (!this.#continuesChain(change)) forked.push(change);
        origins.hold(change.origin, Ranges.of(change.version, change.version), change.hlc, db);
        clock.observe(change.hlc);
        applied++;
      }
      // An empty version has no timestamp and no bytes, so the end of its origin's hash chain becomes unknown.
      for (const { origin, versions } of empties) {
        origins.hold(origin, versions, 0n, db);
        if (!versions.isEmpty) origins.setLink(origin, undefined);
      }
      for (const [origin, head] of dependencies) origins.dependOn(origin, head, db);
      return { applied, quarantined, forked, ...effects };
    });
  }

  /**
   * Merges one piece of a peer's snapshot. No version is recorded as held, because a version's other rows may be in
   * another piece. Rows that cannot be merged are reported, but not put in quarantine. Throws the same errors as
   * `apply`.
   */
  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome {
    const { origins, db, clock, transactions } = this.#parts;
    return transactions.runOptimistically("NORMAL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      const quarantined: { change: Change; reason: string }[] = [];
      for (const [origin, head] of dependencies) origins.dependOn(origin, head, db);
      for (const change of changes) {
        const refusal = this.#tryApply(change, effects, "part");
        if (refusal !== undefined) {
          quarantined.push({ change, reason: refusal.reason });
          continue;
        }
        clock.observe(change.hlc);
        origins.noteStamp(change.origin, change.hlc);
      }
      return { applied: changes.length - quarantined.length, quarantined, forked: [], ...effects };
    });
  }

  /** Retries quarantined changes, since the schema may have changed. Changes that apply now leave the quarantine. */
  retryQuarantined(changes: readonly Change[]): ApplyOutcome {
    const { db, origins, quarantine, transactions } = this.#parts;
    return transactions.run("FULL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      const quarantined: { change: Change; reason: string }[] = [];
      let applied = 0;
      for (const change of changes) {
        quarantine.drop(origins.indexOf(change.origin, db), change.version);
        const refusal = this.#tryApply(change, effects, "again");
        if (refusal === undefined) applied++;
        else quarantined.push({ change, reason: refusal.reason });
      }
      return { applied, quarantined, forked: [], ...effects };
    });
  }

  /**
   * Advances the origin's hash chain. Returns false only if the change provably does not follow from the previous
   * version, which means that two databases have written under one origin.
   */
  #continuesChain(change: Change): boolean {
    const { origins } = this.#parts;
    const previousLink = origins.link(change.origin);
    const isNextVersion = previousLink !== undefined && previousLink.version === change.version - 1;
    const { chain } = change;
    if (previousLink !== undefined && previousLink.version >= change.version) return true; // An older version is filling a gap.
    origins.setLink(change.origin, chain === undefined ? undefined : { version: change.version, chain });
    // The chain can be checked only if the change directly follows the known link, and carries a hash itself.
    return !isNextVersion || chain === undefined || nextLink(previousLink, change).chain === chain;
  }

  /** Applies one change atomically. Returns undefined on success, or the reason why the change was rejected. */
  #tryApply(change: Change, batchEffects: Effects, mode: ApplyMode = "whole"): Refusal | undefined {
    const { db, digest, origins, clock, transactions, fence, log } = this.#parts;
    // The origin's index is assigned outside the savepoint, so that rolling the change back does not undo it.
    const origin = origins.indexOf(change.origin, db);
    // The fence rejects writes that a restore has reverted.
    const refusal = fence.refusal(change);
    if (refusal !== undefined) return this.#refuse(change, origin, refusal, mode);
    try {
      // The in-memory state and the batch's effects are updated only once all rows of the change are written.
      const effects: Effects = { rows: [], conflicts: [] };
      const merged = transactions.inSavepoint(() => this.#applyRows(change, origin, effects, mode));
      for (const { table, key, observed, difference, growth } of merged) {
        log.noteGrowth(growth);
        clock.observe(observed);
        digest.add(table, key, difference);
      }
      for (const row of effects.rows) batchEffects.rows.push(row);
      for (const conflict of effects.conflicts) batchEffects.conflicts.push(conflict);
      return undefined;
    } catch (thrown) {
      if (transactions.isAbortedBy(thrown)) throw thrown;
      return this.#refuse(change, origin, messageOf(thrown), mode);
    }
  }

  /** Puts a rejected change into quarantine, unless it is part of a snapshot or the quarantine is full. */
  #refuse(change: Change, origin: number, reason: string, mode: ApplyMode): Refusal {
    const { quarantine, limits } = this.#parts;
    if (mode === "part") return { reason, isDeferred: false };
    const bytesMax = limits.quarantineBytesMax;
    // The size limit does not apply to a retried change, which was already in the quarantine.
    if (mode === "whole" && quarantine.bytes + change.body.length > bytesMax) {
      return {
        reason: `${reason}; it was dropped, because the quarantine is full (${bytesMax} bytes)`,
        isDeferred: true,
      };
    }
    quarantine.put(origin, change, reason);
    return { reason, isDeferred: false };
  }

  #applyRows(change: Change, origin: number, effects: Effects, mode: ApplyMode): MergedRow[] {
    const { log, db, limits, onRow } = this.#parts;
    const written: MergedRow[] = [];
    for (const row of decodeBody(change.body, change.hlc, limits.transactionRowsMax)) {
      onRow(row.table, row.key);
      const { merged, conflicts } = this.#merger.merge(change, origin, row);
      effects.conflicts.push(...conflicts);
      if (merged === undefined) continue;
      written.push(merged);
      if (merged.visible !== undefined) effects.rows.push(merged.visible);
    }
    const keys = written.map(({ table, key }) => ({ table, key }));
    if (mode !== "part") log.append(db, origin, change.version, keys);
    else log.appendMore(db, origin, change.version, keys);
    return written;
  }
}
