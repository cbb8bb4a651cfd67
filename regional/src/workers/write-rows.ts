/** The engine's own writes about workers. */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";

/** Rows of one transaction. A worker with more is out of all lists after the first one. */
const DELETED_MAX = 5000;

export async function writeRows(daemon: Pick<HostAgent, "write">, rows: readonly RowWrite[]): Promise<void> {
  const outcome = rows.length === 0 ? undefined : await daemon.write({ kind: "rows", rows });
  if (outcome?.ok === false) throw outcome.error;
}

export function inTransactions<T>(rows: readonly T[]): T[][] {
  return Array.from({ length: Math.ceil(rows.length / DELETED_MAX) }, (_, n) =>
    rows.slice(n * DELETED_MAX, (n + 1) * DELETED_MAX),
  );
}
