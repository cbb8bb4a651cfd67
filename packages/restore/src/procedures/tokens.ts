/**
 * Merges the three kinds of record that a restore must not revert: tokens, orders (such as a worker's drain), and
 * events. For example, restoring yesterday's checkpoint must not bring back a token that was revoked today. The records
 * come from several replicas (running agents and the latest checkpoint), which may disagree.
 */
import { type RowWrite, Ranges } from "@patina/base";
import { recordKindOf, ORDERS, TOKENS, eventRow, queryImage, ACCESS_RECORDS } from "@patina/database";
import type { ReplicaRecords, TokenRow } from "./replica-records.ts";

/**
 * Returns the rows to keep in the token table, each in its newest version. The table has two kinds of row:
 * - A token is dropped if any replica has deleted it, because deleting a token revokes it.
 * - A revocation record, such as a host's ban, is kept if any replica still has it. Otherwise, a banned host could lift
 *   its ban by deleting the record from its own replica.
 */
export function validTokens(replicas: readonly ReplicaRecords[]): RowWrite["values"][] {
  const kept: RowWrite["values"][] = [];
  for (const [id, row] of newestRowsById(replicas)) {
    const isDeletedSomewhere = replicas.some((replica) => hasDeleted(replica, id, row));
    if (!isDeletedSomewhere || isRevocationRecord(id)) kept.push(row.values);
  }
  return kept;
}

function newestRowsById(replicas: readonly ReplicaRecords[]): Map<string, TokenRow> {
  const newest = new Map<string, TokenRow>();
  for (const replica of replicas) {
    for (const [id, row] of replica.tokens) {
      const newestSoFar = newest.get(id);
      // A replica that has received `newestSoFar` cannot hold an older version, so its row is at least as new.
      if (newestSoFar === undefined || hasReceived(replica, newestSoFar)) newest.set(id, row);
    }
  }
  return newest;
}

/**
 * Whether the replica has the transaction that wrote the row. Each writer (`origin`) numbers its transactions
 * (`version`), and `holdings` lists the numbers that have arrived, such as `1-5`.
 */
function hasReceived({ holdings }: ReplicaRecords, { origin, version }: TokenRow): boolean {
  return Ranges.parse(holdings[origin] ?? "").has(version);
}

/**
 * Whether the replica has received the row, but no longer has it. Suppose that transaction 7 created the missing row. A
 * replica with transactions 1-9 has deleted the row, whereas a replica with only 1-5 is still waiting for it.
 */
function hasDeleted(replica: ReplicaRecords, id: string, row: TokenRow): boolean {
  return !replica.tokens.has(id) && hasReceived(replica, row);
}

/** Whether this id belongs to a revocation record. Those are the records with the restore policy `in-any-copy`. */
function isRevocationRecord(id: string): boolean {
  return recordKindOf(TOKENS.table, id)?.restore === "in-any-copy";
}

/**
 * Returns the latest write for each worker and kind of order. A date in the future is lowered to `nowMs`. Cancelled orders
 * are kept for their dates, which stop an agent that has missed a cancellation from carrying the order over.
 */
export function mergeOrders(replicas: readonly ReplicaRecords[], nowMs: number): RowWrite["values"][] {
  const writes = replicas.flatMap(({ orders = [] }) => orders.map(parseOrder));
  const oldestFirst = writes.toSorted((a, b) => Number(BigInt(a.timestamp) - BigInt(b.timestamp)));
  const latest = new Map(oldestFirst.map((order) => [JSON.stringify([order.worker, order.kind]), order]));
  return [...latest.values()]
    .filter(({ kind }) => recordKindOf(ORDERS.table, kind)?.restore !== "as-checkpointed")
    .map(({ worker, kind, isActive, detail, atMs }) => ({
      worker,
      kind,
      active: BigInt(isActive),
      detail,
      at: BigInt(Math.min(atMs, nowMs)),
    }));
}

/** Names the columns of an order's row. `timestamp` is used to sort the writes, and `atMs` is the order's date. */
function parseOrder(row: readonly unknown[]) {
  const [worker = "", kind = "", active, detail = "", timestamp = "0", at = "0"] = row.map(String);
  return { worker, kind, isActive: active !== "0", detail, timestamp, atMs: Number(at) };
}

/** Returns the events of all replicas, without duplicates. */
export function mergeEvents(replicas: readonly ReplicaRecords[]): RowWrite[] {
  const rows = new Map(replicas.flatMap(({ events = [] }) => events.map(([id, details]) => [id, details] as const)));
  return [...rows].map(([id, details]) => eventRow(String(id), String(details)));
}

/** Counts the API tokens in a database file, without the other records that share their table. */
export function countTokens(database: string): number {
  return Number(
    queryImage(database, `SELECT count(*) FROM ${TOKENS.rows} WHERE ${ACCESS_RECORDS.token.key.sql}`)[0]?.[0],
  );
}
