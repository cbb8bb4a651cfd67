/**
 * Runs users' SQL on the real database, notes the rows that it changes, and undoes it. The store then writes these rows by key, and
 * never runs the SQL itself. This can take any time, so it belongs in a process that can be killed. It holds the write lock, and
 * nothing else may be written until its result is.
 */
import { AppError, type Statement } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { NeedsStamp, PendingRow } from "../rows/pending-row.js";
import { rowsOf } from "../rows/rows.js";
import { UnknownColumns } from "../rows/unknown-columns.js";
import { UnknownRows } from "../rows/unknown-rows.js";
import { foldName, quoteName } from "../sql/tokens.js";
import { forgetTemporary } from "../sqlite/forget-temporary.js";
import { defaultStoreLimits as limits } from "../sqlite/limits.js";
import { sqlError, transactionError } from "../sqlite/sqlite-error.js";
import { tablesOf } from "../tables/hidden.js";
import { readMeta, type Table } from "../tables/layout.js";
import { parseSchema } from "../tables/schema.js";
import { Capture } from "./capture.js";
import { SHARED_NAMES } from "../tables/workers.js";
import { CapturedWrites } from "./captured-writes.js";
import { checkLimits } from "./local-writer.js";
import { StatementCache } from "./statement-cache.js";

/** Only the garbage collector frees a compiled statement, and it is slow to find those that a large cache has kept for a while. */
const CACHED_MAX = 16;

export interface Rehearsed {
  /** Writes by key that leave the same rows. */
  readonly statements: readonly Statement[];
  /** One entry for each of the user's statements. */
  readonly rowsAffected: readonly number[];
}

interface ForSchema {
  readonly version: string;
  readonly capture: Capture;
  readonly writes: CapturedWrites;
}

export class Rehearsals {
  readonly #db: Database;
  /** The names that several hosts have had, once this rehearsal has needed them. */
  #sharedNames: ReadonlySet<unknown> | undefined;
  #forSchema: ForSchema | undefined;

  constructor(path: string) {
    this.#db = new Database(path, { fileMustExist: true, timeout: 1000 });
    // Changes stay in memory, where they count against the limit of the process, and never reach the file.
    this.#db.pragma("cache_spill = OFF");
    this.#db.pragma("temp_store = MEMORY");
  }

  /** Throws the error that the store would have for these statements. */
  run(statements: readonly Statement[]): Rehearsed {
    const { capture, writes } = this.#prepare();
    this.#sharedNames = undefined;
    if (statements.length === 0) return { statements, rowsAffected: [] };
    try {
      this.#db.exec("BEGIN IMMEDIATE");
    } catch (thrown) {
      throw transactionError(thrown);
    }
    try {
      const { pending, rowsAffected } = writes.run(statements);
      checkLimits(pending, limits);
      return { statements: pending.map(writeByKey), rowsAffected };
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    } finally {
      if (this.#db.inTransaction) this.#db.exec("ROLLBACK");
      capture.restore();
    }
  }

  #prepare(): ForSchema {
    const db = this.#db;
    const version = `${String(db.pragma("schema_version", { simple: true }))} ${readMeta(db, "schema")}`;
    if (this.#forSchema?.version === version) return this.#forSchema;
    forgetTemporary(db);
    const schema = parseSchema(readMeta(db, "schema") ?? "");
    const names = new Set(schema.tables.map(({ name }) => name));
    const tables = tablesOf(db, schema).filter(({ name }) => names.has(name));
    const byName = new Map(tables.map((table) => [foldName(table.name), table]));
    const capture = new Capture(db, tables, limits.touchesMax);
    const cache = new StatementCache(db, (name) => byName.get(foldName(name)), {
      ...limits,
      statementsCachedMax: CACHED_MAX,
    });
    const originAt = db.prepare<[number], string>("SELECT origin FROM _patina_origins WHERE idx = ?").pluck();
    const origins = { originOf: (index: number) => originAt.get(index) ?? "" };
    const rows = rowsOf(db, tables, { columns: new UnknownColumns(db), rows: new UnknownRows(db) });
    return (this.#forSchema = {
      version,
      capture,
      writes: new CapturedWrites(capture, cache, origins, rows, this.#mayNeedStamp),
    });
  }

  /** The store decides, so such a row is passed on although it has not changed. */
  readonly #mayNeedStamp: NeedsStamp = (rows, key, { values }) => {
    const worker = rows.workerOf(key, values);
    return (
      worker !== undefined && (this.#sharedNames ??= new Set(this.#db.prepare(SHARED_NAMES).pluck().all())).has(worker)
    );
  };
}

function writeByKey({ rows: { table }, key, values }: PendingRow): Statement {
  if (values === undefined) return { sql: deletionOf(table), params: key };
  const shown = table.values.flatMap(({ isHidden }, i) => (isHidden ? [] : [values[i] ?? null]));
  return { sql: upsertOf(table), params: [...key, ...shown] };
}

function deletionOf({ name, key }: Table): string {
  return `DELETE FROM ${quoteName(name)} WHERE ${key.map((column) => `${quoteName(column)} = ?`).join(" AND ")}`;
}

function upsertOf({ name, key, values }: Table): string {
  const shown = values.filter(({ isHidden }) => !isHidden).map(({ column }) => quoteName(column));
  const all = [...key.map(quoteName), ...shown];
  const action = shown.length === 0 ? "NOTHING" : `UPDATE SET ${shown.map((it) => `${it} = excluded.${it}`).join()}`;
  // The alias keeps `excluded` right in a table of that name.
  return `INSERT INTO ${quoteName(name)} AS stored (${all.join()}) VALUES (${all.map(() => "?").join()}) ON CONFLICT DO ${action}`;
}
