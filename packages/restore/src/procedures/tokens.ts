/**
 * Collects the records that a restore must not revert: tokens, administrative state, and the event log. Otherwise,
 * restoring yesterday's checkpoint would make a token that was revoked today valid again. The records are merged from
 * several replicas (running agents and the latest checkpoint), which may disagree.
 */
import { type RowWrite, Ranges } from "@patina/base";
import { recordKindOf, TOKENS, eventRow, queryImage, ACCESS_RECORDS } from "@patina/database";
import type { ReplicaRecords, TokenRow } from "./replica-records.js";

/**
 * Returns the newest version of each row that stays in the token table. The table has two kinds of row:
 * - A token is revoked by deleting its row, so it is left out if any replica has deleted it.
 * - A revocation record, which bans a host for example, stays if any replica still has it. The replica that has deleted
 *   it may be the banned host itself.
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
      // If this replica has received `newestSoFar`, its own row is either that same row or has replaced it.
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
 * Suppose that transaction 7 created a token, and the replica lacks its row. If the replica has transactions 1-5, the
 * token has not arrived yet. If it has 1-9, the token has been deleted.
 */
function hasDeleted(replica: ReplicaRecords, id: string, row: TokenRow): boolean {
  return !replica.tokens.has(id) && hasReceived(replica, row);
}

/** A row's id shows its kind. Revocations are the kinds that a restore keeps if they are in any copy of the data. */
function isRevocationRecord(id: string): boolean {
  return recordKindOf(TOKENS.table, id)?.restore === "in-any-copy";
}

/**
 * Returns the active "orders": administrative states, such as a worker's drain or removal. The latest write for each
 * worker and kind of order wins. An order that is dated in the future gets the time `nowMs`.
 */
export function mergeOrders(replicas: readonly ReplicaRecords[], nowMs: number): RowWrite["values"][] {
  const writes = replicas.flatMap(({ orders = [] }) => orders.map(parseOrder));
  const oldestFirst = writes.toSorted((a, b) => Number(BigInt(a.timestamp) - BigInt(b.timestamp)));
  const latest = new Map(oldestFirst.map((order) => [JSON.stringify([order.worker, order.kind]), order]));
  return [...latest.values()]
    .filter(({ isActive }) => isActive)
    .map(({ worker, kind, detail, atMs }) => ({ worker, kind, active: 1n, detail, at: BigInt(Math.min(atMs, nowMs)) }));
}

/** `timestamp` is the replication clock, which decides the latest write. `atMs` is the order's date. */
function parseOrder(row: readonly unknown[]) {
  const [worker = "", kind = "", active, detail = "", timestamp = "0", at = "0"] = row.map(String);
  return { worker, kind, isActive: active !== "0", detail, timestamp, atMs: Number(at) };
}

/** Returns each event that any replica has, once. */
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
