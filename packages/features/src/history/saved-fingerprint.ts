/**
 * Stores the replica's fingerprint, a text that changes whenever any machine row does, in the history journal's table
 * `level`. If the replica has the same fingerprint after a restart, the journal has missed nothing, and the recorder
 * need not scan the replica.
 */
import type { PreparedStatement } from "@patina/sqlite";

type Prepare = (sql: string) => PreparedStatement;

/** Saves the fingerprint for the agent's current run. A missing one is saved as "", which matches no replica. */
export function saveFingerprint(prepare: Prepare, bootId: string, fingerprint: string | undefined): void {
  const saved = bootId + (fingerprint ?? "");
  prepare("REPLACE INTO level (rowid, run, fingerprint) SELECT 1, max(rowid), ? FROM runs").run(saved);
}

/** Returns undefined if no saved fingerprint can be trusted. */
export function readFingerprint(prepare: Prepare, bootId: string): string | undefined {
  // Earlier releases write to the journal without updating the fingerprint, so the latest run must have saved it.
  const sql = "SELECT fingerprint FROM level WHERE run = (SELECT max(rowid) FROM runs)";
  const saved = prepare(sql).pluck().get() as string | undefined;
  // They also never sync the file, so a power cut could lose rows but keep the fingerprint. It is therefore trusted
  // only until the host reboots.
  return saved?.startsWith(bootId) === true ? saved.slice(bootId.length) : undefined;
}
