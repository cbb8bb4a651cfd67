/**
 * Applies one replicated change (the rows of one transaction) completely or not at all, for `RemoteApplier`:
 *
 * 1. Reject the change if it is a write that a restore has reverted.
 * 2. In a savepoint, merge each row, and append the keys of the rows that won to the change log.
 * 3. Update what a savepoint could not undo: the in-memory row count, clock and digest (the sum of all row hashes).
 *
 * A change that is rejected, for example because a row violates a CHECK, normally goes to the quarantine, a table from
 * which it can be retried. A row "wins" if its timestamp is later than that of the local row with the same key.
 */
import { type Change, type ChangedRow, type HlcClock, messageOf, type OwnershipConflict } from "@patina/base";
import type { ChangeLog } from "../log/change-log.ts";
import type { Digest } from "../log/digest.ts";
import type { GenerationFence } from "../log/generation-fence.ts";
import type { Quarantine } from "../log/quarantine.ts";
import { decodeBody } from "../rows/body-codec.ts";
import { decodeKey } from "../rows/row-codec.ts";
import type { Transactions } from "../sqlite/transactions.ts";
import type { RowMergerParts } from "./competing-rows.ts";
import { RowMerger } from "./row-merger.ts";
import type { MergedRow } from "./winner-writer.ts";

export interface ChangeApplierParts extends RowMergerParts {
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
export interface Effects {
  readonly rows: ChangedRow[];
  readonly conflicts: OwnershipConflict[];
}

/**
 * - `complete`: the whole change has arrived through normal replication.
 * - `snapshot`: some of its rows have arrived in a piece of a peer's snapshot, and later pieces may bring more.
 * - `retry`: the change comes from the quarantine.
 */
type ApplyMode = "complete" | "snapshot" | "retry";

interface Refusal {
  readonly reason: string;
  /** The quarantine had no room, so the change does not count as received, and will be fetched again. */
  readonly isDeferred: boolean;
}

/** Readers that remember rows by their exact keys must learn that the old spelling is gone. */
function removalOf({ table, appBefore }: ChangedRow, oldKey: Uint8Array): ChangedRow {
  return { table, key: decodeKey(oldKey, oldKey.length), kind: "delete", appBefore, app: undefined };
}

export class ChangeApplier {
  readonly #parts: ChangeApplierParts;
  readonly #merger: RowMerger;

  constructor(parts: ChangeApplierParts) {
    this.#parts = parts;
    this.#merger = new RowMerger(parts);
  }

  /** Adds the change's effects to `batchEffects` and returns undefined, or returns why the change was rejected. */
  tryApply(change: Change, batchEffects: Effects, mode: ApplyMode): Refusal | undefined {
    const { db, origins, transactions, fence } = this.#parts;
    // Rows name their writer (origin) by a number, which is assigned on first use. That must happen outside the
    // savepoint, so that rolling the change back does not undo it.
    const origin = origins.getOrAssignIndex(change.origin, db);
    // The fence rejects writes that a restore has reverted.
    const refusal = fence.rejectionReason(change);
    if (refusal !== undefined) return this.#refuse(change, origin, refusal, mode);
    try {
      // The in-memory state and the batch's effects are updated only once all rows of the change are written.
      const effects: Effects = { rows: [], conflicts: [] };
      const merged = transactions.inSavepoint(() => this.#applyRows(change, origin, effects, mode));
      this.#updateMemory(merged);
      for (const row of effects.rows) batchEffects.rows.push(row);
      for (const conflict of effects.conflicts) batchEffects.conflicts.push(conflict);
      return undefined;
    } catch (thrown) {
      // An error that aborts the whole batch's transaction is for the caller. Any other rejects only this change.
      if (transactions.isAbortedBy(thrown)) throw thrown;
      return this.#refuse(change, origin, messageOf(thrown), mode);
    }
  }

  #updateMemory(written: readonly MergedRow[]): void {
    const { log, clock, digest } = this.#parts;
    for (const {
      table,
      key,
      observed: timestamp,
      difference: hashDifference,
      growth: rowsAdded,
      respelled,
    } of written) {
      log.noteGrowth(rowsAdded);
      clock.observe(timestamp);
      digest.add(table, key, hashDifference);
      if (respelled === undefined) continue;
      digest.add(table, respelled.key, -respelled.hash);
      digest.add(table, key, respelled.hash);
    }
  }

  /** Writes the rows that win, and logs their keys under the transaction's sequence number (`version`). */
  #applyRows(change: Change, origin: number, effects: Effects, mode: ApplyMode): MergedRow[] {
    const { log, db, limits, onRow } = this.#parts;
    const written: MergedRow[] = [];
    for (const row of decodeBody(change.body, change.hlc, limits.transactionRowsMax)) {
      onRow(row.table, row.key);
      const { merged, conflicts } = this.#merger.merge(change, origin, row);
      effects.conflicts.push(...conflicts);
      if (merged === undefined) continue; // The row did not win against the stored one.
      written.push(merged);
      // A row is not visible to readers if the local schema lacks its table.
      if (merged.visible === undefined) continue;
      if (merged.respelled !== undefined) effects.rows.push(removalOf(merged.visible, merged.respelled.key));
      effects.rows.push(merged.visible);
    }
    const keys = written.map(({ table, key }) => ({ table, key }));
    if (mode === "snapshot") log.appendPartialVersion(db, origin, change.version, keys);
    else log.append(db, origin, change.version, keys);
    return written;
  }

  /** Puts a rejected change into quarantine, unless it is part of a snapshot or the quarantine is full. */
  #refuse(change: Change, origin: number, reason: string, mode: ApplyMode): Refusal {
    const { quarantine, limits } = this.#parts;
    // The rejected rows of a snapshot arrive again later, through normal replication.
    if (mode === "snapshot") return { reason, isDeferred: false };
    const bytesMax = limits.quarantineBytesMax;
    // The size limit does not apply to a retried change, which was already in the quarantine.
    if (mode === "complete" && quarantine.bytes + change.body.length > bytesMax) {
      return {
        reason: `${reason}; it was dropped, because the quarantine is full (${bytesMax} bytes)`,
        isDeferred: true,
      };
    }
    quarantine.put(origin, change, reason);
    return { reason, isDeferred: false };
  }
}
