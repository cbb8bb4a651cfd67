/**
 * Makes users' SQL mean what it would mean with the schema as it was declared, or refuses it. In the file, each of the
 * user's tables is a view of a table with extra columns. That shows in three ways:
 *
 * - A view has no row id, and the table's own row ids differ between replicas.
 * - The target of a write is redirected to the table, so SQLite does not recognise it as the view of the same name.
 * - `sqlite_schema` and the pragmas describe the file, and not what was declared.
 *
 * Each connection that runs users' SQL has one instance, which follows the changes of the schema.
 */
import { AppError, messageOf, type Statement } from "@patina/base";
import { Database } from "@patina/sqlite";
import { addJsonContains } from "../sql/json-contains.ts";
import { JsonParameters } from "../sql/json-parameters.ts";
import type { FlowColumns } from "../sql/parameter-flow.ts";
import { isReserved } from "../sql/reserved.ts";
import { missingRowid, rowidNamesIn } from "../sql/rowid-names.ts";
import { foldName, nameOf, namesIn, quoteName, type Token, tokenize } from "../sql/tokens.ts";
import { readsOtherRows } from "../sql/write-cost.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import { sqlError } from "../sqlite/sqlite-error.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { type Instruction, instructionsOf } from "./bytecode.ts";
import { type DeclaredView, FileSchema } from "./file-schema.ts";
import { RowidProbe } from "./rowid-probe.ts";
import { CopyWithoutRowids } from "./schema-copy.ts";

type Tokens = readonly Token[];

const SCHEMA_VERSION = new SharedStatement("PRAGMA main.schema_version", (statement) => statement.pluck());
/** A quick test that spares nearly all queries the checks. */
const MAY_DIFFER = /oid|rowid|sqlite_|pragma_/i;
/** The same for writes. */
const MAY_READ_ROWS = /oid|rowid|select|with|(?<!^delete )from|in\b(?!\s*\()/i;
/** The tables in which SQLite describes a schema. */
const SCHEMA_TABLES = /^(sqlite_(master|schema)|pragma_(table|index)_(x?info|list))$/;
/** The root page of `sqlite_schema`. */
const SCHEMA_PAGE = 1;

export interface DeclaredSchemaOptions {
  /** Registers the functions that the connection has beyond SQLite's own and `corro_json_contains`. */
  readonly addFunctions?: (db: Database) => void;
  /** Set if a compiler has resolved each query's names by another dialect's rules, in which no row ids exist. */
  readonly isTranslated?: boolean;
}

/** What is known about one version of the schema. The copies are made on demand. */
interface Version {
  readonly number: unknown;
  readonly file: FileSchema;
  readonly doViewsDiffer: boolean;
  plain?: Database;
  withoutRowids?: CopyWithoutRowids;
  probe?: RowidProbe;
}

export class DeclaredSchema {
  readonly #db: Database;
  readonly #options: DeclaredSchemaOptions;
  #version: Version | undefined;

  constructor(db: Database, options: DeclaredSchemaOptions = {}) {
    this.#db = db;
    this.#options = options;
  }

  /** An empty database with exactly the declared schema. It is valid until the schema changes. */
  plainCopy(): Database {
    const version = this.#current();
    if (version.plain === undefined) {
      version.plain = new Database(":memory:").exec(readMeta(this.#db, "schema") ?? "");
      addJsonContains(version.plain);
      this.#options.addFunctions?.(version.plain);
    }
    return version.plain;
  }

  /** The declared views that the tokens may name, directly or through other views. */
  viewsIn(tokens: Tokens): DeclaredView[] {
    return this.#current().file.viewsIn(tokens);
  }

  /** Decides what a statement's JSON parameters mean. For a write, `storedIn` says where its expressions are stored. */
  parametersOf(sql: string, storedIn?: (tokens: Tokens) => FlowColumns["stored"]): JsonParameters {
    return new JsonParameters(sql, (tokens) => ({
      numeric: this.#current().file.numericColumnsIn(tokens),
      stored: storedIn?.(tokens),
    }));
  }

  /**
   * Checks one SELECT, and returns the connection that must run it. That is the plain copy for a query about the
   * schema. Throws `sql-error` or `sql-not-allowed`.
   */
  connectionFor({ sql, params }: Statement): Database {
    const version = this.#current();
    if (!version.doViewsDiffer && !MAY_DIFFER.test(sql)) return this.#db;
    const tokens = tokenize(sql);
    if (this.#options.isTranslated !== true) this.#assertNoRowids(sql, tokens);
    const withViews = this.#withCheckedViews(tokens);
    if (!readsSchema(this.#db, sql, withViews) || asksAboutFile(version.file, withViews, params)) return this.#db;
    const copy = this.plainCopy();
    if (!readsOnlySchema(copy, sql, withViews)) throw schemaBesideRows();
    return copy;
  }

  /**
   * Checks a write to `target`. `redirectedSql` is the same statement for the table that holds the rows. Throws
   * `sql-not-allowed`, `sql-error`, or SQLite's own error.
   */
  assertSameWrite(sql: string, target: Table, redirectedSql: string): void {
    if (!MAY_READ_ROWS.test(sql)) return;
    const tokens = tokenize(sql);
    if (!readsOtherRows(tokens) && rowidNamesIn(tokens).every((name) => isColumnOf(target, name))) return;
    const version = this.#current();
    try {
      (version.withoutRowids ??= new CopyWithoutRowids(version.file)).prepare(sql);
    } catch (thrown) {
      // The target's own row id is its key. The probe below finds any other row id.
      if (!target.isRowidKey || missingRowid(messageOf(thrown)) === undefined) throw thrown;
    }
    this.#assertNoRowids(redirectedSql, tokens);
    if (readsSchema(this.#db, redirectedSql, this.#withCheckedViews(tokens))) throw schemaBesideRows();
  }

  /** Returns the tokens followed by those of the views that they name. Throws if one of these views reads a row id. */
  #withCheckedViews(tokens: Tokens): Tokens {
    const views = this.viewsIn(tokens);
    for (const view of views) this.#assertNoRowids(`SELECT * FROM ${quoteName(view.name)}`, view.tokens);
    return [...tokens, ...views.flatMap((view) => view.tokens)];
  }

  /** `tokens` are the text in which to look for the names, and `sql` is a statement that compiles that text. */
  #assertNoRowids(sql: string, tokens: Tokens): void {
    const [name] = rowidNamesIn(tokens);
    if (name === undefined) return;
    const version = this.#current();
    if (![...version.file.objectsIn(tokens)].some(({ type }) => type === "view")) return;
    try {
      if (!(version.probe ??= new RowidProbe(version.file)).readsRowid(sql)) return;
    } catch {
      // Report the statement's own mistake, if it has one. Otherwise only SQLite would find the name ambiguous.
      this.#db.prepare(sql);
    }
    throw sqlError(new Error(`no such column: ${name}`));
  }

  #current(): Version {
    const number = SCHEMA_VERSION.on(this.#db).get();
    if (this.#version !== undefined && this.#version.number === number) return this.#version;
    for (const copy of [this.#version?.plain, this.#version?.withoutRowids, this.#version?.probe]) copy?.close();
    const file = new FileSchema(this.#db);
    this.#version = { number, file, doViewsDiffer: MAY_DIFFER.test(file.viewsSql) };
    return this.#version;
  }
}

function isColumnOf({ isRowidKey, typed, generated }: Table, rowidName: string): boolean {
  return isRowidKey || typed.has(rowidName) || generated.some((name) => foldName(name) === rowidName);
}

/**
 * Whether `sql` reads the tables that describe the schema. `tokens` are its text with its views, in which such a name may
 * also be a value or an alias.
 */
function readsSchema(db: Database, sql: string, tokens: Tokens): boolean {
  const names = namesIn(tokens).filter((name) => SCHEMA_TABLES.test(name));
  if (names.length === 0) return false;
  const mayReadPragma = names.some((name) => name.startsWith("pragma_"));
  return instructionsOf(db, sql).some(
    (it) => (it.opcode === "VOpen" && mayReadPragma) || pageReadBy(it) === SCHEMA_PAGE,
  );
}

function pageReadBy({ opcode, p2 }: Instruction): number | undefined {
  return opcode === "OpenRead" || opcode === "ReopenIdx" ? p2 : undefined;
}

/** A query that names one of Patina's own tables, or reads the sizes of pages, means the file's real layout. */
function asksAboutFile(file: FileSchema, tokens: Tokens, params: Statement["params"]): boolean {
  const isInternal = (name: unknown): boolean =>
    typeof name === "string" && isReserved(name) && file.find(name) !== undefined;
  return namesIn(tokens).includes("dbstat") || [...tokens.map(nameOf), ...Object.values(params)].some(isInternal);
}

/** Whether the empty copy can answer the query, which it cannot for rows, or for facts such as the file's size. */
function readsOnlySchema(copy: Database, sql: string, tokens: Tokens): boolean {
  const isOtherPragma = (name: string): boolean =>
    name.startsWith("pragma_") && name !== "pragma_foreign_key_list" && !SCHEMA_TABLES.test(name);
  if (namesIn(tokens).some(isOtherPragma)) return false;
  try {
    return instructionsOf(copy, sql).every((it) => (pageReadBy(it) ?? SCHEMA_PAGE) === SCHEMA_PAGE);
  } catch {
    return false; // The query compiles on the real connection, so it names one of that connection's temporary views.
  }
}

function schemaBesideRows(): AppError {
  return new AppError("sql-not-allowed", "a statement that reads the schema cannot also read or write anything else", {
    hint: "Read the schema with a query of its own, or from /v1/schema.",
  });
}
