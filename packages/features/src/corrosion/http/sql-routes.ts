/**
 * Handles the routes of the Corrosion-compatible HTTP API that run SQL: transactions, queries, subscriptions (live
 * queries) and table row counts. `routes.ts` calls these handlers after it has authenticated the request. Each one
 * passes the statement to the agent, and writes the result or the error in Corrosion's format.
 */
import type { Requester } from "@patina/api";
import { asAppError, type Statement } from "@patina/base";
import { realText } from "@patina/queries";
import { assertShortSql, eachToken, quoteName } from "@patina/database/threads";
import { asUuid, shortId } from "../ids.js";
import type { CorrosionAgent } from "../ports.js";
import { isAboutQuotes, REQUOTE } from "../sql/double-quotes.js";
import { statementOf, statementsOf, tablesOf } from "./bodies.js";
import { type Exchange, JSON_TYPE, jsonRefusal, Refusal } from "./exchange.js";
import { fullErrorText, readRefusal, transactionProblem } from "./wording.js";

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
    if (!outcome.ok && isAboutQuotes(outcome.error))
      outcome = await agent.write(await requoted(agent, exchange, statements), requesterOf(exchange));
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
      throw readRefusal(thrown, statement, "statement is not readonly");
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

export async function subscribe(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const given = statementOf(body);
  try {
    assertShortSql(given.sql);
  } catch (thrown) {
    throw jsonRefusal(400, fullErrorText(thrown));
  }
  const normalised = { ...given, sql: normaliseWhitespace(given.sql) };
  const [statement = normalised] = await requoted(agent, exchange, [normalised]);
  await streamSubscription(agent, exchange, statement, (thrown) => {
    if (asAppError(thrown).code !== "subscription-unknown")
      return readRefusal(thrown, statement, "unsupported statement");
    const missing = "a `from` query param was supplied, but no existing subscription found";
    return jsonRefusal(400, isMissing(thrown) ? missing : fullErrorText(thrown));
  });
}

/**
 * Resumes a subscription by its id. If the position `from` is no longer available, the status is also 404, because that
 * makes clients create a new subscription. They would retry any other status for ever.
 */
export async function resubscribe(agent: CorrosionAgent, exchange: Exchange, given: string): Promise<void> {
  const id = uuidOf(given);
  await streamSubscription(agent, exchange, id, (thrown) => {
    if (asAppError(thrown).code !== "subscription-unknown") return thrown;
    return jsonRefusal(
      404,
      isMissing(thrown) ? `could not find subscription with id ${id}` : fullErrorText(thrown),
      JSON_TYPE,
    );
  });
}

export async function tableStats(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const requestedTables = [...new Set(tablesOf(body))];
  const existingTables = new Set(agent.tables());
  let total = 0;
  for (const table of requestedTables.filter((name) => existingTables.has(name))) {
    const [count] = await firstCells(agent, exchange, { sql: `SELECT count(*) FROM ${quoteName(table)}`, params: [] });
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

/** Streams the subscription for a statement or an id. If it cannot start, `refusalOf` converts the error. */
async function streamSubscription(
  agent: CorrosionAgent,
  exchange: Exchange,
  statementOrId: Statement | string,
  refusalOf: (thrown: unknown) => unknown,
): Promise<void> {
  const options = {
    from: exchange.number("from"),
    skipRows: exchange.flag("skip_rows"),
    mayReadSecrets: exchange.lease.mayReadSecrets,
    share: exchange.lease.share,
  };
  const { id, hash, lines } = await agent
    .subscribe(statementOrId, options, exchange.disconnected)
    .catch((thrown: unknown) => {
      throw refusalOf(thrown);
    });
  try {
    exchange.disconnected.addEventListener("abort", () => void lines.return());
    exchange.begin({ "corro-query-id": id, "corro-query-hash": hash });
    for await (const text of lines) await exchange.write(text);
    exchange.response.end();
  } finally {
    await lines.return();
  }
}

/** Distinguishes a subscription that does not exist from one that cannot be resumed. Both have the same error code. */
function isMissing(thrown: unknown): boolean {
  return asAppError(thrown).message.startsWith("there is no live query");
}

function uuidOf(given: string): string {
  const hex = given.replaceAll("-", "").toLowerCase();
  if (/^[\da-f]{32}$/.test(hex)) return asUuid(hex);
  const at = given.search(/[^\da-f-]/i);
  const problem =
    at === -1
      ? `invalid length: expected length 32 for simple format, found ${hex.length}`
      : `invalid character: expected an optional prefix of \`urn:uuid:\` followed by [0-9a-fA-F-], found \`${given[at]}\` at ${at + 1}`;
  throw new Refusal(400, `Invalid URL: Cannot parse \`id\` with value \`${given}\`: UUID parsing failed: ${problem}`);
}

/** Collapses the white space between tokens, so that queries that differ only in spacing share one subscription. */
function normaliseWhitespace(sql: string): string {
  const pieces: string[] = [];
  // A run is a sequence of tokens with nothing between them.
  let runStart = 0;
  let runEnd = 0;
  for (const { start, end } of eachToken(sql)) {
    if (start > runEnd) {
      if (runEnd > runStart) pieces.push(sql.slice(runStart, runEnd));
      runStart = start;
    }
    runEnd = end;
  }
  return [...pieces, sql.slice(runStart, runEnd)].join(" ");
}

/**
 * Rewrites double-quoted strings with single quotes, which Patina's SQLite requires. This compiles each statement
 * several times, so it runs in a query process instead of the main thread.
 */
async function requoted(
  agent: CorrosionAgent,
  exchange: Exchange,
  statements: readonly Statement[],
): Promise<Statement[]> {
  const texts = [...new Set(statements.map(({ sql }) => sql).filter((sql) => sql.includes('"')))];
  // `REQUOTE` names a SQL function of the query process. The query returns one row per text, in the same order.
  const requoteQuery = { sql: `SELECT ${REQUOTE}(value) FROM json_each(?)`, params: [JSON.stringify(texts)] };
  const answers = texts.length === 0 ? [] : await firstCells(agent, exchange, requoteQuery);
  const byText = new Map(answers.map((sql, i) => [texts[i], String(sql)]));
  return statements.map(({ sql, params }) => ({ sql: byText.get(sql) ?? sql, params }));
}

/** Runs a query, and returns the first column of every row. */
async function firstCells(agent: CorrosionAgent, exchange: Exchange, statement: Statement): Promise<unknown[]> {
  const cells: unknown[] = [];
  for await (const lines of (await agent.query(statement, agent.limits.queryMs, requesterOf(exchange))).batches) {
    for (const line of lines.trimEnd().split("\n"))
      cells.push((JSON.parse(line) as { row: [number, unknown[]] }).row[1][0]);
  }
  return cells;
}

function requesterOf({ lease: { share, mayReadSecrets, caller, from }, disconnected }: Exchange): Requester {
  return { share, mayReadSecrets, caller, from, signal: disconnected };
}

function stopwatch(agent: CorrosionAgent): () => string {
  const beganMs = agent.now().monotonicMs;
  return () => realText((agent.now().monotonicMs - beganMs) / 1000);
}
