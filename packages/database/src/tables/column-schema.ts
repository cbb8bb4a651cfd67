/**
 * Describes one column for the schema parser, from what SQLite reports after creating its table in a scratch database.
 * A column is rejected if replicas could disagree about it. With `DEFAULT CURRENT_TIME`, for example, each replica
 * would fill in a different value.
 */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { isReserved } from "../sql/reserved.ts";
import { isWord, tokenize } from "../sql/tokens.ts";
import { type Affinity, affinityOf } from "./affinity.ts";
import { executeSchemaSql, schemaError } from "./schema-statement.ts";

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

/** A row of SQLite's `PRAGMA table_xinfo`. */
export interface ColumnInfo {
  name: string;
  type: string;
  notnull: number;
  dflt_value: string | null;
  /** The column's position in the primary key, counted from 1, or 0 if it is not part of the key. */
  pk: number;
  /** Tells generated columns from ordinary ones. */
  hidden: number;
}

const HIDDEN_GENERATED_VIRTUAL = 2;
const HIDDEN_GENERATED_STORED = 3;

export interface TableContext {
  readonly scratch: Database;
  /** Caches evaluated defaults by the statement that evaluated them, because most columns share a few defaults. */
  readonly defaults: Map<string, SqlValue>;
  readonly table: string;
  readonly isStrict: boolean;
  /** The key is the rowid, which is never null and always an integer. */
  readonly isRowidKey: boolean;
}

export function readColumn(context: TableContext, info: ColumnInfo, definition: string): Column {
  const { table, isRowidKey } = context;
  const { name, pk, hidden, notnull, dflt_value: defaultSql } = info;
  const type = info.type.toUpperCase();
  const isKey = pk > 0;
  const isGenerated = hidden === HIDDEN_GENERATED_VIRTUAL || hidden === HIDDEN_GENERATED_STORED;
  if (isReserved(name)) throw schemaError(`${table}.${name}: the name is reserved`, "Choose another name.");
  const keyMayBeNull = notnull === 0 && !isRowidKey;
  if (isKey && keyMayBeNull) {
    throw schemaError(`${table}.${name} is in the primary key but may be null`, "Add NOT NULL to it.");
  }
  const isUntyped = type === "" || type === "ANY";
  if (isKey && isUntyped) {
    throw schemaError(
      `${table}.${name} is in the primary key without a type`,
      "Give it one: 1 and 1.0 would be one key.",
    );
  }
  const usesDefault = !isKey && !isGenerated;
  const requiresValue = notnull === 1 && defaultSql === null;
  if (usesDefault && requiresValue) {
    throw schemaError(
      `${table}.${name} is NOT NULL without a default`,
      "Give it a DEFAULT: peers may write rows without it.",
    );
  }
  const signature = [type, notnull, defaultSql ?? "", pk, hidden, rulesOf(definition)].join("|");
  const defaultValue = usesDefault ? evaluateDefault(context, info) : null;
  const affinity = affinityOf(info.type, context.isStrict);
  const isNullable = notnull === 0 && !isKey;
  return { name, type, definition, signature, affinity, isKey, isGenerated, isNullable, defaultValue };
}

/** Returns the part of a column's definition from its first CHECK, COLLATE or generating expression onwards. */
function rulesOf(definition: string): string {
  const tokens = tokenize(definition);
  const at = tokens.findIndex((token) => isWord(token, "CHECK", "COLLATE", "GENERATED", "AS"));
  if (at === -1) return "";
  const words = tokens.slice(at).map(({ value }) => value);
  return words.join(" ");
}

/** Returns the default as the column would store it. Throws unless it is a constant, and so equal on every node. */
function evaluateDefault(
  { scratch, defaults, table, isStrict: strict }: TableContext,
  { name, dflt_value: written, type }: ColumnInfo,
): SqlValue {
  if (written === null) return null;
  // SQLite takes a default in double quotes for text, and existing schemas rely on that.
  // Unlike SQLite, this keeps both quotes in `"a""b"`. Encoded rows omit defaults, so a correction would change the
  // hashes of stored rows.
  const literal = written.startsWith('"') ? `'${written.slice(1, -1).replaceAll("'", "''")}'` : written;
  const tokens = tokenize(literal);
  const usesCurrentTime = tokens.some((token) => isWord(token, "CURRENT_TIMESTAMP", "CURRENT_DATE", "CURRENT_TIME"));
  if (usesCurrentTime || tokens.some(({ text }) => text === "(")) {
    throw schemaError(`${table}.${name} has a default that is not a constant`, "Peers would fill in different values.");
  }
  const isName = tokens.length === 1 && (tokens[0]?.kind === "quoted" || tokens[0]?.kind === "word");
  if (isName && !isWord(tokens[0], "NULL", "TRUE", "FALSE")) {
    throw schemaError(`${table}.${name} has the name ${literal} as its default`, "Write text in 'single quotes'.");
  }
  // Let SQLite apply the column's type to the default, by inserting a row into a temporary table.
  const probe = `CREATE TEMP TABLE _patina_probe (k INTEGER, v ${type} DEFAULT (${literal})) ${strict ? "STRICT" : ""}`;
  const cached = defaults.get(probe);
  if (cached !== undefined) return cached;
  executeSchemaSql(scratch, `${probe}; INSERT INTO _patina_probe (k) VALUES (1)`);
  const value = scratch.prepare("SELECT v FROM _patina_probe").safeIntegers(true).pluck().get() as SqlValue;
  executeSchemaSql(scratch, "DROP TABLE _patina_probe");
  defaults.set(probe, value);
  return value;
}
