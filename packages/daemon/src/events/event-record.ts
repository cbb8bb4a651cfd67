/**
 * Writes and reads the cluster's event log, the replicated record of who did what, which `patina events` shows. An
 * event has one row for the start of an action, such as a drain, and one for its outcome. If an event cannot be
 * written, the action still goes ahead. Only `report` throws in that case; the other methods log the failure.
 *
 * A client can mark several requests as one _operation_ by sending the same operation id with each. Such requests
 * share an event, so a drain that fails and is then retried appears once, with the outcome of the retry. The
 * client chooses the id, so a request that has a new effect never shares an event that is already done.
 *
 * Each event also goes to the agent's own log, from which no caller can displace it.
 */
import { createHash } from "node:crypto";
import type { Actor, RecordedAction, ActionOutcome, EventsPort } from "@patina/api";
import { messageOf, type RowWrite } from "@patina/base";
import {
  eventEndRow,
  type EventFilter,
  type EventStart,
  eventStartRow,
  readEvent,
  readEvents,
  type StoredEvent,
  surplusEventDeletions,
} from "@patina/database";
import { newDbId, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import type { AgentDriver } from "../agent-driver.ts";
import { RunningTotals } from "./running-totals.ts";

/**
 * How long an action waits for its event to be written. An agent that has restarted without peers defers its writes;
 * the event then stays queued, and the action goes ahead.
 */
const WRITTEN_WITHIN_MS = 1000;
/** Requests with the same operation id share one event for at most this long, in case a client never changes the id. */
const OPERATION_MS_MAX = 24 * 3_600_000;
/** A retry shares the event of a failed attempt for this long. A later retry would be recorded with too early a time. */
const RETRY_MS_MAX = 600_000;
/** Callers choose some of an event's texts, so the log line truncates each of them. */
const LOGGED_CHARS_MAX = 300;

/** The actor of the actions that agents take automatically. */
export const PATINA: Actor = { caller: { name: "patina" } };

/** A failure can be replaced by the outcome of a retry. A success is final, unless a running total is updated. */
type WriteMode = "keep-success" | "replace-success";

export class EventRecord implements EventsPort {
  readonly #driver: Pick<AgentDriver, "database" | "write">;
  readonly #agentName: string;
  readonly #log: Pick<Logger, "info" | "warn">;
  readonly #totals = new RunningTotals();
  readonly #read: Parameters<typeof readEvents>[0] = (sql, params) => this.#driver.database.read(sql, params);

  constructor(driver: Pick<AgentDriver, "database" | "write">, agent: string, log: Pick<Logger, "info" | "warn">) {
    this.#driver = driver;
    this.#agentName = agent;
    this.#log = log;
  }

  list(filter: EventFilter): ReturnType<EventsPort["list"]> {
    return readEvents(this.#read, filter).map(toApiEvent);
  }

  /** Records the start of an action, runs `work`, and then records whether it has succeeded. */
  async runAndRecord<T>(
    actor: Actor,
    recorded: RecordedAction,
    work: () => Promise<T> | T,
    detailOf?: (result: T) => string,
  ): Promise<T> {
    const start = this.#newStart(actor, recorded);
    await this.#tryWrite(start);
    let result: T;
    try {
      result = await work();
    } catch (thrown) {
      await this.#tryWrite(start, { outcome: "failed", detail: messageOf(thrown) });
      throw thrown;
    }
    await this.#tryWrite(start, { outcome: "done", detail: detailOf?.(result) });
    return result;
  }

  /**
   * Records an action, and returns the event's key. Without `end`, the event stays unfinished. Throws if the write
   * fails.
   */
  async report(actor: Actor, recorded: RecordedAction, end: ActionOutcome | undefined): Promise<string> {
    const start = this.#newStart(actor, { ...recorded, isIdempotent: true });
    await this.#write(start, end);
    return start.key;
  }

  /** Records an action that has already succeeded. A failed write is only logged. */
  async recordDone(actor: Actor, recorded: RecordedAction, detail?: string): Promise<void> {
    await this.#tryWrite(this.#newStart(actor, recorded), { outcome: "done", detail });
  }

  /**
   * Records a repeated action as one event with a running total of the table rows that it has affected. For example,
   * calls with 100 and then 50 rows leave one event that says "150 rows".
   */
  async recordRowCount(actor: Actor, recorded: RecordedAction, rows: number): Promise<void> {
    const newEvent = (): EventStart => ({ ...this.#newStart(actor, recorded), key: newDbId() });
    const total = this.#totals.findOrStart(actor, recorded, systemNow().monotonicMs, newEvent);
    total.rows += rows;
    // A batch that is retried row by row makes hundreds of calls at once, which one write can cover.
    total.lastWrite = total.lastWrite.then(async () => {
      if (total.writtenRows === total.rows) return;
      total.writtenRows = total.rows;
      await this.#tryWrite(total.start, { outcome: "done", detail: `${total.rows} rows` }, "replace-success");
    });
    await total.lastWrite;
  }

  /**
   * Records a finished event whose key and time are already known, such as a restore that this agent has applied. Never
   * throws.
   */
  async recordPastEvent(start: Omit<EventStart, "agent">, detail: string): Promise<void> {
    await this.#tryWrite({ ...start, agent: this.#agentName }, { outcome: "done", detail });
  }

  /** Builds the start of an event. `operation` is a query string such as `id=7f3a&user=ann&reason=upgrade`. */
  #newStart({ caller, from, operation }: Actor, { action, subject, isIdempotent = false }: RecordedAction): EventStart {
    const operationFields = new URLSearchParams(operation);
    const by = caller.name ?? "anonymous";
    const atMs = systemNow().wallMs;
    const [id, user, reason] = ["id", "user", "reason"].map((name) => operationFields.get(name) ?? undefined);
    // The hash includes the caller's name, so that no caller can finish or replace another caller's event.
    const key =
      id === undefined ? newDbId() : this.#sharedOrNewKey(hashOf([by, id, action, subject]), atMs, isIdempotent);
    return { key, atMs, action, subject, by, user, from, agent: this.#agentName, reason };
  }

  /** Returns the key that an operation's requests share, or a new random key if this request needs its own event. */
  #sharedOrNewKey(sharedKey: string, nowMs: number, isIdempotent: boolean): string {
    const stored = readEvent(this.#read, sharedKey);
    if (stored === undefined) return sharedKey;
    const ageMs = nowMs - stored.atMs;
    const mayShare = isIdempotent ? ageMs <= OPERATION_MS_MAX : stored.end?.outcome !== "done" && ageMs <= RETRY_MS_MAX;
    return mayShare ? sharedKey : newDbId();
  }

  /** Like `#write`, but only logs a failure, and waits for at most `WRITTEN_WITHIN_MS`. */
  async #tryWrite(start: EventStart, end?: ActionOutcome, mode: WriteMode = "keep-success"): Promise<void> {
    const written = this.#write(start, end, mode).catch((thrown: unknown) =>
      this.#log.warn({ event: { ...start, ...end }, error: messageOf(thrown) }, "cannot record an event"),
    );
    let timer: NodeJS.Timeout | undefined;
    await Promise.race([written, new Promise((resolve) => (timer = setTimeout(resolve, WRITTEN_WITHIN_MS)))]);
    clearTimeout(timer);
  }

  /** Writes the event's start unless it is already stored, and its outcome if `end` is given. */
  async #write(start: EventStart, end?: ActionOutcome, mode: WriteMode = "keep-success"): Promise<void> {
    const storedEvent = readEvent(this.#read, start.key);
    // The log has a size limit, so a new event may have to displace old ones.
    const rows: RowWrite[] =
      storedEvent === undefined ? [...surplusEventDeletions(this.#read), eventStartRow(start)] : [];
    const isStoredOutcomeFinal = mode === "keep-success" && storedEvent?.end?.outcome === "done";
    if (end !== undefined && !isStoredOutcomeFinal)
      rows.push(eventEndRow(start.key, { ...end, atMs: systemNow().wallMs }));
    if (rows.length === 0) return;
    const { key: event, by: who, from, action, subject, user, reason } = start;
    const fields = Object.entries({ event, who, from, action, subject, user, reason, ...end });
    const audit = Object.fromEntries(fields.map(([name, text]) => [name, text?.slice(0, LOGGED_CHARS_MAX)]));
    this.#log.info({ audit }, "an event for the event log");
    const outcome = await this.#driver.write({ kind: "rows", rows });
    if (!outcome.ok) throw outcome.error;
  }
}

function hashOf(parts: readonly string[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
}

function toApiEvent(event: StoredEvent): ReturnType<EventsPort["list"]>[number] {
  const { key: id, atMs, action, subject, by, user, from, agent, reason, end } = event;
  const ended = end && new Date(end.atMs).toISOString();
  const outcome = end?.outcome ?? ("unfinished" as const);
  const optionalFields = Object.entries({ user, from, agent, reason, ended, detail: end?.detail }).filter(
    ([, text]) => text !== undefined,
  );
  return { id, at: new Date(atMs).toISOString(), action, subject, by, outcome, ...Object.fromEntries(optionalFields) };
}
