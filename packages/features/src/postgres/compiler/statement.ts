/**
 * The entry point of the compiler that translates a PostgreSQL client's query into SQLite SQL with the same behaviour.
 * The types of the result columns and the parameters are inferred from the query's text and the schema alone, without
 * running it. A query that cannot be given PostgreSQL's behaviour is rejected.
 */
import { AppError } from "@patina/base";
import { parseQuery, parseView } from "../syntax/queries.ts";
import type { Query } from "../syntax/tree.ts";
import type { SqlType } from "../values/sql-types.ts";
import { assertReturnable } from "./casts.ts";
import { compileExpression } from "./expressions.ts";
import { compileQuery } from "./queries.ts";
import { type Column, type Context, type Scope, type Table, finalizeRelation } from "./scope.ts";

export interface Compiled extends Table {
  /** The types of the parameters, which are called :p1, :p2 and so on in the generated SQL. */
  readonly parameters: readonly SqlType[];
}

/** `given` has the parameter types that the client declared, with `unknown` where it declared none. */
export function compileStatement(
  sql: string,
  given: readonly SqlType[],
  environment: Pick<Context, "tableOf" | "now">,
): Compiled {
  // Compiling changes these objects: it replaces `unknown` with the type that the parameter's first use needs.
  const parameters = given.map((type) => ({ type }));
  const table = compileWhole(parseQuery(sql), { ...environment, parameters, isView: false });
  for (const column of table.columns) assertReturnable(column);
  return { ...table, parameters: parameters.map(({ type }) => (type === "unknown" ? "text" : type)) };
}

/** Infers a view's column types. Returns an empty list if the view uses SQL that only SQLite understands. */
export function columnsOfView(definition: string, tableOf: Context["tableOf"]): readonly Column[] {
  try {
    return compileWhole(parseView(definition), { tableOf, now: "", parameters: [], isView: true }).columns;
  } catch (thrown) {
    if (thrown instanceof AppError) return [];
    throw thrown;
  }
}

/** Compiles a top-level query, starting from an empty scope. */
function compileWhole(query: Query, inputs: Omit<Context, "expression" | "query" | "used">): Table {
  const context = {
    ...inputs,
    // The compiler's parts call each other through the context, to avoid circular imports.
    expression: compileExpression,
    query: compileQuery,
    // Counters for generating unique aliases, and for limiting the query's size and nesting.
    used: { names: 0, steps: 0, depth: 0 },
  };
  // No enclosing query, input columns, WITH queries or select aliases are visible yet.
  const emptyScope: Scope = { context, outer: undefined, fields: [], named: new Map(), items: [] };
  // `finalizeRelation` settles the columns' types, and writes the final SQL.
  return finalizeRelation(compileQuery(query, emptyScope));
}
