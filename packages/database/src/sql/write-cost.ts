/**
 * Estimates the cost per row of one INSERT, UPDATE or DELETE. SQLite cannot be interrupted on the agent's main thread,
 * so a statement may run on that thread only if this cost is bounded. A separate limit caps the rows that it visits.
 *
 * The cost is how many times the statement may copy one value, since copies take both time and memory. For example,
 * `a || a` makes two copies. A statement that reads other rows, or exceeds a limit below, costs `UNBOUNDED`.
 */
import { tokensInParentheses, splitAtCommas } from "./clauses.ts";
import { COPIES_MAX, maxValueCopies, type TextOf, UNBOUNDED } from "./cost.ts";
import { isWord, type Token } from "./tokens.ts";
import { type FindTarget, targetOf } from "./write-statement.ts";

type Tokens = readonly Token[];

/** The most index lookups. A lookup that finds nothing visits no row, so the limit on rows would not catch it. */
const SEEKS_MAX = 10_000;
/** The most DO UPDATE clauses in one statement. Each clause must be extended with SQL that measures its work. */
const UPSERTS_MAX = 8;

/**
 * Returns the statement's cost, or throws if its target table is invalid. `find` looks up a table, and `textOf` gives a
 * token's text value if that is known.
 */
export function maxValueCopiesOfWrite(tokens: Tokens, find: FindTarget, textOf: TextOf): number {
  if (readsOtherRows(tokens)) return UNBOUNDED;
  const afterTableName = tokens.slice(targetOf(tokens, find).nameAt + 1);
  const isInsert = isWord(tokens[0], "INSERT", "REPLACE");
  return isInsert ? copiesOfInsert(afterTableName, textOf) : copiesOfUpdateOrDelete(afterTableName, textOf);
}

/** Whether a write has a subquery, a FROM clause besides its target, or an IN with a table. */
export function readsOtherRows(tokens: Tokens): boolean {
  return tokens.some((token, at) => {
    if (token.kind !== "word") return false;
    // The FROM in `a IS DISTINCT FROM b` is only an operator.
    if (token.value === "FROM") return !isWord(tokens[at - 1], "DELETE", "DISTINCT");
    if (token.value === "IN") return tokens[at + 1]?.text !== "(";
    return token.value === "SELECT" || token.value === "WITH";
  });
}

function copiesOfInsert(afterTableName: Tokens, textOf: TextOf): number {
  const body = afterTableName.slice(indexOfWord(afterTableName, "VALUES") + 1);
  const upsertAt = indexOfWord(body, "ON");
  const upsert = body.slice(upsertAt);
  if (upsert.filter((token) => isWord(token, "UPDATE")).length > UPSERTS_MAX) return UNBOUNDED;
  // The ON CONFLICT clause can copy each inserted value again, so the two numbers multiply.
  return copiesWithinLimit(body.slice(0, upsertAt), textOf) * copiesWithinLimit(upsert, textOf);
}

function copiesOfUpdateOrDelete(afterTableName: Tokens, textOf: TextOf): number {
  // Count the copies first. That also rejects deeply nested SQL, which must not reach `seeksOf`.
  const copies = copiesWithinLimit(afterTableName, textOf);
  if (copies === UNBOUNDED) return UNBOUNDED;
  const whereClause = afterTableName.slice(indexOfWord(afterTableName, "WHERE"));
  return seeksOf(whereClause) > SEEKS_MAX ? UNBOUNDED : copies;
}

function copiesWithinLimit(expressions: Tokens, textOf: TextOf): number {
  const copies = maxValueCopies(expressions, textOf);
  return copies > COPIES_MAX ? UNBOUNDED : copies;
}

/**
 * Estimates a condition's index lookups. An index on several columns is searched once for each combination of the
 * values in IN lists. SQLite also turns `a = 1 OR a = 2` into such a list.
 * For example, `a IN (1, 2) AND b IN (1, 2, 3)` counts as six lookups.
 */
function seeksOf(condition: Tokens): number {
  return condition.reduce((seeks, token, at) => {
    if (isWord(token, "IN")) return seeks * Math.max(1, splitAtCommas(tokensInParentheses(condition, at + 1)).length);
    return isWord(token, "OR") ? seeks * 2 : seeks;
  }, 1);
}

/** Finds a keyword outside all parentheses. Returns the number of tokens if there is none. */
function indexOfWord(tokens: Tokens, word: string): number {
  const at = tokens.findIndex((token) => token.depth === 0 && isWord(token, word));
  return at === -1 ? tokens.length : at;
}
