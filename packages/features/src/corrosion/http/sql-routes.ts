/**
 * Serves transactions, queries and table row counts to clients of Corrosion, Fly.io's replicated SQLite service. Each
 * handler gets an authenticated request with its response (the `exchange`), passes the SQL to the agent, and writes the
 * result or the error in Corrosion's format.
 *
 * A query's response is a stream of JSON lines: `{"columns":…}`, one `{"row":…}` per row, and `{"eoq":…}` at the end.
 */
import { asAppError } from "@patina/base";
import { realText } from "@patina/queries";
import { quoteName } from "@patina/database/threads";
import { shortId } from "../ids.ts";
import type { CorrosionAgent } from "../ports.ts";
import { isDoubleQuotedStringError } from "../sql/double-quotes.ts";
import { statementOf, statementsOf, tablesOf } from "./bodies.ts";
import type { Exchange } from "./exchange.ts";
import { queryFirstColumn, requesterOf, requoteStrings } from "./internal-queries.ts";
import { fullErrorText, queryHttpError, transactionProblem } from "./wording.ts";

export async function transact(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const elapsedSeconds = stopwatch(agent);
  const answer = (status: number, results: string, time = "0.0", version: number | null = null): void => {
    const actor = shortId(agent.origin());
    exchange.answer(status, `{"results":[${results}],"time":${time},"version":${version},"actor_id":"${actor}"}`);
  };
  const statements = statementsOf(body);
  if (statements.length === 0) return answer(400, '{"error":"at least 1 statement is required"}');
  try {
    let outcome = await agent.write(statements, requesterOf(exchange));
    // If SQLite rejected a double-quoted string, retry with single quotes. The failed transaction changed nothing.
    if (!outcome.ok && isDoubleQuotedStringError(outcome.error))
      outcome = await agent.write(await requoteStrings(agent, exchange, statements), requesterOf(exchange));
    if (!outcome.ok) throw outcome.error;
    const time = elapsedSeconds();
    const results = outcome.rowsAffected.map((rows) => `{"rows_affected":${rows},"time":${time}}`);
    answer(200, results.join(), time, outcome.change?.version);
  } catch (thrown) {
    const { status, error } = transactionProblem(thrown, statements);
    answer(status, JSON.stringify({ error }));
  }
}

export async function query(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const elapsedSeconds = stopwatch(agent);
  const statement = statementOf(body);
  const { queryMs, queryMaxMs } = agent.limits;
  // `timeout` is in seconds. A value of 0 asks for no limit, and gets the longest timeout allowed.
  const requestedMs = (exchange.number("timeout") ?? queryMs / 1000) * 1000;
  const deadlineMs = requestedMs === 0 ? queryMaxMs : Math.min(requestedMs, queryMaxMs);
  const { columns, batches } = await agent
    .query(statement, deadlineMs, requesterOf(exchange))
    .catch((thrown: unknown) => {
      throw queryHttpError(thrown, statement, "statement is not readonly");
    });
  try {
    exchange.begin({});
    await exchange.write(`${JSON.stringify({ columns })}\n`);
    for await (const lines of batches) await exchange.write(lines);
    exchange.response.end(`{"eoq":{"time":${elapsedSeconds()}}}\n`);
  } catch (thrown) {
    // Status 200 has already been sent, so the error becomes the stream's last line.
    await batches.return();
    const error = asAppError(thrown).code === "sql-deadline" ? "interrupted" : fullErrorText(thrown);
    exchange.response.end(`${JSON.stringify({ error })}\n`);
  }
}

export async function tableStats(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const requestedTables = [...new Set(tablesOf(body))];
  const existingTables = new Set(agent.tables());
  let total = 0;
  for (const table of requestedTables.filter((name) => existingTables.has(name))) {
    const [count] = await queryFirstColumn(agent, exchange, {
      sql: `SELECT count(*) FROM ${quoteName(table)}`,
      params: [],
    });
    total += Number(count);
  }
  exchange.answer(
    200,
    JSON.stringify({
      total_row_count: total,
      invalid_tables: requestedTables.filter((name) => !existingTables.has(name)),
    }),
  );
}

function stopwatch(agent: CorrosionAgent): () => string {
  const beganMs = agent.now().monotonicMs;
  return () => realText((agent.now().monotonicMs - beganMs) / 1000);
}
