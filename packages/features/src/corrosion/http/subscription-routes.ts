/**
 * Serves subscriptions to clients of Corrosion, Fly.io's replicated SQLite service. A subscription is a live query: the
 * response streams the query's rows, and then every change to them, as JSON lines. An `exchange` is an authenticated
 * request with its response.
 *
 * A client posts SQL to `/v1/subscriptions`, and gets the subscription's id in the header `corro-query-id`. After a
 * disconnection, it resumes with `GET /v1/subscriptions/ID?from=N`, where N is its position in the stream of changes.
 */
import { asAppError, type Statement } from "@patina/base";
import { assertShortSql, eachToken } from "@patina/database/threads";
import { asUuid } from "../ids.ts";
import type { CorrosionAgent } from "../ports.ts";
import { statementOf } from "./bodies.ts";
import { type Exchange, JSON_TYPE, jsonHttpError, HttpError } from "./exchange.ts";
import { requoteStrings } from "./internal-queries.ts";
import { fullErrorText, queryHttpError } from "./wording.ts";

export async function subscribe(agent: CorrosionAgent, exchange: Exchange, body: unknown): Promise<void> {
  const given = statementOf(body);
  try {
    assertShortSql(given.sql);
  } catch (thrown) {
    throw jsonHttpError(400, fullErrorText(thrown));
  }
  const normalised = { ...given, sql: normaliseWhitespace(given.sql) };
  // Corrosion accepts strings in double quotes, as in `app = "web"`, but Patina's SQLite needs single quotes.
  const [statement = normalised] = await requoteStrings(agent, exchange, [normalised]);
  await streamSubscription(agent, exchange, statement, (thrown) => {
    if (asAppError(thrown).code !== "subscription-unknown")
      return queryHttpError(thrown, statement, "unsupported statement");
    const missing = "a `from` query param was supplied, but no existing subscription found";
    return jsonHttpError(400, isMissing(thrown) ? missing : fullErrorText(thrown));
  });
}

/**
 * Resumes a subscription by its id. If the position `from` is no longer available, the status is also 404, because that
 * makes clients create a new subscription. They would retry any other status for ever.
 */
export async function resubscribe(agent: CorrosionAgent, exchange: Exchange, given: string): Promise<void> {
  const id = parseSubscriptionId(given);
  await streamSubscription(agent, exchange, id, (thrown) => {
    if (asAppError(thrown).code !== "subscription-unknown") return thrown;
    return jsonHttpError(
      404,
      isMissing(thrown) ? `could not find subscription with id ${id}` : fullErrorText(thrown),
      JSON_TYPE,
    );
  });
}

/** Streams the subscription for a statement or an id. If it cannot start, `toHttpError` converts the error. */
async function streamSubscription(
  agent: CorrosionAgent,
  exchange: Exchange,
  statementOrId: Statement | string,
  toHttpError: (thrown: unknown) => unknown,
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
      throw toHttpError(thrown);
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

/** Accepts a UUID with or without hyphens. Anything else is rejected with Corrosion's error text. */
function parseSubscriptionId(given: string): string {
  const hex = given.replaceAll("-", "").toLowerCase();
  if (/^[\da-f]{32}$/.test(hex)) return asUuid(hex);
  const at = given.search(/[^\da-f-]/i);
  const problem =
    at === -1
      ? `invalid length: expected length 32 for simple format, found ${hex.length}`
      : `invalid character: expected an optional prefix of \`urn:uuid:\` followed by [0-9a-fA-F-], found \`${given[at]}\` at ${at + 1}`;
  throw new HttpError(400, `Invalid URL: Cannot parse \`id\` with value \`${given}\`: UUID parsing failed: ${problem}`);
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
