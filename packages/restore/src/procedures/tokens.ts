/**
 * Merges the records that a restore must not revert: tokens and revocations, administrative state such as drains and
 * removals ("orders"), and the event log. Otherwise, restoring yesterday's checkpoint would make a token that was
 * revoked today valid again. The records come from several replicas (running agents and the latest checkpoint), which
 * may disagree.
 *
 * Suppose that an agent's transaction (version) 7 created a token, and a replica lacks the token's row. If the
 * replica's `holdings` from that agent are `1-5`, the token has not arrived yet. If they are `1-9`, the token has been
 * revoked.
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
  const hasAppliedWriteOf = ({ holdings }: ReplicaRecords, { origin, version }: TokenRow): boolean =>
    Ranges.parse(holdings[origin] ?? "").has(version);
  const latest = new Map<string, TokenRow>();
  for (const replica of replicas) {
    for (const [id, row] of replica.tokens) {
      const before = latest.get(id);
      // A replica that has applied the other row's write can only have the same row, or a newer one.
      if (before === undefined || hasAppliedWriteOf(replica, before)) latest.set(id, row);
    }
  }
  return [...latest].flatMap(([id, row]) => {
    const isDeletedSomewhere = replicas.some((replica) => !replica.tokens.has(id) && hasAppliedWriteOf(replica, row));
    if (!isDeletedSomewhere) return [row.values];
    const isRevocationRecord = recordKindOf(TOKENS.table, id)?.restore === "in-any-copy";
    return isRevocationRecord ? [row.values] : [];
  });
}

/**
 * Merges the replicas' administrative state, and returns the active entries. The latest write of each entry wins, and
 * times after `nowMs` are lowered to it.
 */
export function mergeOrders(replicas: readonly ReplicaRecords[], nowMs: number): RowWrite["values"][] {
  const writes = replicas.flatMap(({ orders = [] }) => orders.map(parseOrder));
  const oldestFirst = writes.toSorted((a, b) => Number(BigInt(a.timestamp) - BigInt(b.timestamp)));
  const latest = new Map(oldestFirst.map((order) => [JSON.stringify([order.worker, order.kind]), order]));
  return [...latest.values()]
    .filter(({ isActive }) => isActive)
    .map(({ worker, kind, detail, atMs }) => ({ worker, kind, active: 1n, detail, at: BigInt(Math.min(atMs, nowMs)) }));
}

function parseOrder(row: readonly unknown[]) {
  const [worker = "", kind = "", active, detail = "", timestamp = "0", at = "0"] = row.map(String);
  return { worker, kind, isActive: active !== "0", detail, timestamp, atMs: Number(at) };
}

/** Returns each event that any replica has, once. */
export function mergeEvents(replicas: readonly ReplicaRecords[]): RowWrite[] {
  const rows = new Map(replicas.flatMap(({ events = [] }) => events.map(([id, details]) => [id, details] as const)));
  return [...rows].map(([id, details]) => eventRow(String(id), String(details)));
}

export function countTokens(database: string): number {
  return Number(
    queryImage(database, `SELECT count(*) FROM ${TOKENS.rows} WHERE ${ACCESS_RECORDS.token.key.sql}`)[0]?.[0],
  );
}
