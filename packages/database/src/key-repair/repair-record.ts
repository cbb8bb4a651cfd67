/**
 * Keeps what a repair of keys leaves for the agent to do: saving the discarded rows to a salvage file, and taking a
 * full checkpoint. Both are noted in `_patina_meta` in the repair's own transaction, so neither a crash nor the repair
 * of a checkpoint's image can lose them.
 */
import type { Stamp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.ts";
import { linesOf, type SalvagedRow } from "../files/salvaged-row.ts";
import type { Origins } from "../log/origins.ts";
import { encodeBody } from "../rows/body-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import { hashOf } from "../rows/row-codec.ts";
import type { TableRows, UnknownData } from "../rows/rows.ts";
import { CHECKPOINTS_TABLE, CheckpointNotes } from "../tables/checkpoint-notes.ts";
import { dropMeta, readMeta, rowsTable, writeMeta } from "../tables/layout.ts";

/** One table that is being repaired. */
export interface RepairScope {
  readonly db: Database;
  readonly name: string;
  /** Undefined if the schema lacks the table. */
  readonly rows: TableRows | undefined;
  readonly unknownData: UnknownData;
  readonly origins: Origins;
}

/** The id of the newest full checkpoint at the time of the last repair. */
const BASE_BEFORE_REPAIR = "base-before-key-repair";
const SAVED_ROW = "saved-row/";
/** `0` is the character after `/`. */
const SAVED_ROWS = "SELECT key, value FROM _patina_meta WHERE key > 'saved-row/' AND key < 'saved-row0' ORDER BY key";

/** A saved row as a change of its own, whose body is in base64. */
type Fields = [origin: string, version: number, hlc: string, body: string];

/** A row that no version has written has the origin 0, and gets an empty id. */
export function stampOf({ origins }: RepairScope, { epoch, hlc, origin, version }: Clock): Stamp {
  return { epoch, hlc, origin: version === 0 ? "" : origins.originOf(origin), version };
}

export function saveRow(scope: RepairScope, key: Uint8Array, clock: Clock, state: Uint8Array): void {
  const { epoch, hlc, origin, version } = stampOf(scope, clock);
  const body = Buffer.from(encodeBody([{ table: scope.name, key, epoch, hlc, state }], hlc));
  const fields: Fields = [origin, version, String(hlc), body.toString("base64")];
  writeMeta(scope.db, `${SAVED_ROW}${hlc}/${hashOf(body)}`, JSON.stringify(fields));
}

export function recordRepair(db: Database): void {
  // A file of an early release lacks this table until it is migrated.
  const findTable = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?");
  const hasNotes = findTable.get(rowsTable(CHECKPOINTS_TABLE.name)) !== undefined;
  writeMeta(db, BASE_BEFORE_REPAIR, hasNotes ? newestBase(new CheckpointNotes(db)) : "");
}

function newestBase(notes: CheckpointNotes): string {
  return notes.list().find(({ level }) => level === "base")?.manifest ?? "";
}

export class KeyRepair {
  readonly #context: DatabaseContext;
  readonly #notes: CheckpointNotes;
  readonly #baseBeforeRepair: string | undefined;

  constructor(context: DatabaseContext, notes: CheckpointNotes) {
    this.#context = context;
    this.#notes = notes;
    this.#baseBeforeRepair = readMeta(context.plain, BASE_BEFORE_REPAIR);
  }

  /** Whether no full checkpoint has been announced since a repair. A delta has only versions, and so would miss it. */
  get needsBase(): boolean {
    return this.#baseBeforeRepair !== undefined && this.#baseBeforeRepair === newestBase(this.#notes);
  }

  /**
   * Passes the saved rows, if there are any, to `store`, which must put them on disk, and then forgets them. A row of a
   * table that the schema lacks stays for a later call, because the names of its key columns are unknown.
   */
  handOverSavedRows(store: (rows: readonly SalvagedRow[]) => void): void {
    const { plain, guard, engine, owners } = this.#context;
    const entries = guard.read(() => plain.prepare(SAVED_ROWS).raw().all()) as [id: string, fields: string][];
    const tables = new Map(Array.from(engine.rows, ([name, { table }]) => [name, table]));
    const readable = entries.flatMap(([id, text]) => {
      const [origin, version, hlc, body] = JSON.parse(text) as Fields;
      const change = { origin, version, hlc: BigInt(hlc), body: Buffer.from(body, "base64") };
      const lines = linesOf(
        change,
        tables,
        () => true,
        () => undefined,
      );
      const isOriginal = origin.startsWith(owners.self.node);
      return lines.map((row) => ({ id, row: isOriginal ? { ...row, original: isOriginal } : row }));
    });
    if (readable.length === 0) return;
    store(readable.map(({ row }) => row));
    guard.write(() => engine.transactions.run("FULL", (db) => readable.forEach(({ id }) => dropMeta(db, id))));
  }
}
