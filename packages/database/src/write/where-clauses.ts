/**
 * Locates the WHERE clauses of a user's SQL write. The agent extends them with conditions that count the visited rows,
 * so that it can abort a statement which would block its main thread.
 */
import { isWord, type Token } from "../sql/tokens.js";

interface WhereClause {
  /** The word UPDATE or DELETE to which the clause belongs. */
  readonly verb: Token;
  readonly isUpsert: boolean;
  /** The text after WHERE, or undefined if the user wrote no WHERE. */
  readonly userCondition: string | undefined;
  /** The clause's offsets in the SQL. If there is no WHERE, both are the offset at which it would go. */
  readonly start: number;
  readonly end: number;
}

/** Returns one clause for an UPDATE or DELETE, and one for each DO UPDATE of an upsert. */
export function findWhereClauses(sql: string, tokens: readonly Token[]): WhereClause[] {
  const outsideParentheses = tokens.filter(({ depth }) => depth === 0);
  const clauses: WhereClause[] = [];
  for (const [at, verb] of outsideParentheses.entries()) {
    if (!isWord(verb, "UPDATE", "DELETE")) continue;
    const action = actionFrom(outsideParentheses, at);
    const end = action.at(-1)?.end ?? verb.end;
    const where = action.find((token) => isWord(token, "WHERE"));
    const userCondition = where === undefined ? undefined : sql.slice(where.end, end);
    const isUpsert = at > 0; // Only in `INSERT … DO UPDATE` is the verb not the first word.
    clauses.push({ verb, isUpsert, userCondition, start: where?.start ?? end, end });
  }
  return clauses;
}

/** The tokens from the UPDATE or DELETE at `start` up to the next ON CONFLICT, ORDER BY or LIMIT, or to the end. */
function actionFrom(tokens: readonly Token[], start: number): Token[] {
  const nextClauseAt = tokens.findIndex((token, i) => i > start && isWord(token, "ON", "ORDER", "LIMIT"));
  return nextClauseAt === -1 ? tokens.slice(start) : tokens.slice(start, nextClauseAt);
}
