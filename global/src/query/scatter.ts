/**
 * Runs one SQL query in many regions in parallel, for `/v1/queries?scope=` on a router. Rows are forwarded to the
 * client as they arrive, each with its region, and the result lists the regions that responded and those that did not.
 * A region that is down, is slow or returns different columns does not affect the others.
 */
import { AppError, asAppError, messageOf } from "@patina/base";
import { deadlineSignal, errorOf, PatinaClient } from "@patina/api";
import { requestAny } from "@patina/view-io";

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

export async function scatter(options: ScatterOptions): Promise<Gathered> {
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
  const begin = async (api: string, superseded: AbortSignal): Promise<Events> => {
    const options = {
      method: "POST",
      body: statement,
      timeoutMs: 0,
      signal: AbortSignal.any([signal, superseded]),
    } as const;
    const events = new PatinaClient(api).events(path, options);
    const first = await events.next();
    if (first.done === true) throw new AppError("agent-unreachable", "its answer was cut off");
    return startingWith(checked(first.value), events);
  };
  // Only `begin` is retried at another agent. Once rows have been forwarded, a retry would send them twice.
  const isOfOneAgent = (thrown: unknown): boolean =>
    !signal.aborted && AGENT_SPECIFIC_ERRORS.has(asAppError(thrown).code);
  try {
    await merger.take(region, await requestAny(link, begin, { isOfOneAgent }));
    return undefined;
  } catch (thrown) {
    const error = signal.aborted
      ? new AppError("sql-deadline", `no answer within ${deadlineMs} ms`)
      : asAppError(thrown);
    return { region, error, rows: merger.rowsOf(region) };
  }
}

type Event = Record<string, unknown>;
type Events = AsyncGenerator<Event, void, void>;

async function* startingWith(first: Event, rest: Events): Events {
  try {
    yield first;
    yield* rest;
  } finally {
    await rest.return();
  }
}

/** Returns the event, or throws if it reports an error. */
function checked(event: Event): Event {
  const { error, ...more } = event;
  if (error !== undefined) throw errorOf({ ...more, detail: error }, messageOf(error));
  return event;
}

/** Merges the rows of all regions. The columns of the first region apply to all. */
class RowMerger {
  readonly #write: (event: unknown) => Promise<void>;
  readonly #rowsByRegion = new Map<string, number>();
  /** The first region's column names as JSON. Undefined until a region has sent them. */
  #columns: string | undefined;
  #rows = 0;

  constructor(write: (event: unknown) => Promise<void>) {
    this.#write = write;
  }

  rowsOf(region: string): number {
    return this.#rowsByRegion.get(region) ?? 0;
  }

  /** Forwards a region's rows. Throws if the region reports an error, has different columns, or breaks off. */
  async take(region: string, events: Events): Promise<void> {
    let isWhole = false;
    for await (const event of events) {
      // A response consists of the columns, then one `[rowNumber, values]` per row, and finally `eoq` (end of query).
      const { columns, row, eoq } = checked(event);
      if (columns !== undefined) await this.#onColumns(columns as readonly string[]);
      if (row !== undefined) await this.#onRow(region, (row as readonly [number, readonly unknown[]])[1]);
      isWhole ||= eoq !== undefined;
    }
    if (!isWhole) throw new AppError("agent-unreachable", "its answer was cut off");
  }

  async #onColumns(columns: readonly string[]): Promise<void> {
    const text = JSON.stringify(columns);
    if (this.#columns === undefined) {
      this.#columns = text;
      await this.#write({ columns: ["region", ...columns] });
    } else if (this.#columns !== text) throw new AppError("schema-conflict", `its columns are ${columns.join(", ")}`);
  }

  async #onRow(region: string, values: readonly unknown[]): Promise<void> {
    this.#rowsByRegion.set(region, this.rowsOf(region) + 1);
    await this.#write({ row: [++this.#rows, [region, ...values]] });
  }
}
