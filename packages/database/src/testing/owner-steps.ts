/** Steps of tests in which workers write, hand over and claim rows. */
import {
  type Change,
  heldVersions,
  must,
  type OwnershipConflict,
  type RowWrite,
  type SqlValue,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import { decodeBody } from "../rows/body-codec.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";

export const clock = { wallMs: 1_790_000_000_000 };
export const commit = (database: ReplicatedDatabase, write: Write): WriteOutcome =>
  must(database.commit([write], (clock.wallMs += 10))[0], "an outcome");
export const put = (
  database: ReplicatedDatabase,
  values: RowWrite["values"],
  more: Partial<RowWrite> = {},
): WriteOutcome => commit(database, { kind: "rows", rows: [{ table: "machines", values, ...more }] });
export const drop = (database: ReplicatedDatabase, id: string): WriteOutcome =>
  put(database, { id }, { deleted: true });
export const sql = (database: ReplicatedDatabase, text: string, ...params: SqlValue[]): WriteOutcome =>
  commit(database, { kind: "statements", statements: [{ sql: text, params }] });
export const handOver = (database: ReplicatedDatabase, id: string, to: string): WriteOutcome =>
  commit(database, { kind: "handoffs", handoffs: [{ table: "machines", key: [id], to }] });
export const claim = (database: ReplicatedDatabase, id: string): WriteOutcome =>
  commit(database, { kind: "handoffs", handoffs: [{ table: "machines", key: { id }, to: undefined }] });

export const codeOf = (it: WriteOutcome): string => (it.ok ? "ok" : it.error.code);
export function changeOf(outcome: WriteOutcome): Change {
  if (!outcome.ok) throw outcome.error;
  return must(outcome.change, "a change");
}
export const epochOf = (change: Change): number => must(decodeBody(change.body, change.hlc, 9)[0], "a row").epoch;
export const row = (database: ReplicatedDatabase, id: string): SqlValue[] | undefined =>
  database.read("SELECT worker, n FROM machines WHERE id = ?", [id])[0];

/** Sends the versions that `to` lacks, as read back from the rows of `from`. */
export function pull(to: ReplicatedDatabase, from: ReplicatedDatabase): readonly OwnershipConflict[] {
  const found: OwnershipConflict[] = [];
  for (const [origin, holding] of from.holdings()) {
    const { changes, empty } = from.extract(origin, heldVersions(holding), 1 << 30);
    found.push(...to.apply(changes, [{ origin, versions: empty }], from.dependencies()).conflicts);
  }
  return found;
}
