/**
 * Keeps each machine's last seen weight in the history journal. Weights have their own table, because an agent may be
 * downgraded to 0.5.0, which would report a change for every row of `present` that has another format.
 *
 * Earlier releases do not update this table. After one of them has run, the weights are unknown until a scan has read
 * every machine, and a weight that the scan finds is not a change.
 */
import { WEIGHTS } from "@patina/endpoints";
import type { PreparedStatement } from "@patina/sqlite";

/** `weights` omits the default weight. `weights_complete` names the last recording period that knew every weight. */
export const WEIGHTS_SCHEMA = `
  CREATE TABLE IF NOT EXISTS weights (tbl TEXT, key BLOB, weight REAL, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS weights_complete (run INTEGER);`;

export class PresentWeights {
  readonly #sql: (sql: string) => PreparedStatement;

  constructor(prepare: (sql: string) => PreparedStatement) {
    this.#sql = prepare;
  }

  get areComplete(): boolean {
    return this.#sql("SELECT 1 FROM weights_complete WHERE run = (SELECT max(rowid) FROM runs)").get() !== undefined;
  }

  /** Call this once the journal has seen every machine. */
  markComplete(): void {
    if (this.areComplete) return;
    this.#sql("REPLACE INTO weights_complete (rowid, run) SELECT 1, max(rowid) FROM runs").run();
  }

  /** Keeps the weights for a recording period that has just begun, if they were complete in the period before. */
  carryOver(): void {
    this.#sql("UPDATE weights_complete SET run = run + 1 WHERE run + 1 = (SELECT max(rowid) FROM runs)").run();
    if (!this.areComplete) this.#sql("DELETE FROM weights").run();
  }

  set(table: string, key: Uint8Array, weight: number): void {
    if (weight === WEIGHTS.usual) this.#sql("DELETE FROM weights WHERE tbl = ? AND key = ?").run(table, key);
    else this.#sql("REPLACE INTO weights VALUES (?, ?, ?)").run(table, key, weight);
  }
}
