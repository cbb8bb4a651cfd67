/**
 * Parses and validates a schema, the SQL text that defines the tables that a cluster replicates. SQLite itself compiles
 * the text in a scratch database, and the result is read back through pragmas, so Patina and SQLite always agree on its
 * meaning.
 *
 * Features that would keep replicas from converging are rejected: foreign keys, unique indexes other than the primary
 * key, and defaults that differ between nodes. So is NOT NULL without a default, because a peer that lacks the column
 * writes rows without it.
 *
 * Comments above a CREATE TABLE, called annotations, name the columns with each row's app and owner, or declare that
 * the rows are machines:
 *
 *   -- @machines
 *   -- @app app_id
 *   -- @owner worker_id
 *   CREATE TABLE machines (…)
 */
import { createHash } from "node:crypto";
import { AppError, messageOf, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { type Affinity, affinityOf, isStoredAsIs } from "./affinity.js";
import { withErrorPosition } from "../sql/error-position.js";
import { isReserved } from "../sql/reserved.js";
import { isWord, nameOf, quoteName, statementsOf, type Token, tokenize } from "../sql/tokens.js";

export interface Column {
  readonly name: string;
  /** The declared type in capitals; empty if there is none. */
  readonly type: string;
  /** As written in the CREATE TABLE, for ALTER TABLE ADD COLUMN. */
  readonly definition: string;
  /** Combines the column's type, default and constraints in one text. If it changes, the column counts as redefined. */
  readonly signature: string;
  readonly affinity: Affinity;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  readonly isNullable: boolean;
  /** The value in rows that never wrote the column. */
  readonly defaultValue: SqlValue;
}

export interface TableSchema {
  readonly name: string;
  readonly createSql: string;
  readonly columns: readonly Column[];
  /** The columns of the primary key, in key order. */
  readonly key: readonly string[];
  /** The key is the rowid, which SQLite generates for a row that is written without one. */
  readonly isRowidKey: boolean;
  /** The table's options as SQL: `STRICT`, `WITHOUT ROWID`, both or neither. */
  readonly options: string;
  /** The table's own CHECKs in one text. Members must agree on them. */
  readonly checks: string;
  /** The column with the row's app, from `-- @app`. */
  readonly appColumn: string | undefined;
  /** The column with the worker that owns the row, from `-- @owner`. Only that worker may write the row. */
  readonly ownerColumn: string | undefined;
  /** Whether the table has the annotation `-- @machines`. Earlier releases ignore it as an ordinary comment. */
  readonly isOfMachines: boolean;
}

export interface NamedStatement {
  readonly name: string;
  readonly sql: string;
}

export interface Schema {
  readonly sql: string;
  /** SHA-256 of the text, 64 hex digits. */
  readonly hash: string;
  readonly tables: readonly TableSchema[];
  readonly indexes: readonly (NamedStatement & { readonly table: string })[];
  readonly views: readonly NamedStatement[];
}

/**
 * Compiles and checks a schema. Throws `schema-invalid` with the broken rule and its place. `isInternal` allows the
 * reserved names of the engine's own tables.
 */
export function parseSchema(sql: string, isInternal = false): Schema {
  const cacheKey = `${isInternal}:${sql}`;
  const cached = compiled.get(cacheKey);
  if (cached !== undefined) return cached;
  const schema = compileSchema(sql, isInternal);
  const [oldest] = compiled.keys();
  if (compiled.size >= COMPILED_MAX && oldest !== undefined) compiled.delete(oldest);
  compiled.set(cacheKey, schema);
  return schema;
}

/** How many compiled schemas are cached. The same few are needed repeatedly at startup, and for every delta. */
const COMPILED_MAX = 8;
const compiled = new Map<string, Schema>();

function compileSchema(sql: string, isInternal: boolean): Schema {
  const scratch = new Database(":memory:");
  const defaults = new Map<string, SqlValue>();
  try {
    const statements = statementsOf(tokenize(sql)).map((tokens) =>
      withErrorPosition(sql, tokens, () => classify(sql, tokens, isInternal)),
    );
    const tables = statements.flatMap((statement) =>
      withErrorPosition(sql, statement.tokens, () => {
        execute(scratch, statement.sql);
        return statement.kind === "TABLE" ? [readTable(scratch, defaults, statement, sql)] : [];
      }),
    );
    const indexed = scratch.prepare("SELECT name, tbl_name FROM sqlite_schema WHERE type = 'index'").raw();
    const tableOf = new Map(indexed.all() as [string, string][]);
    return {
      sql,
      hash: createHash("sha256").update(sql).digest("hex"),
      tables,
      indexes: statements
        .filter(({ kind }) => kind === "INDEX")
        .map(({ name, sql: text }) => ({ name, sql: text, table: String(tableOf.get(name)) })),
      views: statements.filter(({ kind }) => kind === "VIEW").map(({ name, sql: text }) => ({ name, sql: text })),
    };
  } finally {
    scratch.close();
  }
}

interface Statement extends NamedStatement {
  readonly kind: "TABLE" | "INDEX" | "VIEW";
  readonly tokens: readonly Token[];
}

function invalid(message: string, hint: string): AppError {
  return new AppError("schema-invalid", message, { hint });
}

/** Finds a statement's kind and name. Throws unless it is an allowed CREATE TABLE, CREATE INDEX or CREATE VIEW. */
function classify(sql: string, tokens: readonly Token[], isInternal: boolean): Statement {
  const start = tokens[0]?.start ?? 0;
  const text = sql.slice(start, tokens.at(-1)?.end ?? start);
  const kind = tokens[1]?.value;
  if (!isWord(tokens[0], "CREATE") || (kind !== "TABLE" && kind !== "INDEX" && kind !== "VIEW")) {
    const unique = isWord(tokens[1], "UNIQUE");
    const what = unique ? "a unique index" : `${tokens[0]?.text ?? ""} ${tokens[1]?.text ?? ""}`.trim();
    throw invalid(
      `${what} is not allowed in a schema`,
      unique
        ? "Uniqueness beside the primary key cannot hold across replicas; make it part of the key."
        : "A schema holds CREATE TABLE, CREATE INDEX and CREATE VIEW only.",
    );
  }
  // The name follows `CREATE kind`, or `CREATE kind IF NOT EXISTS`.
  const nameAt = isWord(tokens[2], "IF") ? 5 : 2;
  const name = nameOf(tokens[nameAt]) ?? "";
  if (isReserved(name) && !isInternal) {
    throw invalid(`the name ${name} is reserved`, "Choose another name.");
  }
  if (tokens[nameAt + 1]?.text === ".") {
    throw invalid(`${name}.… names a database`, "Leave the database name out.");
  }
  if (kind === "TABLE" && tokens[nameAt + 1]?.text !== "(") {
    throw invalid(`table ${name} has no column list`, "CREATE TABLE … AS SELECT is not replicated.");
  }
  return { kind, name, sql: text, tokens };
}

function execute(scratch: Database, sql: string): void {
  try {
    scratch.exec(sql);
  } catch (cause) {
    throw new AppError("schema-invalid", `the schema does not compile: ${messageOf(cause)}`, {
      cause,
      hint: "Correct the statement: a schema is written in SQLite's dialect.",
    });
  }
}

/** A row of SQLite's `PRAGMA table_xinfo`. */
interface ColumnInfo {
  name: string;
  type: string;
  notnull: number;
  dflt_value: string | null;
  /** The column's position in the primary key, counted from 1, or 0 if it is not part of the key. */
  pk: number;
  /** 2 for a virtual generated column, and 3 for a stored one. */
  hidden: number;
}

function readTable(
  scratch: Database,
  defaults: TableContext["defaults"],
  statement: Statement,
  sql: string,
): TableSchema {
  const { name } = statement;
  const table = quoteName(name);
  const infos = scratch.pragma(`table_xinfo(${table})`) as ColumnInfo[];
  if ((scratch.pragma(`foreign_key_list(${table})`) as unknown[]).length > 0) {
    throw invalid(`table ${name} has a foreign key`, "A parent row may arrive after its child; drop the constraint.");
  }
  const indexes = scratch.pragma(`index_list(${table})`) as { name: string; origin: string; unique: number }[];
  if (indexes.some(({ origin, unique }) => unique === 1 && origin !== "pk")) {
    throw invalid(
      `table ${name} has a unique constraint`,
      "Uniqueness beside the primary key cannot hold across replicas.",
    );
  }
  if (statement.tokens.some((token) => isWord(token, "AUTOINCREMENT"))) {
    throw invalid(`table ${name} uses AUTOINCREMENT`, "Two nodes would issue the same number; use a text key.");
  }
  if (statement.tokens.some((token, i) => isWord(token, "ON") && isWord(statement.tokens[i + 1], "CONFLICT"))) {
    throw invalid(
      `table ${name} says what to do ON CONFLICT`,
      "Put ON CONFLICT in the statements that write to the table instead.",
    );
  }
  const pkIndex = indexes.find(({ origin }) => origin === "pk");
  refuseCollation(scratch, name, pkIndex?.name);
  const { definitions, checks } = partsOf(statement, sql);
  const options = tableOptions(statement);
  // SQLite creates an index for every primary key, except for one that is the rowid.
  const isRowidKey = pkIndex === undefined;
  const context = { scratch, defaults, table: name, isStrict: options.includes("STRICT"), isRowidKey };
  const columns = infos.map((info) => readColumn(context, info, definitions.get(info.name.toLowerCase()) ?? ""));
  const key = infos.filter(({ pk }) => pk > 0).sort((a, b) => a.pk - b.pk);
  if (key.length === 0) throw invalid(`table ${name} has no primary key`, "Every replicated row needs a key.");
  const named = (what: string): string | undefined => annotatedColumn(sql, statement, what, columns);
  const annotations = { appColumn: named("app"), ownerColumn: named("owner") };
  return {
    name,
    createSql: statement.sql,
    columns,
    key: key.map((info) => info.name),
    isRowidKey,
    options,
    checks,
    ...annotations,
    isOfMachines: commentsAbove(sql, statement).some((line) => /^--\s*@machines$/.test(line)),
  };
}

/** The column that an annotation names. */
function annotatedColumn(
  sql: string,
  statement: Statement,
  what: string,
  columns: readonly Column[],
): string | undefined {
  const wanted = annotation(sql, statement, what);
  if (wanted === undefined) return undefined;
  const column = columns.find(({ name }) => name === wanted);
  // An owner column must be writable, and must store any text, such as the sample "name", unchanged.
  const canHoldOwner =
    column !== undefined && !column.isGenerated && !column.isKey && isStoredAsIs("name", column.affinity);
  if (column !== undefined && (what === "app" || canHoldOwner)) return wanted;
  const kind = what === "app" ? "column of the table" : "writable text column outside the primary key";
  throw invalid(`table ${statement.name}: @${what} names ${wanted}, which is not a ${kind}`, "Name such a column.");
}

interface TableContext {
  readonly scratch: Database;
  /** Caches evaluated defaults by the statement that evaluated them, because most columns share a few defaults. */
  readonly defaults: Map<string, SqlValue>;
  readonly table: string;
  readonly isStrict: boolean;
  /** The key is the rowid, which is never null and always an integer. */
  readonly isRowidKey: boolean;
}

function tableOptions({ tokens }: Statement): string {
  const options = tokens.slice(tokens.findLastIndex(({ text }) => text === ")"));
  const has = (word: string): boolean => options.some((token) => isWord(token, word));
  return [...(has("STRICT") ? ["STRICT"] : []), ...(has("WITHOUT") ? ["WITHOUT ROWID"] : [])].join(", ");
}

/**
 * Rejects a primary key with a collation. Under NOCASE, for example, SQLite treats 'a' and 'A' as one row, while
 * replication compares bytes and would see two.
 */
function refuseCollation(scratch: Database, table: string, pkIndex: string | undefined): void {
  if (pkIndex === undefined) return;
  const parts = scratch.pragma(`index_xinfo(${quoteName(pkIndex)})`) as { key: number; name: string; coll: string }[];
  const bad = parts.find(({ key, coll }) => key === 1 && coll !== "BINARY");
  if (bad === undefined) return;
  throw invalid(`${table}.${bad.name} is in the primary key with collation ${bad.coll}`, "Leave the collation out.");
}

function readColumn(context: TableContext, info: ColumnInfo, definition: string): Column {
  const { table, isRowidKey } = context;
  const { name, pk, hidden, notnull, dflt_value: dflt } = info;
  if (isReserved(name)) throw invalid(`${table}.${name}: the name is reserved`, "Choose another name.");
  if (pk > 0 && notnull === 0 && !isRowidKey) {
    throw invalid(`${table}.${name} is in the primary key but may be null`, "Add NOT NULL to it.");
  }
  if (pk > 0 && (info.type === "" || info.type.toUpperCase() === "ANY")) {
    throw invalid(`${table}.${name} is in the primary key without a type`, "Give it one: 1 and 1.0 would be one key.");
  }
  const isGenerated = hidden === 2 || hidden === 3;
  if (pk === 0 && notnull === 1 && dflt === null && !isGenerated) {
    throw invalid(
      `${table}.${name} is NOT NULL without a default`,
      "Give it a DEFAULT: peers may write rows without it.",
    );
  }
  const type = info.type.toUpperCase();
  const signature = [type, notnull, dflt ?? "", pk, hidden, rulesOf(definition)].join("|");
  const defaultValue = pk > 0 || isGenerated ? null : evaluateDefault(context, info);
  const affinity = affinityOf(info.type, context.isStrict);
  const isNullable = notnull === 0 && pk === 0;
  return { name, type, definition, signature, affinity, isKey: pk > 0, isGenerated, isNullable, defaultValue };
}

/** Returns the part of a column's definition from its first CHECK, COLLATE or generating expression onwards. */
function rulesOf(definition: string): string {
  const tokens = tokenize(definition);
  const at = tokens.findIndex((token) => isWord(token, "CHECK", "COLLATE", "GENERATED", "AS"));
  return at === -1
    ? ""
    : tokens
        .slice(at)
        .map(({ value }) => value)
        .join(" ");
}

/** Returns the default as the column would store it. Throws unless it is a constant, and so equal on every node. */
function evaluateDefault(
  { scratch, defaults, table, isStrict: strict }: TableContext,
  { name, dflt_value: written, type }: ColumnInfo,
): SqlValue {
  if (written === null) return null;
  // SQLite takes a default in double quotes for text, and existing schemas rely on that.
  const dflt = written.startsWith('"') ? `'${written.slice(1, -1).replaceAll("'", "''")}'` : written;
  const tokens = tokenize(dflt);
  const usesCurrentTime = tokens.some((token) => isWord(token, "CURRENT_TIMESTAMP", "CURRENT_DATE", "CURRENT_TIME"));
  if (usesCurrentTime || tokens.some(({ text }) => text === "(")) {
    throw invalid(`${table}.${name} has a default that is not a constant`, "Peers would fill in different values.");
  }
  const isName = tokens.length === 1 && (tokens[0]?.kind === "quoted" || tokens[0]?.kind === "word");
  if (isName && !isWord(tokens[0], "NULL", "TRUE", "FALSE")) {
    throw invalid(`${table}.${name} has the name ${dflt} as its default`, "Write text in 'single quotes'.");
  }
  // Let SQLite apply the column's type to the default, by inserting a row into a temporary table.
  const probe = `CREATE TEMP TABLE _patina_probe (k INTEGER, v ${type} DEFAULT (${dflt})) ${strict ? "STRICT" : ""}`;
  const cached = defaults.get(probe);
  if (cached !== undefined) return cached;
  execute(scratch, `${probe}; INSERT INTO _patina_probe (k) VALUES (1)`);
  const value = scratch.prepare("SELECT v FROM _patina_probe").safeIntegers(true).pluck().get() as SqlValue;
  execute(scratch, "DROP TABLE _patina_probe");
  defaults.set(probe, value);
  return value;
}

/** The parts of a column list, split at its commas. */
interface TableParts {
  /** Each column's definition, keyed by its name in lower case. */
  readonly definitions: ReadonlyMap<string, string>;
  readonly checks: string;
}

function partsOf(statement: Statement, sql: string): TableParts {
  const definitions = new Map<string, string>();
  const checks: string[] = [];
  const open = statement.tokens.findIndex(({ text }) => text === "(");
  let part: Token[] = [];
  for (const token of statement.tokens.slice(open + 1)) {
    const endsPart = (token.depth === 1 && token.text === ",") || (token.depth === 0 && token.text === ")");
    if (!endsPart) {
      part.push(token);
      continue;
    }
    const name = nameOf(part[0]);
    if (isWord(part[0], "CONSTRAINT", "CHECK", "PRIMARY", "UNIQUE", "FOREIGN")) checks.push(...checksIn(part));
    else if (name !== undefined) definitions.set(name.toLowerCase(), sql.slice(part[0]?.start, part.at(-1)?.end));
    part = [];
    if (token.text === ")") break;
  }
  return { definitions, checks: checks.join(" ") };
}

/** The CHECKs among a table's constraints, without their names. The key is compared separately. */
function checksIn(part: readonly Token[]): string[] {
  const at = part.findIndex((token) => token.depth === 1 && isWord(token, "CHECK"));
  if (at === -1) return [];
  const end = part.findIndex((token, i) => i > at && token.depth === 1 && token.text === ")");
  // A string keeps its quotes, so that it differs from a column of the same name.
  const check = part.slice(at, end + 1).map(({ kind, text, value }) => (kind === "string" ? text : value));
  return [check.join(" "), ...checksIn(part.slice(end + 1))];
}

/** Finds `-- @key value` in the comment lines just above a statement. */
function annotation(sql: string, statement: Statement, key: string): string | undefined {
  const matches = commentsAbove(sql, statement).map((line) => /^--\s*@(\w+)\s+(\S+)/.exec(line));
  return matches.find((match) => match?.[1] === key)?.[2];
}

/** Returns the comment lines directly above a statement, nearest first. */
function commentsAbove(sql: string, statement: Statement): string[] {
  const lines: string[] = [];
  for (let end = sql.lastIndexOf("\n", statement.tokens[0]?.start ?? 0); end > 0;) {
    const start = sql.lastIndexOf("\n", end - 1);
    const line = sql.slice(start + 1, end).trim();
    end = start;
    if (!line.startsWith("--")) break;
    lines.push(line);
  }
  return lines;
}
