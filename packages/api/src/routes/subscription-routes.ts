/**
 * Serves `/v1/subscriptions`, in the same formats as Corrosion, Fly.io's service discovery system. A client subscribes
 * to a SQL query (a _live query_), and receives the query's rows and then every change, as JSON lines. After a lost
 * connection, the client resumes with the query's id and its last change id, as in `/v1/subscriptions/ID?from=42`.
 *
 * With `?marks=true`, the stream also has _mark_ lines. A mark says that the client's rows now equal the query's result
 * as of one commit.
 */
import { AppError } from "@patina/base";
import { API, NDJSON } from "@patina/contract";
import { type Context, type Hono } from "hono";
import { stream } from "hono/streaming";
import { admittedRequestOf } from "../access/middleware.ts";
import { serve } from "../serve.ts";
import type { AttachOptions, LiveQueriesPort, LiveQuery } from "../ports.ts";
import { parseStatement, statementsBody } from "../bodies/statement.ts";

export function addSubscriptionRoutes(app: Hono, liveQueries: LiveQueriesPort, parametersMax: number): void {
  serve(app, API.subscribe, async (c) => {
    const { sql, params } = parseStatement(await statementsBody(c), parametersMax);
    // The signal aborts if the caller disconnects or loses its access.
    return streamLive(c, await liveQueries.open(sql, params, attachOptions(c), admittedRequestOf(c).signal));
  });
  serve(app, API.resumeSubscription, async (c) => {
    return streamLive(c, await liveQueries.attach(c.req.param("id"), attachOptions(c)));
  });
}

function streamLive(c: Context, { id, hash, lines }: LiveQuery): Response {
  c.header("content-type", NDJSON);
  c.header("corro-query-id", id);
  c.header("corro-query-hash", hash);
  // The client waits for marks only if this header promises them.
  if (c.req.query("marks") === "true") c.header("patina-marks", "true");
  return stream(c, async (out) => {
    out.onAbort(() => void lines.return());
    if (c.req.raw.signal.aborted) await lines.return(); // The client disconnected during the query's first run.
    for await (const line of lines) await out.write(line);
  });
}

function attachOptions(c: Context): AttachOptions {
  const text = c.req.query("from");
  // For Corrosion's clients 0 means "from the start".
  const from = text === undefined || text === "0" ? undefined : Number(text);
  if (from !== undefined && (!Number.isSafeInteger(from) || from < 0)) {
    throw new AppError("bad-request", `from=${text} is not a change id`, { hint: "Use the last change id you saw." });
  }
  const isSet = (name: string): boolean => c.req.query(name) === "true";
  return {
    from,
    skipRows: isSet("skip_rows"), // Send only the changes.
    mayReset: isSet("reset"), // Send all rows again if the changes after `from` are no longer stored.
    isRanked: isSet("ordered"), // Give each row a number by which the client can sort it.
    isMarked: isSet("marks"),
    share: admittedRequestOf(c).share, // The key under which this caller's use of shared limits is counted.
    mayReadSecrets: admittedRequestOf(c).mayReadSecrets, // Whether the query may read the table of tokens.
  };
}
