/**
 * Follows a live query of one agent. It is cut off again and again, and resumes after the last change that it has seen. No
 * change may be lost or repeated, and at the end it must know exactly the rows of the table.
 */
import { setTimeout as delay } from "node:timers/promises";
import { errorOf } from "@patina/api";
import { AppError, type Rng } from "@patina/base";
import type { Agent } from "../agents.ts";
import { COLUMNS, type Row, rowOf, type Rows } from "./client.ts";

const SQL = `SELECT ${COLUMNS.join(", ")} FROM machines`;
const STAYS_MS = { from: 1000, to: 15_000 };
const AWAY_MS = { from: 0, to: 8000 };
const RETRY_MS = 300;

type Change = readonly [kind: "insert" | "update" | "delete", row: number, cells: string[], id: number];

export class Follower {
  readonly agent: Agent;
  readonly problems: string[] = [];
  /** Number of times the follower has resumed after a change, and has started over because the agent told it to. */
  readonly counts = { resumed: 0, startedOver: 0 };
  readonly #rng: Rng;
  readonly #rows = new Map<number, Row>();
  /** Undefined until all rows have arrived. */
  #lastChange: number | undefined;
  #state: "is cut off at times" | "stays" | "ends" = "is cut off at times";
  #connection = new AbortController();
  #following: Promise<void> = Promise.resolve();

  constructor(agent: Agent, rng: Rng) {
    this.agent = agent;
    this.#rng = rng;
  }

  start(): void {
    this.#state = "is cut off at times";
    this.#following = this.#follow();
  }

  /** No longer cuts the connection, so that the follower can receive the last changes. */
  stay(): void {
    this.#state = "stays";
  }

  async end(): Promise<void> {
    this.#state = "ends";
    this.#connection.abort();
    await this.#following;
  }

  /** Describes the first difference from these rows; undefined if the follower knows exactly them. */
  differenceFrom(rows: Rows): string | undefined {
    const known = new Map([...this.#rows.values()].map((row) => [row.id, row]));
    for (const [id, row] of rows) {
      const seen = known.get(id);
      if (JSON.stringify(seen) !== JSON.stringify(row))
        return `${id} is ${seen === undefined ? "unknown" : `known with ${seen.role}`}, and has ${row.role}`;
    }
    const more = [...known.keys()].find((id) => !rows.has(id));
    if (more !== undefined) return `${more} is known, and gone`;
    return known.size === this.#rows.size ? undefined : "a row is known twice";
  }

  async #follow(): Promise<void> {
    while (this.#state !== "ends") {
      this.#connection = new AbortController();
      const { signal } = this.#connection;
      const timer = setTimeout(
        () => {
          if (this.#state === "is cut off at times") this.#connection.abort();
        },
        this.#rng.between(STAYS_MS.from, STAYS_MS.to),
      );
      try {
        await this.#read(signal);
      } catch (thrown) {
        if (!signal.aborted) this.#onError(thrown);
      }
      clearTimeout(timer);
      const isAway = signal.aborted && this.#state === "is cut off at times";
      await delay(isAway ? this.#rng.between(AWAY_MS.from, AWAY_MS.to) : RETRY_MS);
    }
  }

  async #read(signal: AbortSignal): Promise<void> {
    const path = this.#lastChange === undefined ? "/v1/subscriptions" : `/v1/subscriptions?from=${this.#lastChange}`;
    if (this.#lastChange === undefined) this.#rows.clear();
    else this.counts.resumed++;
    for await (const event of this.agent.client.events(path, { method: "POST", body: SQL, timeoutMs: 0, signal })) {
      if (event["error"] !== undefined) throw errorOf({ ...event, detail: event["error"] }, "the query has ended");
      if (event["row"] !== undefined) this.#onRow(event["row"] as [number, string[]]);
      if (event["eoq"] !== undefined) this.#lastChange = (event["eoq"] as { change_id: number }).change_id;
      if (event["change"] !== undefined) this.#onChange(event["change"] as Change);
    }
  }

  #onRow([row, cells]: readonly [number, string[]]): void {
    this.#rows.set(row, rowOf(cells));
  }

  #onChange([kind, row, cells, id]: Change): void {
    if (id !== (this.#lastChange ?? 0) + 1)
      this.problems.push(`${this.agent.name}: change ${id} followed ${this.#lastChange}`);
    if (this.#rows.has(row) !== (kind !== "insert"))
      this.problems.push(`${this.agent.name}: ${kind} of ${cells[0]} does not fit the rows before`);
    this.#lastChange = id;
    if (kind === "delete") this.#rows.delete(row);
    else this.#rows.set(row, rowOf(cells));
  }

  /** The agent no longer has the changes since the last one, and says so. Any other error ends only the connection. */
  #onError(thrown: unknown): void {
    if (!(thrown instanceof AppError)) throw thrown;
    if (thrown.code !== "subscription-unknown") return;
    this.#lastChange = undefined;
    this.counts.startedOver++;
  }
}
