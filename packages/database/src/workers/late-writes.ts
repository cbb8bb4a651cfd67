/**
 * Recognises a write that a removed host made to a row which it had already lost through its removal. For example:
 *
 *   10:00   iad-1 is cut off from the region, and is removed
 *   10:05   its machine m1 starts on this host, which writes m1's row
 *   10:10   iad-1 still runs, and writes m1's row too
 *
 * When iad-1 reconnects, its write replaces ours, although m1 now runs here. If that has happened, the caller restores
 * our row from a saved copy. An `hlc` is the timestamp of a write.
 *
 * A host is removed either by an operator or automatically. The two leave different records, which are checked in turn.
 */
import { originNode } from "@patina/base";
import type { DatabaseContext } from "../engine.ts";
import { ORDER_RECORDS } from "../records/cluster-records.ts";
import type { KeptRow } from "../rows/kept-rows.ts";
import type { Clock } from "../rows/row-clock.ts";
import type { TableRows } from "../rows/rows.ts";
import { ORDERS } from "../tables/orders.ts";
import type { Workers } from "../tables/workers.ts";
import { dropRecordsOfWorker, hashKey } from "./row-drop-records.ts";

// An operator's removal is stored as two orders (rows of administrative state): the `removal` lists the removed nodes,
// and a node's `clearing` stays active until that node has learned of its removal and deleted its rows.
const { removal: REMOVAL, clearing: CLEARING } = ORDER_RECORDS;
/**
 * Returns a row if an operator removed `@node` before our write (at the time `@kept`), and the node had not yet deleted
 * its rows when it made its own write (at the time `@written`).
 */
const REMOVED_BETWEEN = `SELECT 1 FROM ${ORDERS.rows} AS removal JOIN ${ORDERS.rows} AS clearing USING (worker)
  WHERE worker = @worker AND removal.kind = '${REMOVAL.key.of()}' AND removal.active AND instr(removal.detail, @node) AND removal._patina_hlc < @kept
    AND clearing.kind = @clearing AND (clearing.active OR clearing._patina_hlc > @written)`;

interface ReplacedRow {
  readonly tableRows: TableRows;
  /** Our copy of the row, from before it was replaced. */
  readonly saved: KeptRow;
  /** The time and the writer (`origin`) of the write or deletion that has replaced it. */
  readonly lastWrite: Clock;
}

export function isLateWriteOfRemovedHost(
  { plain: db, origins, owners }: DatabaseContext,
  workerNames: Workers,
  { tableRows, saved, lastWrite }: ReplacedRow,
): boolean {
  const writerNode = originNode(origins.originOf(lastWrite.origin));
  const writerName = workerNames.all().get(writerNode);
  if (writerName === undefined || writerNode === owners.self.node) return false;
  const hasOwnerColumn = tableRows.table.ownerIndex !== -1;
  if (!hasOwnerColumn) return false;

  const removalByOperator = db.prepare(REMOVED_BETWEEN).get({
    worker: writerName,
    node: writerNode,
    clearing: CLEARING.key.of(writerNode),
    kept: saved.hlc,
    written: lastWrite.hlc,
  });
  if (removalByOperator !== undefined) return true;

  // That leaves an automatic removal, which is cancelled when the writer returns. If both the writer and this host are
  // named iad-1, the writer then regains the name with its machines, so its write stands.
  if (writerName === owners.self.worker) return false;
  const isDeleted = tableRows.tombstone(saved.key) !== undefined;
  if (isDeleted) return false; // After an automatic removal, only an overwrite counts as a late write.

  // Each automatic removal leaves a record of the removed nodes, and of the hashes of the keys that it deleted.
  const automaticRemovals = dropRecordsOfWorker(db, writerName);
  return automaticRemovals.some((removal) => {
    const removedWriterBeforeOurWrite = removal.hlc < saved.hlc && removal.nodes.includes(writerNode);
    return removedWriterBeforeOurWrite && removal.hashes.has(hashKey(saved.table, saved.key));
  });
}
