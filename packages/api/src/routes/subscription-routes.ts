/**
 * The API routes under `/v1/subscriptions`, in Corrosion's formats for compatibility. A client subscribes to a SQL
 * query (a _live query_), and receives its rows and then every change, as JSON lines. After a lost connection, it
 * resumes with the query's id and the last change id that it saw, as in `/v1/subscriptions/ID?from=42`.
 *
 * With `?marks=true`, a _mark_ line tells the client whenever its rows equal the query's result at one commit.
 */
import { AppError } from "@patina/base";
import { API, NDJSON } from "@patina/contract";
import { type Context, type Hono } from "hono";
import { stream } from "hono/streaming";
import { leaseOf } from "../access/middleware.js";
import { serve } from "../serve.js";
import { jsonBody } from "../bodies/json-body.js";
import type { AttachOptions, LiveQueriesPort, LiveQuery } from "../ports.js";
import { parseStatement } from "../bodies/statement.js";

export function addSubscriptionRoutes(app: Hono, liveQueries: LiveQueriesPort, parametersMax: number): void {
  serve(app, API.subscribe, async (c) => {
    const { sql, params } = parseStatement(await jsonBody(c), parametersMax);
    // A request's lease describes its caller. The signal aborts if the caller disconnects or loses its access.
    return streamLive(c, await liveQueries.open(sql, params, attachOptions(c), leaseOf(c).signal));
  });
  serve(app, API.resumeSubscription, async (c) => {
    return streamLive(c, await liveQueries.attach(c.req.param("id"), attachOptions(c)));
  });
}

function streamLive(c: Context, { id, hash, lines }: LiveQuery): Response {
  c.header("content-type", NDJSON);
  c.header("corro-query-id", id);
  c.header("corro-query-hash", hash);
  // The header confirms that marks will be sent, because agents of earlier releases ignore the parameter.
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
    mayReset: isSet("reset"), // Start over if the changes after `from` are gone.
    isRanked: isSet("ordered"), // Give each row a number by which the client can sort it.
    isMarked: isSet("marks"),
    share: leaseOf(c).share, // The key under which this caller's use of shared limits is counted.
    mayReadSecrets: leaseOf(c).mayReadSecrets, // Whether the query may read the table of tokens.
  };
}
