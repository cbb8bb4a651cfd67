/** What the names in an expression can mean. */
import { foldName } from "@patina/database/threads";
import { refusal, tooComplex } from "../refusals.js";
import { DEPTH_MAX } from "../syntax/cursor.js";
import type { Expression, Query, Select } from "../syntax/tree.js";
import type { SqlType } from "../values/sql-types.js";
import type { Typed } from "./typed.js";

/** An alias or a recursive query is compiled more than once, so a short text could otherwise take very long. */
const STEPS_MAX = 500_000;

export interface Column extends Omit<Typed, "sql"> {
  readonly name: string;
  /** Text of a view that SQLite may compute as a number, as with `->>`. */
  readonly needsCast?: boolean;
}

/** A compiled query. Its columns are called c0, c1 and so on. */
export interface Relation {
  readonly columns: readonly Column[];
  /** The types come last, since a string or a parameter takes that of the other side of a UNION or an IN. */
  sql(types: readonly SqlType[]): string;
}

export interface Table {
  readonly sql: string;
  readonly columns: readonly Column[];
}

export interface Field {
  readonly table: string | undefined;
  readonly name: string;
  readonly value: Typed;
  /** A column of a USING, for which another field stands unless its table is named. */
  readonly isMerged?: boolean;
}

/** What is the same for a whole statement. */
export interface Context {
  readonly tableOf: (name: string) => Table | undefined;
  readonly now: string;
  readonly parameters: readonly { type: SqlType }[];
  /** In a view, a column that cannot be typed may hold anything. */
  readonly isView: boolean;
  readonly expression: (node: Expression, scope: Scope) => Typed;
  readonly query: (node: Query, scope: Scope) => Relation;
  readonly used: { names: number; steps: number; depth: number };
}

export interface Scope {
  readonly context: Context;
  readonly outer: Scope | undefined;
  readonly fields: readonly Field[];
  /** The queries of WITH. */
  readonly named: ReadonlyMap<string, Table>;
  /** SQLite lets the clauses after FROM use the aliases of these. */
  readonly items: Select["items"];
  readonly windows?: Select["windows"];
  /** In WHERE or ON. */
  readonly isFilter?: boolean;
}

export function compile(node: Expression, scope: Scope): Typed {
  return deeper(scope, () => scope.context.expression(node, scope));
}

export function deeper<T>({ context: { used } }: Scope, work: () => T): T {
  if (++used.steps > STEPS_MAX) throw tooComplex("is too large");
  if (used.depth >= DEPTH_MAX) throw tooComplex(`has more than ${DEPTH_MAX} levels`);
  used.depth++;
  try {
    return work();
  } finally {
    used.depth--;
  }
}

/** Every table gets a name of its own, so that SQLite cannot resolve a name in another way. */
export function newName({ context }: Scope): string {
  return `patina_${++context.used.names}`;
}

export function isSameName(one: string | undefined, other: string): boolean {
  return one?.length === other.length && foldName(one) === foldName(other);
}

/** The exact spelling comes first. Then case is ignored, as in SQLite's schemas. */
export function fieldIn(fields: readonly Field[], table: string | undefined, name: string): Field | undefined {
  const alike = fields.filter((field) => {
    return (
      isSameName(field.name, name) && (table === undefined ? field.isMerged !== true : isSameName(field.table, table))
    );
  });
  const exact = alike.filter((field) => field.name === name);
  const [found, other] = exact.length > 0 ? exact : alike;
  if (other === undefined) return found;
  throw refusal("42702", `column reference "${name}" is ambiguous`, "Put its table before it.");
}

function typesOf({ columns }: Relation): SqlType[] {
  return columns
    .map(({ type, parameter }) => parameter?.type ?? type)
    .map((type) => (type === "unknown" ? "text" : type));
}

/** The query with the types that it has on its own. */
export function tableFrom(relation: Relation): Table {
  const types = typesOf(relation);
  const columns = relation.columns.map(({ name, scale, isElapsed, loose }, i) => ({
    loose,
    name,
    scale,
    isElapsed,
    type: types[i] ?? "text",
  }));
  return { sql: relation.sql(types), columns };
}

export function assertWidth(found: number, wanted: number): void {
  if (found === wanted) return;
  throw refusal("42601", `${found} columns stand where ${wanted} are needed`, "Give both sides as many columns.");
}
