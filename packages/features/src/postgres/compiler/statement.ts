/**
 * Compiles a client's query to SQLite's SQL with PostgreSQL's meaning. The types of its columns and parameters follow from its text and
 * from the schema alone. What cannot be given that meaning is refused.
 */
import { AppError } from "@patina/base";
import { parseQuery, parseView } from "../syntax/queries.js";
import type { Query } from "../syntax/tree.js";
import type { SqlType } from "../values/sql-types.js";
import { assertShown } from "./casts.js";
import { compileExpression } from "./expressions.js";
import { compileQuery } from "./queries.js";
import { type Column, type Context, type Table, tableFrom } from "./scope.js";

export interface Compiled extends Table {
  /** The SQL calls them :p1, :p2 and so on. */
  readonly parameters: readonly SqlType[];
}

/** `given` are the types that the client has named for the parameters, or unknown. */
export function compileStatement(
  sql: string,
  given: readonly SqlType[],
  world: Pick<Context, "tableOf" | "now">,
): Compiled {
  const parameters = given.map((type) => ({ type }));
  const table = compileWhole(parseQuery(sql), { ...world, parameters, isView: false });
  for (const column of table.columns) assertShown(column);
  return { ...table, parameters: parameters.map(({ type }) => (type === "unknown" ? "text" : type)) };
}

/** None if the view has SQL that only SQLite reads. */
export function columnsOfView(definition: string, tableOf: Context["tableOf"]): readonly Column[] {
  try {
    return compileWhole(parseView(definition), { tableOf, now: "", parameters: [], isView: true }).columns;
  } catch (thrown) {
    if (thrown instanceof AppError) return [];
    throw thrown;
  }
}

function compileWhole(query: Query, given: Omit<Context, "expression" | "query" | "used">): Table {
  const context = {
    ...given,
    expression: compileExpression,
    query: compileQuery,
    used: { names: 0, steps: 0, depth: 0 },
  };
  return tableFrom(compileQuery(query, { context, outer: undefined, fields: [], named: new Map(), items: [] }));
}
