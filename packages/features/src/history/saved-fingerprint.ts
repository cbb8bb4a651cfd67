/**
 * The history journal is a SQLite file that records changes to machine rows. It also stores a fingerprint of those
 * rows. If they have the same fingerprint after a restart, the journal has missed nothing, and they need no scan.
 */
import type { PreparedStatement } from "@patina/sqlite";

type Prepare = (sql: string) => PreparedStatement;

/** Saves the fingerprint as the only row of the table `level`. Undefined is read back as "", which never matches. */
export function saveFingerprint(prepare: Prepare, bootId: string, fingerprint: string | undefined): void {
  const saved = bootId + (fingerprint ?? "");
  // `runs` has a row for each start of the agent, so `max(rowid)` identifies the current run.
  prepare("REPLACE INTO level (rowid, run, fingerprint) SELECT 1, max(rowid), ? FROM runs").run(saved);
}

/** Returns the fingerprint only if the agent's latest run saved it, and the host has not rebooted since. */
export function readFingerprint(prepare: Prepare, bootId: string): string | undefined {
  // If an earlier release has run in between, it has written the journal without updating the fingerprint.
  const sql = "SELECT fingerprint FROM level WHERE run = (SELECT max(rowid) FROM runs)";
  const saved = prepare(sql).pluck().get() as string | undefined;
  // The text begins with the id of the boot in which it was saved. Another id may mean a power cut, which can lose the
  // journal's rows but keep the fingerprint, because earlier releases never sync the file.
  return saved?.startsWith(bootId) === true ? saved.slice(bootId.length) : undefined;
}
