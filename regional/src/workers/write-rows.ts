/**
 * Helpers for the writes that the agent itself makes about workers, such as recording a drain or deleting a removed
 * worker's rows.
 */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.ts";

/**
 * The most rows that one transaction deletes. Splitting a removal is safe, because the worker is out of all endpoint
 * lists after the first transaction.
 */
const DELETED_MAX = 5000;

/** Writes the rows in one transaction, and throws if it fails. An empty list writes nothing. */
export async function writeRows(daemon: Pick<HostAgent, "write">, rows: readonly RowWrite[]): Promise<void> {
  const outcome = rows.length === 0 ? undefined : await daemon.write({ kind: "rows", rows });
  if (outcome?.ok === false) throw outcome.error;
}

/** Splits rows into batches that each fit into one transaction. */
export function splitIntoBatches<T>(rows: readonly T[]): T[][] {
  return Array.from({ length: Math.ceil(rows.length / DELETED_MAX) }, (_, n) =>
    rows.slice(n * DELETED_MAX, (n + 1) * DELETED_MAX),
  );
}
