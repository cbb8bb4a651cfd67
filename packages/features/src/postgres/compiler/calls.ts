/**
 * Compiles a function call, as part of translating a PostgreSQL query into SQLite's SQL. The steps are:
 *
 * 1. Compile the arguments, and adapt text that is used as a number, or a number that is used as text.
 * 2. Translate the function, by a special rule (as for `coalesce`) or else by its signature in `signatures.ts`.
 * 3. For an aggregate or window function, add the DISTINCT, ORDER BY, FILTER and OVER clauses.
 */
import { sqlStateError } from "../refusals.ts";
import type { Call } from "../syntax/tree.ts";
import { compileAggregate } from "./aggregate-calls.ts";
import { adaptArgumentTypes } from "./mixed-types.ts";
import { compile, type Scope } from "./scope.ts";
import { compileBySignature } from "./signature-calls.ts";
import { compileSpecialCall } from "./special-calls.ts";
import type { TypedSql } from "./typed.ts";
import { forcePerRowInFilter } from "./volatile.ts";

export function compileCall(call: Call, scope: Scope): TypedSql {
  const compiledArgs = call.args.map((arg) => compile(arg, scope));
  const args = adaptArgumentTypes(call.name, compiledArgs);
  const result = compileSpecialCall(call, args, scope) ?? compileBySignature(call, args);
  const isAggregate = result.aggregated !== undefined;
  if (isAggregate) return compileAggregate(call, args, result, scope);
  if (hasAggregateClauses(call)) {
    const hint = "Leave out DISTINCT, ORDER BY, FILTER and OVER.";
    throw sqlStateError("42809", `${call.name} is not an aggregate function`, hint);
  }
  // In a filter, SQLite might evaluate a random function only once, so it must be made to run for each row.
  const isRandom = /^random(blob)?$/.test(call.name);
  return isRandom ? { ...result, sql: forcePerRowInFilter(result.sql, scope) } : result;
}

function hasAggregateClauses({ isDistinct, order = [], filter, over }: Call): boolean {
  if (isDistinct === true || order.length > 0) return true;
  return filter !== undefined || over !== undefined;
}
