/**
 * The API routes that run SQL on this agent's replica, in Corrosion's formats for compatibility. `/v1/transactions`
 * commits a list of statements as one transaction. `/v1/queries` streams one query's result as JSON lines: first the
 * column names, then the rows, and last `eoq` (end of query). Both routes apply the caller's limits.
 */
import { AppError, shortened, type WriteOutcome } from "@patina/base";
import { API, type GivenAnswer, NDJSON } from "@patina/contract";
import { type Context, type Hono } from "hono";
import { stream } from "hono/streaming";
import { admittedRequestOf } from "../access/middleware.ts";
import { serve } from "../serve.ts";
import type { AgentPort } from "../ports.ts";
import { problemOf, problemResponse } from "../problem.ts";
import { parseStatement, parseTransaction, STATEMENT_LIST, statementsBody } from "../bodies/statement.ts";

export function addSqlRoutes(app: Hono, agent: AgentPort, monotonicMs: () => number, parametersMax: number): void {
  serve(app, API.transact, async (c) => {
    const startedMs = monotonicMs();
    const statements = parseTransaction(await statementsBody(c, STATEMENT_LIST), parametersMax);
    const outcome = await agent.write({ kind: "statements", statements }, admittedRequestOf(c));
    return transactionAnswer(outcome, agent.origin, (monotonicMs() - startedMs) / 1000);
  });

  serve(app, API.query, async (c) => {
    const startedMs = monotonicMs();
    // `scope` asks for a query across regions. A router (a global agent) handles that in an earlier route, so such a
    // query gets here only at a regional agent.
    if (c.req.query("scope") !== undefined)
      throw new AppError("bad-request", "a worker cannot query other regions", {
        hint: "Ask a router, or leave scope out.",
      });
    const { sql, params } = parseStatement(await statementsBody(c), parametersMax);
    const { columns, batches } = await agent.query(sql, params, timeoutMs(c), admittedRequestOf(c));
    c.header("content-type", NDJSON);
    return stream(c, async (out) => {
      out.onAbort(() => void batches.return());
      await out.write(`${JSON.stringify({ columns })}\n`);
      try {
        for await (const lines of batches) await out.write(lines);
        await out.write(`${JSON.stringify({ eoq: { time: (monotonicMs() - startedMs) / 1000 } })}\n`);
      } catch (thrown) {
        // The status has already been sent, so the error becomes the stream's last line instead of `eoq`.
        const { detail, code, hint } = problemOf(thrown);
        await out.write(`${JSON.stringify({ error: detail, code, hint })}\n`);
      }
    });
  });
}

/** `origin` identifies this agent's database, and `version` is the transaction's number there, if rows changed. */
function transactionAnswer(
  outcome: WriteOutcome,
  origin: string,
  time: number,
): GivenAnswer<typeof API.transact> | Response {
  if (!outcome.ok) return problemResponse(outcome.error, { results: [{ error: shortened(outcome.error.message) }] });
  return {
    results: outcome.rowsAffected.map((rows) => ({ rows_affected: rows, time })),
    time,
    version: outcome.change?.version ?? null,
    actor_id: origin,
  };
}

function timeoutMs(c: Context): number | undefined {
  const text = c.req.query("timeout");
  if (text === undefined) return undefined;
  const seconds = Number(text);
  if (seconds > 0 && seconds <= 3600) return seconds * 1000;
  throw new AppError("bad-request", `timeout=${text} is not a number of seconds up to 3600`, {
    hint: "Write ?timeout=30.",
  });
}
