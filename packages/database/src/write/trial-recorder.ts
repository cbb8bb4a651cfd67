/**
 * A user's SQL write that is too costly for the agent's main thread gets a trial run in a separate process. The trial
 * records the changed rows and rolls back, and the agent then writes those rows by key. This file sets up the
 * recording. The process shares only the database file with the agent, so the schema is read from the file.
 */
import type { Database } from "@patina/sqlite";
import type { NeedsStamp } from "../rows/pending-row.js";
import { createTableAccessors } from "../rows/rows.js";
import { UnknownColumns } from "../rows/unknown-columns.js";
import { UnknownRows } from "../rows/unknown-rows.js";
import { foldName } from "../sql/tokens.js";
import { defaultDatabaseLimits as limits } from "../sqlite/limits.js";
import { tablesOf } from "../tables/hidden.js";
import { readMeta, type Table } from "../tables/layout.js";
import { parseSchema } from "../tables/schema.js";
import { Capture } from "./capture.js";
import { CapturedWrites } from "./captured-writes.js";
import { StatementCache } from "./statement-cache.js";

/**
 * The statement cache is kept small. Only the garbage collector frees a compiled statement, and it is slow to collect
 * statements that have lived in a large cache for a while.
 */
const CACHED_MAX = 16;

export interface TrialRecorder {
  /** The temporary triggers that report the key of each row that the SQL touches. */
  readonly triggers: Capture;
  /** Runs the SQL, reads the touched rows, and returns those that have changed. */
  readonly executor: CapturedWrites;
}

/** `includesUnchangedRow` selects touched rows that are to be returned even though their values are the same. */
export function createTrialRecorder(db: Database, includesUnchangedRow: NeedsStamp): TrialRecorder {
  const schema = parseSchema(readMeta(db, "schema") ?? "");
  const tableNames = new Set(schema.tables.map(({ name }) => name));
  const userTables = tablesOf(db, schema).filter(({ name }) => tableNames.has(name));
  const triggers = new Capture(db, userTables, limits.touchesMax);
  const statementCache = smallStatementCache(db, userTables);

  // A stored row refers to its writer (origin) by an index into this table.
  const selectOrigin = db.prepare<[number], string>("SELECT origin FROM _patina_origins WHERE idx = ?").pluck();
  const origins = { originOf: (index: number) => selectOrigin.get(index) ?? "" };

  // Replicated columns and rows that do not fit the schema are stored separately. The agent may receive such data
  // between two trials, so it is looked up for every table, and not only for those that have some now.
  const dataOutsideSchema = { columns: new UnknownColumns(db, tableNames), rows: new UnknownRows(db, tableNames) };
  const rowsByTable = createTableAccessors(db, userTables, dataOutsideSchema);

  const executor = new CapturedWrites(triggers, statementCache, origins, rowsByTable, includesUnchangedRow);
  return { triggers, executor };
}

function smallStatementCache(db: Database, tables: readonly Table[]): StatementCache {
  const byName = new Map(tables.map((table) => [foldName(table.name), table]));
  return new StatementCache(db, (name) => byName.get(foldName(name)), { ...limits, statementsCachedMax: CACHED_MAX });
}
