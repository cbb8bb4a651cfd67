/**
 * Keeps notes about machines that have moved between this region and another one, in a replicated table that is cached
 * in memory. During a move both regions can have a row for the machine, and the notes tell readers which row is valid.
 * They also prevent the old worker from recreating the row of a machine that has moved away.
 */
import { AppError, type RowWrite, type SqlValue } from "@patina/base";
import type { MoveNote } from "@patina/endpoints";
import { blocksNewRow, type StoredNote } from "@patina/moves";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** A system table, which users cannot write to. */
export const MOVES_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_moves (
      tbl TEXT NOT NULL,
      id TEXT NOT NULL,
      app TEXT NOT NULL DEFAULT '',
      at INTEGER NOT NULL DEFAULT 0,
      note TEXT NOT NULL DEFAULT '',
      PRIMARY KEY (tbl, id))`,
);

/** A machine's note, such as "leaving for fra", "gone to fra" or "here, from iad". */
export interface StoredMove extends StoredNote {
  readonly table: string;
  /** The machine's key as text. */
  readonly id: string;
}

type NoteRow = [table: string, id: string, app: string, atMs: number, note: string];

export class MoveNotes {
  readonly #read: PreparedStatement;
  /** Each app's notes, oldest first. A list is replaced rather than modified, because readers may still hold it. */
  readonly #byApp = new Map<string, readonly StoredMove[]>();
  /** The same notes, keyed by table and machine id. */
  readonly #byMachine = new Map<string, StoredMove>();

  constructor(db: Database) {
    const select = `SELECT tbl, id, app, at, note FROM ${rowsTable(MOVES_TABLE.name)}`;
    this.#read = db.prepare(`${select} WHERE tbl = ? AND id = ?`).raw();
    this.#replaceNotes(new Set(), db.prepare(select).raw().all() as NoteRow[]);
  }

  /**
   * Refreshes the cache after the rows with these keys have changed. Only those rows are read, because splitting a
   * region writes thousands of notes.
   */
  reload(keys: readonly (readonly SqlValue[])[]): void {
    const keysByMachine = new Map(keys.map(([table, id]) => [machineKey(String(table), String(id)), [table, id]]));
    const rows = [...keysByMachine.values()].flatMap((key) => this.#read.all(...key) as NoteRow[]);
    const outdated = new Set([...keysByMachine.keys()].flatMap((name) => this.#byMachine.get(name) ?? []));
    for (const name of keysByMachine.keys()) this.#byMachine.delete(name);
    this.#replaceNotes(outdated, rows);
  }

  /** Rebuilds the list of each affected app, without the `outdated` notes and with those in `rows`. */
  #replaceNotes(outdated: ReadonlySet<StoredMove>, rows: readonly NoteRow[]): void {
    const newLists = new Map<string, StoredMove[]>();
    const ensureNewList = (app: string): StoredMove[] => {
      const list = newLists.get(app) ?? this.of(app).filter((move) => !outdated.has(move));
      newLists.set(app, list);
      return list;
    };
    // An app that only loses notes needs a new list too.
    for (const { app } of outdated) ensureNewList(app);
    for (const [table, id, app, atMs, text] of rows) {
      const move = { table, id, app, atMs, note: JSON.parse(text) as MoveNote };
      ensureNewList(app).push(move);
      this.#byMachine.set(machineKey(table, id), move);
    }
    for (const [app, list] of newLists) {
      if (list.length === 0) this.#byApp.delete(app);
      else this.#byApp.set(app, list.sort(oldestFirst));
    }
  }

  /** Returns an app's notes, oldest first. */
  of(app: string): readonly StoredMove[] {
    return this.#byApp.get(app) ?? [];
  }

  /** Returns all notes, oldest first. */
  all(): readonly StoredMove[] {
    return [...this.#byMachine.values()].sort(oldestFirst);
  }

  buildWrite({ table, id, app, atMs, note }: StoredMove): RowWrite {
    const values = { tbl: table, id, app, at: BigInt(Math.floor(atMs)), note: JSON.stringify(note) };
    return { table: MOVES_TABLE.name, values };
  }

  buildDeletion({ table, id }: StoredMove): RowWrite {
    return { table: MOVES_TABLE.name, values: { tbl: table, id }, deleted: true };
  }

  /**
   * Throws `not-owner` if the machine has moved, or is moving, to another region. Its old worker may still write the
   * machine's state periodically, which would otherwise recreate the row.
   */
  assertNotMovedAway(table: string, key: readonly SqlValue[], app: string, nowMs: number): void {
    if (this.#byMachine.size === 0) return;
    const move = this.#byMachine.get(machineKey(table, String(key[0])));
    // Notes identify a machine by a single key column, so they never apply to a table with a composite key.
    if (move === undefined || key.length > 1 || !blocksNewRow(move, app, nowMs)) return;
    const { state, region } = move.note;
    const verb = state === "gone" ? "has moved" : "is moving";
    throw new AppError("not-owner", `${table} (${move.id}) ${verb} to region ${region}`, {
      hint: `Stop the machine here, or run \`patina move ${move.id} --to WORKER\` with a worker of this region. That brings it back, or frees its id for a new machine if it has ended. A rollback of this region can make that necessary again.`,
      details: { table, key: move.id, region },
    });
  }
}

function machineKey(table: string, id: string): string {
  return `${table}\0${id}`;
}

function oldestFirst(a: StoredMove, b: StoredMove): number {
  return a.atMs - b.atMs || (machineKey(a.table, a.id) < machineKey(b.table, b.id) ? -1 : 1);
}
