/**
 * Decides whether this host gets back a row that another member has deleted or overwritten. The host saved a copy of
 * the row when that change arrived. Most changes stand, such as a user's deletion. The copy is written back only if:
 *
 * 1. A late write of a removed host has replaced the row.
 * 2. The row was deleted by the automatic removal of a host, as when this host was unreachable for too long.
 *
 * `hlc` is a write's timestamp, and `origin` is its writer.
 */
import { holds, type RowWrite } from "@patina/base";
import type { DatabaseContext } from "../engine.js";
import type { KeptRow } from "../rows/kept-rows.js";
import { decodeKey } from "../rows/row-codec.js";
import { decodeState } from "../rows/state-codec.js";
import type { Clock } from "../rows/row-clock.js";
import type { TableRows } from "../rows/rows.js";
import type { Workers } from "../tables/workers.js";
import { isLateWriteOfRemovedHost } from "./late-writes.js";
import { type DropRecord, hashKey } from "./row-drop-records.js";
import { type WorkerRows, writableOf } from "./worker-rows.js";

export class RewritePolicy {
  readonly #context: DatabaseContext;
  readonly #workerRows: WorkerRows;
  readonly #workerNames: Workers;

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#workerRows = workerRows;
    this.#workerNames = names;
  }

  /**
   * Returns the write that brings the row back, `wait` if more changes must arrive first, or else `forget`. Each of
   * `drops` records one automatic removal, with the removed nodes and the hashes of the keys that it deleted.
   */
  decide(saved: KeptRow, drops: readonly DropRecord[]): RowWrite | "wait" | "forget" {
    const { table, key: keyBytes } = saved;
    const tableRows = this.#context.engine.rows.get(table);
    const key = decodeKey(keyBytes, keyBytes.length);
    // The row cannot be rewritten if its table is gone, or now has a different primary key.
    if (tableRows?.table.key.length !== key.length) return "forget";

    const tombstone = tableRows.tombstone(keyBytes);
    const isFromThisHost = this.#wasWrittenByThisHost(saved);
    const currentRow = tableRows.read(key, keyBytes);
    const lastWrite = currentRow?.clock ?? tombstone;

    // Case 1: machine m1 ran on iad-1, which was removed, and now runs here. Then iad-1's old write of m1 arrives.
    const wasReplacedByRemovedHost =
      isFromThisHost &&
      lastWrite !== undefined &&
      isLateWriteOfRemovedHost(this.#context, this.#workerNames, { tableRows, saved, lastWrite });
    if (wasReplacedByRemovedHost) {
      // `claim` takes the row from its present owner. `unlessAfter` skips the write if the row has changed again.
      return { table, values: savedValues(tableRows, saved), claim: true, unlessAfter: lastWrite.hlc };
    }
    if (currentRow !== undefined) return "forget"; // Any other overwrite stands.

    // Case 2: the row is deleted, and a removal is the cause.
    if (this.#wasDeletedByHostRemoval(saved, tombstone, drops, isFromThisHost)) {
      // `asOwner` writes the row back without counting as a change of owner.
      return { table, values: savedValues(tableRows, saved), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };
    }

    // One transaction can arrive in several pieces, so the record of a removal may still follow the tombstone.
    if (tombstone !== undefined && !this.#hasWholeTransactionOf(tombstone)) return "wait";
    return "forget";
  }

  /** The saved row may instead be from an earlier host that had our worker's name. */
  #wasWrittenByThisHost({ hlc, origin }: KeptRow): boolean {
    if (origin === null) return false; // The copy was taken from a database that a restore has replaced.
    return this.#workerRows.isOwn({ hlc, origin });
  }

  #wasDeletedByHostRemoval(
    saved: KeptRow,
    tombstone: Clock | undefined,
    drops: readonly DropRecord[],
    isFromThisHost: boolean,
  ): boolean {
    const hasChangedOwnerSince = (tombstone?.epoch ?? 0) > saved.epoch; // Each new owner raises a row's epoch.
    const wasOursWhenDeleted = isFromThisHost && !hasChangedOwnerSince;
    const keyHash = hashKey(saved.table, saved.key);
    return drops.some((drop) => {
      // This host's own removal always counts. Another host's counts if the row was ours, because a removal behind a
      // network partition may delete a row that has meanwhile moved here.
      const concernsThisHost = wasOursWhenDeleted || drop.nodes.includes(this.#context.owners.self.node);
      return concernsThisHost && isAtDeletion(drop, saved, tombstone) && drop.hashes.has(keyHash);
    });
  }

  #hasWholeTransactionOf({ origin, version: transactionNumber }: Clock): boolean {
    const { origins } = this.#context;
    const receivedTransactions = origins.holding(origins.originOf(origin));
    return holds(receivedTransactions, transactionNumber);
  }
}

/**
 * Whether a drop happened at the time of the row's deletion. A drop and its tombstones share one timestamp. Without a
 * tombstone, any drop since the saved write may be the cause.
 */
function isAtDeletion({ hlc }: DropRecord, saved: KeptRow, tombstone: Clock | undefined): boolean {
  return tombstone === undefined ? hlc >= saved.hlc : hlc === tombstone.hlc;
}

function savedValues(rows: TableRows, { key, state }: KeptRow): RowWrite["values"] {
  return writableOf(rows, decodeKey(key, key.length), decodeState(rows.table, state, state.length).values);
}
