/**
 * The plan of `patina region undo` or `patina salvage replay`: each row that differs from its wanted, earlier state,
 * and whether it will be written or left alone. `compare` fills the plan, and `rewrite` carries it out and records any
 * failures in it. The rows are kept in an unnamed temporary SQLite database, so that a million rows need little memory,
 * and a killed command leaves no file behind.
 */
import { type Action, ACTIONS, type LeftBecause } from "@patina/backup";
import { type Hlc, must, type SqlValue } from "@patina/base";
import { encodeKey, type TableSchema } from "@patina/database";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { type Outcome, type Difference, type StoredRow, shownRow } from "./difference.ts";
import type { Key } from "./live-rows.ts";

export interface PlannedRow {
  readonly key: Key;
  /** Either the write to make (`insert`, `update` or `delete`), or the reason for leaving the row alone. */
  readonly outcome: Outcome;
  /** The worker whose agent has to write the row, if the row has an owner. */
  readonly owner: string | undefined;
  /** The row's current values, or undefined if it does not exist. */
  readonly present: readonly SqlValue[] | undefined;
  /** The values to restore, or undefined if the row should not exist. */
  readonly wanted: readonly SqlValue[] | undefined;
  /** The agent skips the write if the row has been written after this timestamp. */
  readonly unlessAfter?: Hlc;
  readonly detail?: string;
}

/** A count of the rows that one worker has to write in one table. `owner` is empty for rows without an owner. */
export interface Share {
  readonly table: TableSchema;
  readonly owner: string;
  readonly rows: number;
}

/** A row that has yet to be written. `seq` is its position in the plan. */
export interface WaitingRow {
  readonly seq: number;
  readonly outcome: Action;
  /** The encoded values to write or, for a deletion, the row's current values. */
  readonly bytes: Buffer;
  readonly unlessAfter: string;
}

const TO_WRITE = "outcome IN ('insert', 'update', 'delete')";
/**
 * The outcomes that the summary counts as `unwritten`: the row's agent was unavailable, or rejected the write. Rows
 * with any other reason are left alone on purpose.
 */
const FAILURES: readonly Outcome[] = ["owner-absent", "refused"];

export class Plan {
  readonly #db = new Database("");
  readonly #tables = new Map<string, TableSchema>();
  readonly #insertRow: PreparedStatement;

  constructor() {
    // The transaction needs no commit, because the database is discarded when it is closed.
    this.#db.exec(`BEGIN;
      CREATE TABLE rows (seq INTEGER PRIMARY KEY, tbl, owner, outcome, detail, unless_after, key, present, wanted);
      CREATE INDEX by_share ON rows (tbl, owner)`);
    this.#insertRow = this.#db.prepare("INSERT INTO rows VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?)");
  }

  add(table: TableSchema, { key, outcome, owner = "", present, wanted, unlessAfter = 0n, detail }: PlannedRow): void {
    this.#tables.set(table.name, table);
    // `encodeKey` can encode any list of SQL values, so it serves for whole rows too.
    const states = [key, present, wanted].map((values) => (values === undefined ? null : encodeKey(values)));
    this.#insertRow.run(table.name, owner, outcome, detail ?? null, String(unlessAfter), ...states);
  }

  /** Groups the rows that have to be written by table and owner. */
  shares(): Share[] {
    const count = this.#db.prepare<[string], Omit<Share, "table">>(
      `SELECT owner, count(*) AS rows FROM rows WHERE tbl = ? AND ${TO_WRITE} GROUP BY owner`,
    );
    return [...this.#tables.values()].flatMap((table) => count.all(table.name).map((it) => ({ table, ...it })));
  }

  /** Returns a share's next batch. The row that reaches `bytesMax` is still included, however large it is. */
  nextBatch({ table, owner }: Share, afterSeq: number, rowsMax: number, bytesMax: number): WaitingRow[] {
    const waiting = this.#db.prepare<unknown[], WaitingRow>(
      `SELECT seq, outcome, coalesce(wanted, present) AS bytes, unless_after AS unlessAfter FROM rows
       WHERE tbl = ? AND owner = ? AND seq > ? AND ${TO_WRITE} ORDER BY seq LIMIT ?`,
    );
    const rows: WaitingRow[] = [];
    let bytes = 0;
    for (const row of waiting.iterate(table.name, owner, afterSeq, rowsMax)) {
      rows.push(row);
      bytes += row.bytes.length;
      if (bytes >= bytesMax) break;
    }
    return rows;
  }

  /** Records that a row was not written, and why. */
  markUnwritten(seq: number, why: LeftBecause, detail: string | undefined): void {
    this.#db.prepare("UPDATE rows SET outcome = ?, detail = ? WHERE seq = ?").run(why, detail ?? null, seq);
  }

  /** Records that none of a share's rows after `afterSeq` was written, and why. */
  markRestUnwritten({ table, owner }: Share, afterSeq: number, why: LeftBecause, detail: string): void {
    this.#db
      .prepare(`UPDATE rows SET outcome = ?, detail = ? WHERE tbl = ? AND owner = ? AND seq > ? AND ${TO_WRITE}`)
      .run(why, detail, table.name, owner, afterSeq);
  }

  /** Summarises the plan, with up to `shownMax` example rows for each table and outcome. */
  difference(shownMax: number): Difference {
    const counts = this.#db
      .prepare(`SELECT tbl AS "table", outcome, count(*) AS rows FROM rows NOT INDEXED GROUP BY 1, 2`)
      .all() as Difference["counts"];
    const selectExamples = this.#db.prepare<unknown[], StoredRow>(
      "SELECT * FROM rows WHERE tbl = ? AND outcome = ? LIMIT ?",
    );
    const shown = counts.flatMap(({ table, outcome }) =>
      selectExamples
        .all(table, outcome, shownMax)
        .map((row) => shownRow(must(this.#tables.get(table), "a table"), row)),
    );
    const sum = (outcomes: readonly Outcome[]): number =>
      counts.reduce((total, { outcome, rows }) => total + (outcomes.includes(outcome) ? rows : 0), 0);
    return { counts, shown, changes: sum(ACTIONS), unwritten: sum(FAILURES) };
  }

  close(): void {
    this.#db.close();
  }
}
