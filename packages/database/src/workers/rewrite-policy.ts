/**
 * Keeps this host's running machines registered after a network partition. When another member's change deletes or
 * overwrites one of our rows, we save a copy of the row. This file decides whether to write that copy back.
 *
 * Most changes stand, such as a user's deletion. Only two are undone:
 *
 * - A host that had already been removed from the region has overwritten the row.
 * - The region gave up on an unreachable host, usually this one, and deleted its rows (an "automatic removal").
 */
import { holds, type RowWrite } from "@patina/base";
import type { DatabaseContext } from "../engine.ts";
import type { KeptRow } from "../rows/kept-rows.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { decodeState } from "../rows/state-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import type { TableRows } from "../rows/rows.ts";
import type { Workers } from "../tables/workers.ts";
import { wasDeletedByRemoval } from "./deleted-by-removal.ts";
import { isDeletedAfter, type LateDeletionRecord } from "./late-deletions.ts";
import { isLateWriteOfRemovedHost } from "./late-writes.ts";
import type { DropRecord } from "./row-drop-records.ts";
import type { WorkerRows } from "./worker-rows.ts";
import { writableValuesByColumn } from "./writable-values.ts";

/** The write that brings the row back, `wait` if more changes must arrive first, or `forget` to discard the copy. */
type Decision = RowWrite | "wait" | "forget";

interface LostRow {
  readonly tableRows: TableRows;
  /** Our copy of the row, from before the other member's change. */
  readonly saved: KeptRow;
  readonly isFromThisHost: boolean;
  /** The time (`hlc`) and the writer (`origin`) of the row's deletion, if any. */
  readonly tombstone: Clock | undefined;
}

export class RewritePolicy {
  readonly #context: DatabaseContext;
  readonly #workerRows: WorkerRows;
  readonly #workerNames: Workers;

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#workerRows = workerRows;
    this.#workerNames = names;
  }

  /** Decides about one saved row. `automaticRemovals` say when hosts were removed, and which rows were deleted. */
  decide(
    copy: KeptRow,
    automaticRemovals: readonly DropRecord[],
    lateDeletions: readonly LateDeletionRecord[],
  ): Decision {
    const tableRows = this.#context.engine.rows.get(copy.table);
    const key = decodeKey(copy.key, copy.key.length); // The second argument is only a size limit.
    // The row cannot be rewritten if its table is gone, or now has a different primary key.
    if (tableRows?.table.key.length !== key.length) return "forget";

    const saved = { ...copy, key: tableRows.locate(key).keyBytes };
    const tombstone = tableRows.tombstone(saved.key);
    const lost = { tableRows, saved, tombstone, isFromThisHost: this.#wasWrittenByThisHost(saved) };
    const currentRow = tableRows.read(key, saved.key);
    const rewrite = this.#undoWriteOfRemovedHost(lost, currentRow?.clock ?? tombstone);
    if (rewrite !== undefined) return rewrite;
    if (currentRow !== undefined) return "forget";
    const app = tableRows.appOf(key, decodeState(tableRows.table, saved.state, saved.state.length).values);
    const removals = automaticRemovals.filter((it) => !isDeletedAfter(it, saved, app, lateDeletions));
    return this.#undoDeletionByRemoval(lost, removals);
  }

  /**
   * Returns the write that brings the row back, if a removed host has overwritten the row. For example:
   *
   * 1. iad-1 is cut off from the region, and is removed.
   * 2. Its machine m1 starts on this host, which writes m1's row.
   * 3. iad-1 is still running, and writes that row too. When it reconnects, this "late" write replaces ours.
   */
  #undoWriteOfRemovedHost(lost: LostRow, lastWrite: Clock | undefined): RowWrite | undefined {
    const { tableRows, saved, isFromThisHost } = lost;
    if (!isFromThisHost || lastWrite === undefined) return undefined;
    if (!isLateWriteOfRemovedHost(this.#context, this.#workerNames, { tableRows, saved, lastWrite })) return undefined;
    // Take the row back from the removed host (`claim`), unless the row has changed again after that host's write.
    return { table: saved.table, values: savedValues(lost), claim: true, unlessAfter: lastWrite.hlc };
  }

  /** Decides about a deleted row. The row comes back only if an automatic removal has deleted it. */
  #undoDeletionByRemoval(lost: LostRow, automaticRemovals: readonly DropRecord[]): Decision {
    const { saved, tombstone } = lost;
    // A removal has caused the deletion if its record lists the row's key, and matches the deletion's timestamp.
    if (wasDeletedByRemoval(lost, automaticRemovals, this.#context.owners.self.node)) {
      // Write the row back without a change of owner (`asOwner`), unless it has changed again after its deletion.
      return { table: saved.table, values: savedValues(lost), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };
    }
    // A removal writes its record and its tombstones in one transaction, but a transaction can arrive in pieces. While
    // a piece is missing, the record may still arrive.
    if (tombstone !== undefined && !this.#hasWholeTransactionOf(tombstone)) return "wait";
    return "forget";
  }

  /** Whether the saved row is this host's own, rather than from an earlier host with our worker's name. */
  #wasWrittenByThisHost({ hlc, origin }: KeptRow): boolean {
    if (origin === null) return false; // The copy was taken from a database that a restore has replaced.
    return this.#workerRows.isOwn({ hlc, origin });
  }

  #hasWholeTransactionOf({ origin, version: transactionNumber }: Clock): boolean {
    const { origins } = this.#context;
    const receivedTransactions = origins.holding(origins.originOf(origin));
    return holds(receivedTransactions, transactionNumber);
  }
}

function savedValues({ tableRows, saved: { key, state } }: LostRow): RowWrite["values"] {
  return writableValuesByColumn(
    tableRows,
    decodeKey(key, key.length),
    decodeState(tableRows.table, state, state.length).values,
  );
}
