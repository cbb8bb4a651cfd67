/**
 * Stores the replica's fingerprint, a text that changes whenever any machine row does, in the history journal's table
 * `level`. If the replica has the same fingerprint after a restart, the journal has missed nothing, and the recorder
 * need not scan the replica.
 */
import type { PreparedStatement } from "@patina/sqlite";

type Prepare = (sql: string) => PreparedStatement;

/**
 * Replaces the table's only row. A missing fingerprint is read back as "", which matches no replica. Two things are
 * saved with it, because an earlier release may also have used the journal:
 *
 * - The number of the agent's current run, because such a release writes the journal without updating the fingerprint.
 * - The host's boot id, because such a release never syncs the file. A power cut could lose rows but keep this one.
 */
export function saveFingerprint(prepare: Prepare, bootId: string, fingerprint: string | undefined): void {
  const saved = bootId + (fingerprint ?? "");
  prepare("REPLACE INTO level (rowid, run, fingerprint) SELECT 1, max(rowid), ? FROM runs").run(saved);
}

/** Returns the fingerprint only if the agent's latest run saved it, and the host has not rebooted since. */
export function readFingerprint(prepare: Prepare, bootId: string): string | undefined {
  const sql = "SELECT fingerprint FROM level WHERE run = (SELECT max(rowid) FROM runs)";
  const saved = prepare(sql).pluck().get() as string | undefined;
  return saved?.startsWith(bootId) === true ? saved.slice(bootId.length) : undefined;
}
