/**
 * Notes about machines that moved between this region and another one, in a replicated table. They show readers which region's row counts,
 * and keep a worker from creating the row of a machine again that has moved away.
 */
import { AppError, must, type RowWrite, type SqlValue } from "@patina/base";
import type { MoveNote } from "@patina/endpoints";
import { keepsOut, type KeptNote } from "@patina/moves";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. Users may not name the table. */
export const MOVES_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_moves (
      tbl TEXT NOT NULL,
      id TEXT NOT NULL,
      app TEXT NOT NULL DEFAULT '',
      at INTEGER NOT NULL DEFAULT 0,
      note TEXT NOT NULL DEFAULT '',
      PRIMARY KEY (tbl, id))`,
    true,
  ).tables[0],
  "a table",
);

export interface StoredMove extends KeptNote {
  readonly table: string;
  /** The machine's key as text. */
  readonly id: string;
}

export class MoveNotes {
  readonly #read: PreparedStatement;
  #byApp: ReadonlyMap<string, readonly StoredMove[]> = new Map();
  /** By table and id. */
  #byName: ReadonlyMap<string, StoredMove> = new Map();

  constructor(db: Database) {
    this.#read = db.prepare(`SELECT tbl, id, app, at, note FROM ${rowsTable(MOVES_TABLE.name)} ORDER BY at`).raw();
    this.reload();
  }

  /** Call it after rows of the table have changed. */
  reload(): void {
    const [byApp, byName] = [new Map<string, StoredMove[]>(), new Map<string, StoredMove>()];
    for (const [table, id, app, atMs, text] of this.#read.all() as [string, string, string, number, string][]) {
      const move = { table, id, app, atMs, note: JSON.parse(text) as MoveNote };
      byApp.set(app, [...(byApp.get(app) ?? []), move]);
      byName.set(nameOf(table, id), move);
    }
    [this.#byApp, this.#byName] = [byApp, byName];
  }

  of(app: string): readonly StoredMove[] {
    return this.#byApp.get(app) ?? [];
  }

  /** The oldest first. */
  all(): readonly StoredMove[] {
    return [...this.#byApp.values()].flat().toSorted((a, b) => a.atMs - b.atMs);
  }

  /** The write that stores a note. */
  writing({ table, id, app, atMs, note }: StoredMove): RowWrite {
    const values = { tbl: table, id, app, at: BigInt(Math.floor(atMs)), note: JSON.stringify(note) };
    return { table: MOVES_TABLE.name, values };
  }

  forgetting({ table, id }: StoredMove): RowWrite {
    return { table: MOVES_TABLE.name, values: { tbl: table, id }, deleted: true };
  }

  /** Throws `not-owner` for a machine that has moved to another region: its old worker may still write its state from time to time. */
  assertHere(table: string, key: readonly SqlValue[], app: string, nowMs: number): void {
    if (this.#byName.size === 0) return;
    const move = this.#byName.get(nameOf(table, String(key[0])));
    if (move === undefined || key.length > 1 || !keepsOut(move, app, nowMs)) return;
    const { state, region } = move.note;
    const has = state === "gone" ? "has moved" : "is moving";
    throw new AppError("not-owner", `${table} (${move.id}) ${has} to region ${region}`, {
      hint: `Stop the machine here, or run \`patina move ${move.id} --to WORKER\` with a worker of this region. That brings it back, or frees its id for a new machine if it has ended. A rollback of this region can make that necessary again.`,
      details: { table, key: move.id, region },
    });
  }
}

function nameOf(table: string, id: string): string {
  return `${table}\0${id}`;
}
