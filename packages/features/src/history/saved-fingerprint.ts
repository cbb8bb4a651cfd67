/**
 * The history journal is a SQLite file that records changes to machine rows. It also stores a fingerprint of those
 * rows. If they have the same fingerprint after a restart, the journal has missed nothing, and they need no scan.
 */
import type { PreparedStatement } from "@patina/sqlite";

type Prepare = (sql: string) => PreparedStatement;

/**
 * Saves the fingerprint in `level`, a table with only this one row. `hostBootId` changes whenever the host reboots.
 * Pass an undefined fingerprint to force a scan after the next start.
 */
export function saveFingerprint(prepare: Prepare, hostBootId: string, fingerprint: string | undefined): void {
  const saved = hostBootId + (fingerprint ?? "");
  // `runs` has a row for each start of the agent, so `max(rowid)` identifies the current run.
  prepare("REPLACE INTO level (rowid, run, fingerprint) SELECT 1, max(rowid), ? FROM runs").run(saved);
}

/** Returns the fingerprint only if the agent's latest run saved it, and the host has not rebooted since. */
export function readFingerprint(prepare: Prepare, hostBootId: string): string | undefined {
  // The latest run may have been a downgrade to an old release, which writes the journal but not the fingerprint.
  const sql = "SELECT fingerprint FROM level WHERE run = (SELECT max(rowid) FROM runs)";
  const saved = prepare(sql).pluck().get() as string | undefined;
  // A reboot may have been a power cut. Old releases never sync the file, so the journal may then have lost rows
  // although its fingerprint has survived.
  return saved?.startsWith(hostBootId) === true ? saved.slice(hostBootId.length) : undefined;
}
