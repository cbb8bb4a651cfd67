/**
 * Decides which schema a database uses, and migrates the file to it. Normally this is the latest schema that was
 * applied to the cluster. SQLite can reject a valid schema because of existing rows, for example when a new CHECK
 * fails, which is why schemas are tried out before they are applied. If this member's rows still violate a replicated
 * schema, the member keeps its previous schema and reports the problem.
 *
 * Only a new database depends on the agent's schema files. An existing database, which may come from a restore, opens
 * with its own schema if the files do not fit, because no command could repair an agent that fails to start.
 *
 * It then takes no part of the files. Taking only their additions would apply half of a mistyped rename, and hiding
 * what they lack would let a host with last week's files hide live data.
 */
import { AppError, messageOf } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { dropTemporaryObjects } from "../sqlite/temporary-objects.ts";
import { readMeta } from "../tables/layout.ts";
import { isFatal, transactionError } from "../sqlite/sqlite-error.ts";
import type { UnknownData } from "../rows/rows.ts";
import { migrate } from "./migrate.ts";
import { parseSchema, type Schema } from "../tables/schema.ts";
import { compareFiles } from "../tables/schema-files.ts";
import { schemaHistory } from "../tables/schema-history.ts";
import { isReserved } from "../sql/reserved.ts";
import { assertUsable } from "../tables/schema-rules.ts";

export interface RefusedFiles {
  readonly sql: string;
  readonly reason: string;
}

export class SchemaMigrator {
  readonly #db: Database;
  readonly #unknownData: UnknownData;
  #problem: AppError | undefined;
  #refusedFiles: RefusedFiles | undefined;

  constructor(db: Database, unknownData: UnknownData) {
    this.#db = db;
    this.#unknownData = unknownData;
  }

  /** Why this member has not adopted the cluster's latest schema; undefined if it has. */
  get problem(): AppError | undefined {
    return this.#problem;
  }

  /** Set if the schema files extend the database's schema, but existing rows violated them when it was opened. */
  get refusedFiles(): RefusedFiles | undefined {
    return this.#refusedFiles;
  }

  /** Returns the user tables that have rows or column values which the current schema cannot hold. */
  tablesWithUnknownData(): string[] {
    const { rows, columns } = this.#unknownData;
    const tables = new Set([...rows.tables(), ...columns.tables()]);
    return [...tables].filter(
      (table) => !isReserved(table) && (rows.hasAny(this.#db, table) || columns.hasAny(this.#db, table)),
    );
  }

  /**
   * Adopts the cluster's latest schema or, if none has been applied, the schema files. If that fails, the database
   * keeps its stored schema. Throws if there is no stored schema to fall back on, for fatal errors, and if the database
   * is too busy to adopt the files.
   */
  open(readFiles: () => Schema): Schema {
    const storedSql = readMeta(this.#db, "schema");
    const storedSchema = storedSql === undefined ? undefined : parseSchema(storedSql);
    const [latest] = schemaHistory(this.#db);
    if (latest !== undefined) return this.#tryMigrate(() => parseSchema(latest.sql), storedSchema);
    if (storedSchema === undefined) return this.#initialiseNewDatabase(readFiles());
    // An existing database is migrated to its stored schema too, because that creates any missing system tables.
    migrate(this.#db, storedSchema, this.#unknownData);
    return this.#adoptFilesIfTheyFit(storedSchema, readFiles);
  }

  #initialiseNewDatabase(files: Schema): Schema {
    assertUsable(files);
    migrate(this.#db, files, this.#unknownData);
    return files;
  }

  /** Adopts the schema files if they neither remove nor redefine a table or column. Returns the schema now in use. */
  #adoptFilesIfTheyFit(storedSchema: Schema, readFiles: () => Schema): Schema {
    let files: Schema | undefined;
    try {
      files = readFiles();
      // `parseSchema` caches its results, so unchanged files normally give the very same object.
      if (files === storedSchema || !compareFiles(storedSchema, files).fits) return storedSchema;
      migrate(this.#db, files, this.#unknownData);
      return files;
    } catch (thrown) {
      const { code, message } = toMigrationError(thrown);
      if (isFatal(thrown) || code === "store-busy") throw thrown;
      // `files` is still undefined if they could not even be read or parsed.
      this.#refusedFiles = files && { sql: files.sql, reason: message };
      return storedSchema;
    }
  }

  /** Adopts a schema version that arrives while the database is open. The caller must then recreate its triggers. */
  adopt(sql: string, current: Schema): Schema {
    dropTemporaryObjects(this.#db); // A renamed column would break the triggers that capture users' writes.
    return this.#tryMigrate(() => (sql === current.sql ? current : parseSchema(sql)), current);
  }

  /**
   * Migrates to the schema that `read` returns, or records the problem and returns `otherwise`. `read` itself may
   * throw, because this release may be unable to parse a schema from another release.
   */
  #tryMigrate(read: () => Schema, otherwise: Schema | undefined): Schema {
    try {
      const wanted = read();
      migrate(this.#db, wanted, this.#unknownData);
      this.#problem = undefined;
      return wanted;
    } catch (thrown) {
      if (otherwise === undefined || isFatal(thrown)) throw thrown;
      this.#problem = toMigrationError(thrown);
      return otherwise;
    }
  }
}

/** Keeps an `AppError`. Any other error becomes `store-busy` if a retry may help, and otherwise `schema-invalid`. */
export function toMigrationError(thrown: unknown): AppError {
  const error = transactionError(thrown);
  if (thrown instanceof AppError || error.code === "store-busy") return error;
  return new AppError("schema-invalid", `this agent's rows violate it: ${messageOf(thrown)}`, {
    cause: thrown,
    hint: "Nothing was changed. Use another name for the column or table, or remove the rule that the rows violate.",
  });
}
