/**
 * Saves and reads a fingerprint of the agent's machine rows. The fingerprint is stored in the history journal, a SQLite
 * file that records changes to those rows. If the rows still match the fingerprint after a restart, the journal has
 * missed no change, and the agent need not scan the rows.
 *
 * A position in the change log would not do, because merges and repairs change rows without an entry there.
 */
import type { PreparedStatement } from "@patina/sqlite";

type Prepare = (sql: string) => PreparedStatement;

/**
 * Saves the fingerprint in the one-row table `level`, prefixed with `hostBootId`, which changes whenever the host
 * reboots. An undefined fingerprint is saved as "", which matches no rows, and so forces a scan after the next start.
 */
export function saveFingerprint(prepare: Prepare, hostBootId: string, fingerprint: string | undefined): void {
  const saved = hostBootId + (fingerprint ?? "");
  // `runs` has a row for each start of the agent, so `max(rowid)` identifies the current run.
  prepare("REPLACE INTO level (rowid, run, fingerprint) SELECT 1, max(rowid), ? FROM runs").run(saved);
}

/** Returns the fingerprint only if the agent's latest run saved it, and the host has not rebooted since. */
export function readFingerprint(prepare: Prepare, hostBootId: string): string | undefined {
  // Ignore a fingerprint from an earlier run. The agent may since have run an old release, which changes the journal
  // without updating the fingerprint.
  const sql = "SELECT fingerprint FROM level WHERE run = (SELECT max(rowid) FROM runs)";
  const saved = prepare(sql).pluck().get() as string | undefined;
  // Ignore a fingerprint from before a reboot, which may have been a power cut. Old releases never sync the journal, so
  // a power cut can lose rows but keep the fingerprint.
  return saved?.startsWith(hostBootId) === true ? saved.slice(hostBootId.length) : undefined;
}
