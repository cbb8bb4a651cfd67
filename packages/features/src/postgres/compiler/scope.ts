/**
 * Name resolution and shared state for the compiler that translates PostgreSQL queries into SQLite's SQL. A `Scope`
 * lists the columns, aliases and WITH queries that an expression can refer to, and links to the scope of the enclosing
 * query. A `Context` holds what is common to the whole statement, including the counters that limit the compiler's
 * work.
 */
import { foldName } from "@patina/database/threads";
import { sqlStateError, tooComplex } from "../refusals.ts";
import { DEPTH_MAX } from "../syntax/cursor.ts";
import type { Expression, Query, Select } from "../syntax/tree.ts";
import type { SqlType } from "../values/sql-types.ts";
import type { TypedSql } from "./typed.ts";

/**
 * Limits the compiler's work. Aliases and recursive queries are compiled repeatedly, so even short SQL could take very
 * long.
 */
const STEPS_MAX = 500_000;

/** A column's name and type. `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type. */
export interface Column extends Omit<TypedSql, "sql"> {
  readonly name: string;
  /** Set for a view's text column that SQLite may compute as a number, as it does with `->>`. */
  readonly needsCast?: boolean;
}

/** A compiled query. Its columns are called c0, c1 and so on. */
export interface Relation {
  readonly columns: readonly Column[];
  /**
   * Generates the SQL with the given column types. They are supplied late, because a string literal or a parameter
   * takes its type from the other side of a UNION or an IN.
   */
  sql(types: readonly SqlType[]): string;
}

/** A stored table, or a query whose column types are final. */
export interface Table {
  readonly sql: string;
  readonly columns: readonly Column[];
}

/** A column that FROM makes available to expressions. */
export interface Field {
  readonly table: string | undefined;
  readonly name: string;
  readonly value: TypedSql;
  /**
   * Set for a column that a USING join has merged into another field. It can then be found only with its table's name.
   */
  readonly isMerged?: boolean;
}

/** The state that all scopes of one statement share. */
export interface Context {
  readonly tableOf: (name: string) => Table | undefined;
  readonly now: string;
  /** The type of each parameter. Compiling replaces `unknown` with the type that the parameter's first use needs. */
  readonly parameters: readonly { type: SqlType }[];
  /** Set while inferring a view's column types. A column that cannot be compiled then gets the type `any`. */
  readonly isView: boolean;
  /** This and `query` are the compiler's recursive entry points. They are passed in to avoid circular imports. */
  readonly expression: (node: Expression, scope: Scope) => TypedSql;
  readonly query: (node: Query, scope: Scope) => Relation;
  /** Counts the names generated so far, the compilation steps taken, and the current nesting depth. */
  readonly used: { names: number; steps: number; depth: number };
}

export interface Scope {
  readonly context: Context;
  readonly outer: Scope | undefined;
  readonly fields: readonly Field[];
  /** The queries defined by WITH, by name. */
  readonly named: ReadonlyMap<string, Table>;
  /** The select list. As in SQLite, the clauses after FROM may use its aliases. */
  readonly items: Select["items"];
  readonly windows?: Select["windows"];
  /** Set while compiling a WHERE or ON condition, in which SQLite must be forced to run `random()` for each row. */
  readonly isFilter?: boolean;
}

export function compile(node: Expression, scope: Scope): TypedSql {
  return withinComplexityLimits(scope, () => scope.context.expression(node, scope));
}

/** Runs one nested step of compilation, and enforces the limits on depth and on total steps. */
export function withinComplexityLimits<T>({ context: { used } }: Scope, work: () => T): T {
  if (++used.steps > STEPS_MAX) throw tooComplex("is too large");
  if (used.depth >= DEPTH_MAX) throw tooComplex(`has more than ${DEPTH_MAX} levels`);
  used.depth++;
  try {
    return work();
  } finally {
    used.depth--;
  }
}

/** Generates a unique table alias, so that SQLite cannot resolve a name differently from the compiler. */
export function newTableAlias({ context }: Scope): string {
  return `patina_${++context.used.names}`;
}

export function isSameName(one: string | undefined, other: string): boolean {
  return one?.length === other.length && foldName(one) === foldName(other);
}

/** Finds a column. An exact spelling is preferred, and otherwise case is ignored, as in SQLite's schemas. */
export function fieldIn(fields: readonly Field[], table: string | undefined, name: string): Field | undefined {
  const isVisible = (field: Field): boolean =>
    table === undefined ? field.isMerged !== true : isSameName(field.table, table);
  const matchesIgnoringCase = fields.filter((field) => isSameName(field.name, name) && isVisible(field));
  const exactMatches = matchesIgnoringCase.filter((field) => field.name === name);
  const matches = exactMatches.length > 0 ? exactMatches : matchesIgnoringCase;
  if (matches.length <= 1) return matches[0];
  throw sqlStateError("42702", `column reference "${name}" is ambiguous`, "Qualify it with the name of its table.");
}

/** A column that is a parameter has the type inferred for that parameter. A column without any type becomes text. */
function typesOf({ columns }: Relation): SqlType[] {
  return columns
    .map(({ type, parameter }) => parameter?.type ?? type)
    .map((type) => (type === "unknown" ? "text" : type));
}

/** Generates a query's SQL with its own column types, for places where nothing else dictates them. */
export function finalizeRelation(relation: Relation): Table {
  const types = typesOf(relation);
  // The outer query also needs each column's decimal places (`scale`), whether it is a difference of two times
  // (`isElapsed`), and whether it may be mixed with numbers as in SQLite (`loose`).
  const columns = relation.columns.map(({ name, scale, isElapsed, loose }, i) => ({
    loose,
    name,
    scale,
    isElapsed,
    type: types[i] ?? "text",
  }));
  return { sql: relation.sql(types), columns };
}

export function assertColumnCount(found: number, wanted: number): void {
  if (found === wanted) return;
  throw sqlStateError(
    "42601",
    `found ${found} columns, but expected ${wanted}`,
    "Give both sides the same number of columns.",
  );
}
