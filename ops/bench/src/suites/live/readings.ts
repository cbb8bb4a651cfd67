/** What one round has measured, and the rounds together. */
import { Arrivals } from "../../meters/arrivals.ts";
import { pacedLatencies } from "../../pacing.ts";
import type { Measured } from "../../report.ts";
import { percentile } from "../../rounds.ts";
import type { SqlClient, SqlStatement } from "../../subjects/sql-client.ts";

export type Reading = readonly [name: string, unit: string, value: number];

/** Readings of one name become one figure. */
export function measuredOf(readings: readonly Reading[], prefix = ""): Measured[] {
  return [...new Map(readings.map(([name, unit]) => [name, unit]))].map(([name, unit]) => {
    return {
      name: prefix + name,
      unit,
      values: readings.filter(([other]) => other === name).map(([, , value]) => value),
    };
  });
}

export function spreadOf(name: string, timesMs: readonly number[]): Reading[] {
  return [50, 99].map((p) => [`${name}, p${p}`, "ms", percentile(timesMs, p / 100)]);
}

/** Writes rising numbers at one agent, and times their arrival at the subscribers of another. */
export class NumberedWrites {
  readonly #writer: SqlClient;
  readonly #arrivals = new Arrivals();
  #last = 0;
  readonly onSeen = (n: number): void => this.#arrivals.onSeen(n);

  constructor(writer: SqlClient) {
    this.#writer = writer;
  }

  /** Resolves with the time of the arrival. */
  async deliver(statementOf: (n: number) => SqlStatement, acknowledgedMs: number[] = []): Promise<number> {
    const [seen, sentMs] = [this.#arrivals.of(++this.#last), performance.now()];
    await this.#writer.transact([statementOf(this.#last)]);
    acknowledgedMs.push(performance.now() - sentMs);
    return seen;
  }

  async paced(
    statementOf: (n: number) => SqlStatement,
    rate: number,
    seconds: number,
  ): Promise<Record<"seenMs" | "acknowledgedMs", number[]>> {
    const acknowledgedMs: number[] = [];
    return {
      seenMs: await pacedLatencies(async () => this.deliver(statementOf, acknowledgedMs), rate, seconds),
      acknowledgedMs,
    };
  }
}
