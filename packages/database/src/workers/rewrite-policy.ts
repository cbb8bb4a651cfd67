/**
 * Decides whether this host gets back a row that another member has deleted or overwritten. The host saved a copy of
 * the row (`kept`) when that change arrived, and `DroppedRows` asks about each copy. The row is rewritten in two cases:
 *
 * 1. A removed host replaced it. For example, machine m1 ran on iad-1, which was removed, and now runs here. Then a
 *    late write of m1 arrives from iad-1.
 * 2. The region deleted ("dropped") it in an automatic removal of a host. Such a transaction also writes a drop record,
 *    which lists the hashes of the deleted keys.
 *
 * Any other change stands, such as a user's deletion. `hlc` is a write's timestamp, `origin` is its writer, and a row's
 * `epoch` rises whenever a new owner claims the row.
 */
import { holds, originNode, type RowWrite } from "@patina/base";
import type { DatabaseContext } from "../engine.js";
import { ORDER_RECORDS } from "../records/cluster-records.js";
import type { KeptRow } from "../rows/kept-rows.js";
import { decodeKey } from "../rows/row-codec.js";
import { decodeState } from "../rows/state-codec.js";
import type { Clock } from "../rows/row-clock.js";
import type { TableRows } from "../rows/rows.js";
import { ORDERS } from "../tables/orders.js";
import type { Workers } from "../tables/workers.js";
import { type DropRecord, dropRecordsOfWorker, hashKey } from "./row-drop-records.js";
import { type WorkerRows, writableOf } from "./worker-rows.js";

// An operator's removal is stored as two orders (rows of administrative state): the `removal` lists the removed nodes,
// and a node's `clearing` stays active until that node has cleared its rows.
const { removal: REMOVAL, clearing: CLEARING } = ORDER_RECORDS;
/**
 * Returns a row if an operator removed `@node` before the time `@kept`, and the node had not yet cleared its rows when
 * it made a write at the time `@written`.
 */
const REMOVED_BETWEEN = `SELECT 1 FROM ${ORDERS.rows} AS removal JOIN ${ORDERS.rows} AS clearing USING (worker)
  WHERE worker = @worker AND removal.kind = '${REMOVAL.key.of()}' AND removal.active AND instr(removal.detail, @node) AND removal._patina_hlc < @kept
    AND clearing.kind = @clearing AND (clearing.active OR clearing._patina_hlc > @written)`;

export class RewritePolicy {
  readonly #context: DatabaseContext;
  readonly #workerRows: WorkerRows;
  readonly #workerNames: Workers;

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#workerRows = workerRows;
    this.#workerNames = names;
  }

  /** Returns the write that brings the row back, `wait` if more changes must arrive first, or else `forget`. */
  decide(kept: KeptRow, records: readonly DropRecord[]): RowWrite | "wait" | "forget" {
    const { engine, origins, owners } = this.#context;
    const rows = engine.rows.get(kept.table);
    const key = decodeKey(kept.key, kept.key.length);
    // The row cannot be rewritten if its table is gone, or now has a different key.
    if (rows?.table.key.length !== key.length) return "forget";
    const tombstone = rows.tombstone(kept.key);
    // The origin is null if the copy comes from a database that a restore has replaced.
    const { hlc: keptHlc, origin } = kept;
    const isFromThisHost = origin !== null && this.#workerRows.isOwn({ hlc: keptHlc, origin });
    const currentRow = rows.read(key, kept.key);
    const lastWrite = currentRow?.clock ?? tombstone;

    // Case 1: claim the row back. `unlessAfter` skips the write if the row changes again.
    if (isFromThisHost && lastWrite !== undefined && this.#isLateWriteOfRemovedHost(kept, rows, lastWrite))
      return { table: kept.table, values: savedValues(rows, kept), claim: true, unlessAfter: lastWrite.hlc };
    if (currentRow !== undefined) return "forget";

    // Case 2: the row is deleted. If a drop did that, write the row back in the same epoch (`asOwner`).
    // The drop need not name this host if the row was still ours: during a network partition, a member may drop a key
    // without knowing that it now belongs to this host.
    const wasClaimedSince = (tombstone?.epoch ?? 0) > kept.epoch;
    const wasStillOurs = isFromThisHost && !wasClaimedSince;
    const concernsThisHost = ({ nodes }: DropRecord): boolean => wasStillOurs || nodes.includes(owners.self.node);
    const keyHash = hashKey(kept.table, kept.key);
    const deletedRow = (drop: DropRecord): boolean => isAtDeletion(drop, kept, tombstone) && drop.hashes.has(keyHash);
    if (records.some((drop) => concernsThisHost(drop) && deletedRow(drop)))
      return { table: kept.table, values: savedValues(rows, kept), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };

    // One transaction can arrive in several pieces, so the drop record may still follow its tombstone.
    const hasWholeTransaction =
      tombstone === undefined || holds(origins.holding(origins.originOf(tombstone.origin)), tombstone.version);
    return hasWholeTransaction ? "forget" : "wait";
  }

  /** Whether the row was replaced by a late write from a host that had already lost the key through its removal. */
  #isLateWriteOfRemovedHost(kept: KeptRow, rows: TableRows, lastWrite: Clock): boolean {
    const { plain, origins, owners } = this.#context;
    const node = originNode(origins.originOf(lastWrite.origin));
    const worker = this.#workerNames.all().get(node);
    const isOtherKnownWorker = worker !== undefined && node !== owners.self.node;
    const hasOwnerColumn = rows.table.ownerIndex !== -1;
    if (!isOtherKnownWorker || !hasOwnerColumn) return false;
    const removalByOperator = plain
      .prepare(REMOVED_BETWEEN)
      .get({ worker, node, clearing: CLEARING.key.of(node), kept: kept.hlc, written: lastWrite.hlc });
    if (removalByOperator !== undefined) return true;
    // If an older host with this worker's name returns, it rightly regains its machines together with the name.
    if (worker === owners.self.worker) return false;
    // Without an operator's removal, a deletion is left to case 2.
    if (rows.tombstone(kept.key) !== undefined) return false;
    // Look for an automatic removal that took this key from the writer before this host wrote the row.
    return dropRecordsOfWorker(plain, worker).some(
      ({ hlc, nodes, hashes }) => hlc < kept.hlc && nodes.includes(node) && hashes.has(hashKey(kept.table, kept.key)),
    );
  }
}

/**
 * Whether a drop happened at the time of the row's deletion. A drop and its tombstones share one timestamp. Without a
 * tombstone, any drop since the saved write may be the cause.
 */
function isAtDeletion({ hlc }: DropRecord, kept: KeptRow, tombstone: Clock | undefined): boolean {
  return tombstone === undefined ? hlc >= kept.hlc : hlc === tombstone.hlc;
}

function savedValues(rows: TableRows, { key, state }: KeptRow): RowWrite["values"] {
  return writableOf(rows, decodeKey(key, key.length), decodeState(rows.table, state, state.length).values);
}
