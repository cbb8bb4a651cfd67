/**
 * Patina imitates the API of Corrosion, Fly.io's replicated SQLite service. Its routes sometimes need a query's result
 * themselves, mainly to rewrite `app = "web"`, which only Corrosion accepts, as `app = 'web'`. This file runs such
 * queries, with the permissions of the client whose request (`exchange`) is being served.
 */
import type { Requester } from "@patina/api";
import type { Statement } from "@patina/base";
import type { CorrosionAgent } from "../ports.ts";
import { REQUOTE } from "../sql/double-quotes.ts";
import type { Exchange } from "./exchange.ts";

/**
 * Rewrites double-quoted strings with single quotes, which Patina's SQLite requires. This compiles each statement
 * several times, so it runs in a query process instead of the main thread.
 */
export async function requoteStrings(
  agent: CorrosionAgent,
  exchange: Exchange,
  statements: readonly Statement[],
): Promise<Statement[]> {
  const texts = [...new Set(statements.map(({ sql }) => sql).filter((sql) => sql.includes('"')))];
  // `REQUOTE` names a SQL function of the query process. The query returns one row per text, in the same order.
  const requoteQuery = { sql: `SELECT ${REQUOTE}(value) FROM json_each(?)`, params: [JSON.stringify(texts)] };
  const answers = texts.length === 0 ? [] : await queryFirstColumn(agent, exchange, requoteQuery);
  const byText = new Map(answers.map((sql, i) => [texts[i], String(sql)]));
  return statements.map(({ sql, params }) => ({ sql: byText.get(sql) ?? sql, params }));
}

/** Runs a query, and returns the first column of every row. */
export async function queryFirstColumn(
  agent: CorrosionAgent,
  exchange: Exchange,
  statement: Statement,
): Promise<unknown[]> {
  const cells: unknown[] = [];
  const { batches } = await agent.query(statement, agent.limits.queryMs, requesterOf(exchange));
  for await (const lines of batches) {
    for (const line of lines.trimEnd().split("\n")) {
      // A line has the row's number and its cells, as in `{"row":[1,["web",80]]}`.
      const [, [firstCell]] = (JSON.parse(line) as { row: [number, unknown[]] }).row;
      cells.push(firstCell);
    }
  }
  return cells;
}

/** Tells the agent who is asking and what they may read, with a signal that aborts if they disconnect. */
export function requesterOf({ lease: { share, mayReadSecrets, caller, from }, disconnected }: Exchange): Requester {
  return { share, mayReadSecrets, caller, from, signal: disconnected };
}
