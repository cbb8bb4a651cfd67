/**
 * Runs one SQL query in many regions in parallel, for `/v1/queries?scope=` on a router. Rows are forwarded to the
 * client as they arrive, each with its region, and the result lists the regions that responded and those that did not.
 * A region that is down, is slow or returns different columns does not affect the others.
 */
import { AppError, asAppError } from "@patina/base";
import { deadlineSignal, PatinaClient } from "@patina/api";
import { requestAny } from "@patina/view-io";
import { type QueryEvent, type QueryEvents, RowMerger, throwIfError } from "./row-merger.ts";

export interface Target {
  readonly region: string;
  /**
   * The connection to the region, which chooses the agents to try. The first agent that starts responding may use the
   * query's whole timeout.
   */
  readonly link: Parameters<typeof requestAny>[0];
}

export interface ScatterOptions {
  readonly targets: readonly Target[];
  /** The SQL statement, exactly as the client sent it. */
  readonly statement: unknown;
  /** The timeout of the whole query, measured from its start. */
  readonly deadlineMs: number;
  /** Sends one line to the client, and resolves when the client can take more. */
  readonly write: (event: unknown) => Promise<void>;
  readonly signal: AbortSignal;
}

export interface Gathered {
  readonly answered: readonly string[];
  /** The regions that failed. `rows` is the number of their rows that had already been forwarded. */
  readonly missing: readonly { readonly region: string; readonly reason: string; readonly rows: number }[];
  /** The query's own error, if no region could run it. */
  readonly error: AppError | undefined;
}

/** Errors that depend on the agent, so that another one may succeed. */
const AGENT_SPECIFIC_ERRORS: ReadonlySet<string> = new Set(["agent-unreachable", "too-many", "not-ready"]);

export async function fanOutQuery(options: ScatterOptions): Promise<Gathered> {
  const { targets, deadlineMs } = options;
  const signal = AbortSignal.any([options.signal, deadlineSignal(deadlineMs)]);
  const merger = new RowMerger(options.write);
  const failureByTarget = await Promise.all(
    targets.map(async (target) => queryRegion(target, options, merger, signal)),
  );
  const missing = failureByTarget.flatMap((outcome) => outcome ?? []);
  const sqlErrors = missing.map(({ error }) => error).filter(({ code }) => code.startsWith("sql-"));
  return {
    answered: targets.filter((_, i) => failureByTarget[i] === undefined).map(({ region }) => region),
    missing: missing.map(({ region, error, rows }) => ({ region, reason: error.message, rows })),
    error: missing.length > 0 && sqlErrors.length === targets.length ? sqlErrors[0] : undefined,
  };
}

interface Failed {
  readonly region: string;
  readonly error: AppError;
  /** How many of the region's rows were forwarded before the error. */
  readonly rows: number;
}

/** Forwards one region's rows. Returns the failure, or undefined if the region's response was complete. */
async function queryRegion(
  { region, link }: Target,
  { statement, deadlineMs }: ScatterOptions,
  merger: RowMerger,
  signal: AbortSignal,
): Promise<Failed | undefined> {
  const path = `/v1/queries?timeout=${Math.max(1, Math.ceil(deadlineMs / 1000))}`;
  // Starts the query at one agent, and waits for the first event. `superseded` aborts if another agent responds first.
  const begin = async (api: string, superseded: AbortSignal): Promise<QueryEvents> => {
    const options = {
      method: "POST",
      body: statement,
      timeoutMs: 0,
      signal: AbortSignal.any([signal, superseded]),
    } as const;
    const events = new PatinaClient(api, { cluster: region }).events(path, options);
    const first = await events.next();
    if (first.done === true) throw new AppError("agent-unreachable", "its answer was cut off");
    return startingWith(throwIfError(first.value), events);
  };
  // Only `begin` is retried at another agent. Once rows have been forwarded, a retry would send them twice.
  const isOfOneAgent = (thrown: unknown): boolean =>
    !signal.aborted && AGENT_SPECIFIC_ERRORS.has(asAppError(thrown).code);
  try {
    await merger.forward(region, await requestAny(link, begin, { isOfOneAgent }));
    return undefined;
  } catch (thrown) {
    const error = signal.aborted
      ? new AppError("sql-deadline", `no answer within ${deadlineMs} ms`)
      : asAppError(thrown);
    return { region, error, rows: merger.forwardedCount(region) };
  }
}

async function* startingWith(first: QueryEvent, rest: QueryEvents): QueryEvents {
  try {
    yield first;
    yield* rest;
  } finally {
    await rest.return();
  }
}
