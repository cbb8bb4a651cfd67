/**
 * Implements the client's `live`, which yields the rows of a SELECT now and after every change. The first request
 * creates a subscription at an agent, which streams the rows and then numbered changes. After a disconnect, the query
 * resumes from the last change, or starts over if the agent does not know the subscription.
 */
import type { Ask } from "./agents.js";
import { PatinaError } from "./patina-error.js";
import { caughtUpHeaders, type Reader } from "./reading.js";
import { type LiveEvent, LiveRows } from "./rows.js";
import { follow, type Stream } from "./streams.js";
import type { Statement } from "./values.js";

/** A live query reconnects after these errors. The next request then either continues it, or fails permanently. */
const TRANSIENT_CODES = ["not-ready", "internal", "subscription-unknown"];

export async function* live<Row>(reader: Reader, statement: Statement): AsyncGenerator<Row[], void, void> {
  const subscription = new Subscription(reader, statement);
  const { rows } = subscription;
  for await (const events of follow(reader, subscription)) {
    // Yield at the last `mark` event, where no transaction is half applied.
    const yieldAt = subscription.sendsMarks ? events.findLastIndex((event) => "mark" in event) : events.length - 1;
    for (const [at, event] of events.entries()) {
      rows.take(event);
      if (at === yieldAt && rows.hasChangedSinceLastCheck()) yield rows.objects<Row>();
      if ("error" in event) throwIfPermanent(event);
    }
  }
}

/** Tells `follow`, which reconnects after failures, which request starts or resumes the query. */
class Subscription implements Stream<LiveEvent> {
  readonly rows = new LiveRows();
  /** Whether the connected agent sends `mark` events. Agents of earlier releases do not. */
  sendsMarks = false;
  readonly #statement: Statement;
  readonly #headers: Readonly<Record<string, string>>;
  /** The id that the agent has given to the query. */
  #id: string | undefined;

  constructor(reader: Reader, statement: Statement) {
    this.#statement = statement;
    this.#headers = caughtUpHeaders(reader);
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
