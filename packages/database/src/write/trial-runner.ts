/**
 * Gives a trial run to users' SQL that is too costly for the agent's main thread. The SQL runs on the real database,
 * the changed rows are recorded, and the transaction is rolled back. The main thread then writes those rows by key, and
 * never runs the original SQL.
 *
 * A trial can take arbitrarily long, so it runs in a separate process that the agent can kill. It holds the write lock,
 * and nothing else may be written until its result has been committed.
 */
import { AppError, type Statement } from "@patina/base";
import { Database } from "@patina/sqlite";
import { keyEquals } from "../rows/key-sql.ts";
import type { NeedsStamp, PendingRow } from "../rows/pending-row.ts";
import { createTableAccessors } from "../rows/rows.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { foldName, quoteName } from "../sql/tokens.ts";
import { defaultDatabaseLimits as limits } from "../sqlite/limits.ts";
import { sqlError, transactionError } from "../sqlite/sqlite-error.ts";
import { dropTemporaryObjects } from "../sqlite/temporary-objects.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { parseSchema } from "../tables/schema.ts";
import { SHARED_NAMES } from "../tables/workers.ts";
import { Capture } from "./capture.ts";
import { CapturedWrites } from "./captured-writes.ts";
import { checkLimits } from "./size-limits.ts";
import { StatementCache } from "./statement-cache.ts";

/**
 * The statement cache is kept small. Only the garbage collector frees a compiled statement, and it is slow to collect
 * statements that have lived in a large cache for a while.
 */
const CACHED_MAX = 16;

/** Sets `last_insert_rowid()` and `changes()` to 0, as on a new connection. They would describe the previous trial. */
const RESET_COUNTERS = "INSERT INTO _patina_empty (rowid) VALUES (0); DELETE FROM _patina_empty WHERE 0";

export interface TrialResult {
  /** Simple writes by key that have the same effect as the user's SQL. */
  readonly statements: readonly Statement[];
  /** One entry for each of the user's statements. */
  readonly rowsAffected: readonly number[];
}

interface TrialRecorder {
  readonly triggers: Capture;
  readonly executor: CapturedWrites;
}

export class TrialRunner {
  readonly #db: Database;
  /** The worker names that several hosts have used. They are loaded on demand, once per trial. */
  #sharedNames: ReadonlySet<unknown> | undefined;
  #cached: { readonly schemaVersion: string; readonly recorder: TrialRecorder } | undefined;

  constructor(path: string) {
    this.#db = new Database(path, { fileMustExist: true, timeout: 1000 });
    // Changes stay in memory, where they count against the limit of the process, and never reach the file.
    this.#db.pragma("cache_spill = OFF");
    this.#db.pragma("temp_store = MEMORY");
    this.#db.function("total_changes", () => {
      throw new AppError("sql-not-allowed", "total_changes() would count other clients' writes", {
        hint: "Use changes(), or the counts in the response.",
      });
    });
  }

  /** Runs one trial. Throws the same errors as running the statements on the main thread would. */
  run(statements: readonly Statement[]): TrialResult {
    const { triggers, executor } = this.#recorderForCurrentSchema();
    this.#sharedNames = undefined;
    // The agent sends an empty trial to make this process load the schema in advance.
    if (statements.length === 0) return { statements, rowsAffected: [] };
    try {
      this.#db.exec("BEGIN IMMEDIATE");
    } catch (thrown) {
      throw transactionError(thrown);
    }
    try {
      this.#db.exec(RESET_COUNTERS);
      const { pending, rowsAffected } = executor.run(statements);
      checkLimits(pending, limits);
      return { statements: pending.map(writeByKey), rowsAffected };
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    } finally {
      if (this.#db.inTransaction) this.#db.exec("ROLLBACK");
      triggers.recreateRolledBackTriggers();
    }
  }

  /** Returns the recorder, which runs SQL and reports the changed rows. It is rebuilt after each schema change. */
  #recorderForCurrentSchema(): TrialRecorder {
    const db = this.#db;
    const schemaVersion = `${String(db.pragma("schema_version", { simple: true }))} ${readMeta(db, "schema")}`;
    if (this.#cached?.schemaVersion === schemaVersion) return this.#cached.recorder;
    dropTemporaryObjects(db);
    db.exec("CREATE TEMP TABLE _patina_empty (unused)");
    const recorder = createTrialRecorder(db, this.#includesUnchangedRow);
    this.#cached = { schemaVersion, recorder };
    return recorder;
  }

  /**
   * Whether the result must include a row that the SQL has rewritten with the same values. Such a write normally has no
   * effect. But if the row came from another host with our worker name, the write takes the row over, and needs a new
   * timestamp. Only the main thread can tell, so the row is included whenever several hosts have used its worker name.
   */
  readonly #includesUnchangedRow: NeedsStamp = (rows, key, { values }) => {
    const worker = rows.workerOf(key, values);
    if (worker === undefined) return false;
    this.#sharedNames ??= new Set(this.#db.prepare(SHARED_NAMES).pluck().all());
    return this.#sharedNames.has(worker);
  };
}

/** This process shares only the database file with the agent, so the schema is read from the file. */
function createTrialRecorder(db: Database, includesUnchangedRow: NeedsStamp): TrialRecorder {
  const schema = parseSchema(readMeta(db, "schema") ?? "");
  const tableNames = new Set(schema.tables.map(({ name }) => name));
  const userTables = tablesOf(db, schema).filter(({ name }) => tableNames.has(name));
  const triggers = new Capture(db, userTables, limits.touchesMax);
  const statementCache = smallStatementCache(db, userTables);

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

/** Builds the statement that gives one row the state that the trial left. Undefined `values` mean a deletion. */
function writeByKey({ rows: { table }, key, values }: PendingRow): Statement {
  if (values === undefined) return { sql: deletionOf(table), params: key };
  const visibleValues = table.values.flatMap(({ isHidden }, i) => (isHidden ? [] : [values[i] ?? null]));
  return { sql: upsertOf(table), params: [...key, ...visibleValues] };
}

function deletionOf({ name, key }: Table): string {
  return `DELETE FROM ${quoteName(name)} WHERE ${keyEquals(key)}`;
}

function upsertOf({ name, key, values }: Table): string {
  const visibleColumns = values.filter(({ isHidden }) => !isHidden).map(({ column }) => quoteName(column));
  const allColumns = [...key.map(quoteName), ...visibleColumns];
  const action =
    visibleColumns.length === 0
      ? "NOTHING"
      : `UPDATE SET ${visibleColumns.map((it) => `${it} = excluded.${it}`).join()}`;
  // Without the alias, `excluded` would be ambiguous in a table that is itself called "excluded".
  return `INSERT INTO ${quoteName(name)} AS stored (${allColumns.join()}) VALUES (${allColumns.map(() => "?").join()}) ON CONFLICT DO ${action}`;
}
