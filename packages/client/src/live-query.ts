/**
 * Implements the client's `live`, which yields the rows of a SELECT now and after every change. The first request
 * creates a subscription at an agent, which streams the rows and then numbered changes. After a disconnect, the query
 * resumes from the last change, or starts over if the agent does not know the subscription.
 */
import type { Ask } from "./agents.ts";
import type { ClientSettings } from "./calls.ts";
import { PatinaError } from "./patina-error.ts";
import { caughtUpHeaders, objectOf } from "./reading.ts";
import { follow, type Stream } from "./streams.ts";
import type { Statement } from "./values.ts";

type Cells = readonly unknown[];

/**
 * The agent first sends the columns, the rows and `eoq` (end of query), and then an event for each changed row. A row's
 * rank is its position in the query's order.
 */
type LiveEvent =
  | { readonly columns: readonly string[] }
  | { readonly row: readonly [id: number, cells: Cells, rank?: number] }
  | { readonly eoq: { readonly change_id?: number } }
  | {
      readonly change: readonly [
        kind: "insert" | "update" | "delete",
        id: number,
        cells: Cells,
        change: number,
        rank?: number,
      ];
    }
  /** Marks a point at which no transaction is half applied. `take` ignores it; the caller yields the rows there. */
  | { readonly mark: true }
  | { readonly error: string; readonly code?: string; readonly hint?: string };

/** A live query reconnects after these errors. The next request then either continues it, or fails permanently. */
const TRANSIENT_CODES = ["not-ready", "internal", "subscription-unknown"];

export async function* live<Row>(settings: ClientSettings, statement: Statement): AsyncGenerator<Row[], void, void> {
  const subscription = new Subscription(settings, statement);
  const { rows } = subscription;
  for await (const events of follow(settings, subscription)) {
    // Yield at the last `mark` event, where no transaction is half applied.
    const yieldAt = subscription.sendsMarks ? events.findLastIndex((event) => "mark" in event) : events.length - 1;
    for (const [at, event] of events.entries()) {
      rows.take(event);
      if (at === yieldAt && rows.hasChangedSinceLastCheck()) yield rows.objects<Row>();
      if ("error" in event) throwIfPermanent(event);
    }
  }
}

/** Builds the request that starts or resumes the query. */
class Subscription implements Stream<LiveEvent> {
  readonly rows = new LiveRows();
  /** Whether the connected agent has promised `mark` events. Waiting for them without that would hang. */
  sendsMarks = false;
  readonly #statement: Statement;
  readonly #headers: Readonly<Record<string, string>>;
  /** The id that the agent has given to the query. */
  #id: string | undefined;

  constructor(settings: ClientSettings, statement: Statement) {
    this.#statement = statement;
    this.#headers = caughtUpHeaders(settings);
  }

  next(): Ask {
    const headers = this.#headers;
    const canResume = this.#id !== undefined && this.rows.lastChange > 0;
    if (canResume) return { path: `/v1/subscriptions/${this.#id}?marks=true&from=${this.rows.lastChange}`, headers };
    return { path: "/v1/subscriptions?marks=true&ordered=true", method: "POST", body: this.#statement, headers };
  }

  onOpen(responseHeaders: Headers): void {
    const id = responseHeaders.get("corro-query-id") ?? undefined;
    if (id !== this.#id) this.rows.lastChange = 0; // Change numbers are valid only within one query.
    this.#id = id;
    this.sendsMarks = responseHeaders.has("patina-marks");
  }

  read(events: readonly unknown[]): LiveEvent[] {
    return events as LiveEvent[];
  }

  /** If the agent has forgotten the query, clearing its id makes the next request start it again there. */
  tryToFixRequest({ code }: PatinaError): boolean {
    const isForgotten = code === "subscription-unknown" && this.#id !== undefined;
    if (isForgotten) this.#id = undefined;
    return isForgotten;
  }
}

function throwIfPermanent({ code = "sql-error", error, hint }: Extract<LiveEvent, { error: string }>): void {
  // `lagged` means that this client has fallen too far behind, which reconnecting fixes.
  if (!TRANSIENT_CODES.includes(code) && !error.startsWith("lagged"))
    throw new PatinaError(code, error, { status: 400, hint });
}

/** The query's current result. */
class LiveRows {
  #columns: readonly string[] = [];
  readonly #rows = new Map<number, { readonly cells: Cells; readonly rank: number }>();
  #hasInitialRows = false;
  /** The rows that the consumer last received, as JSON. Undefined before the first result. */
  #lastYielded: string | undefined;
  /** The number of the last change, or 0 until the initial rows are complete. */
  lastChange = 0;

  take(event: LiveEvent): void {
    if ("columns" in event) {
      this.#columns = event.columns;
      this.#rows.clear();
      this.#hasInitialRows = false;
      this.lastChange = 0;
    } else if ("row" in event) {
      const [id, cells, rank = 0] = event.row;
      this.#rows.set(id, { cells, rank });
    } else if ("eoq" in event) {
      this.#hasInitialRows = true;
      this.lastChange = event.eoq.change_id ?? 0;
    } else if ("change" in event) {
      const [kind, id, cells, changeNumber, rank = 0] = event.change;
      if (kind === "delete") this.#rows.delete(id);
      else this.#rows.set(id, { cells, rank });
      this.lastChange = changeNumber;
    }
  }

  /**
   * Whether the rows are complete, and have changed since the last call. After a reconnect, the same rows may arrive
   * again.
   */
  hasChangedSinceLastCheck(): boolean {
    if (!this.#hasInitialRows) return false;
    const text = JSON.stringify(this.#sorted());
    const hasChanged = text !== this.#lastYielded;
    this.#lastYielded = text;
    return hasChanged;
  }

  objects<T>(): T[] {
    return this.#sorted().map((cells) => objectOf<T>(this.#columns, cells));
  }

  #sorted(): Cells[] {
    return [...this.#rows.values()].sort((a, b) => a.rank - b.rank).map(({ cells }) => cells);
  }
}
