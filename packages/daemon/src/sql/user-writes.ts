/**
 * Holds users' transactions to a deadline and a memory limit. Those whose cost can be counted begin in the main thread and share its
 * commits. Any other, and one that counts too much, runs in a process that can be killed. The main thread then writes the rows that came of it.
 */
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, type Statement, type WriteOutcome } from "@patina/base";
import type { Asker, ReaderPool, Rehearse } from "@patina/queries";
import { monotonicMs } from "@patina/system";
import type { AgentDriver } from "../agent-driver.js";

/** For all counted transactions that share a commit. Those that are not done by then are undone, and run in the process. */
const COUNTED_MS = 2000;
/** After a long transaction, the next one waits for this part of its time, so that replication catches up. */
const REST_SHARE = 0.25;
const LONG_MS = 100;

export class UserWrites {
  readonly #driver: AgentDriver;
  readonly #writer: ReaderPool;
  readonly #runMs: number;
  #restsUntilMs = 0;
  #commitBeganMs: number | undefined;
  /** A killed process gives up its turn at once, and its lock a moment later. */
  #last: Promise<unknown> = Promise.resolve();

  /** `writer` has one process. `runMs` is how long a transaction may keep all other writes waiting. */
  constructor(driver: AgentDriver, writer: ReaderPool, runMs: number) {
    this.#driver = driver;
    this.#writer = writer;
    this.#runMs = runMs;
  }

  /** Like `AgentDriver.write`. The outcome may also be `sql-deadline` or `sql-memory`. */
  async write(statements: readonly Statement[], asker: Asker | undefined): Promise<WriteOutcome> {
    const driver = this.#driver;
    if (driver.store.isCountable(statements)) {
      const outcome = await driver.write({ kind: "statements", statements, isLate: this.#isLate });
      if (outcome.ok || outcome.error.code !== "sql-deadline") return outcome;
    }
    if (driver.agent.defersWrites) await driver.earlierWrites(); // The wait after a start is not the statement's fault.
    try {
      return await this.#writer.rehearsing(async (rehearse) => {
        const outcome = this.#last.then(async () => this.#writeAlone(statements, rehearse));
        this.#last = outcome.catch(() => undefined);
        return outcome;
      }, asker);
    } catch (thrown) {
      return { ok: false, error: asAppError(thrown) };
    }
  }

  /** A commit is synchronous, so it is over when a microtask runs. */
  readonly #isLate = (): boolean => {
    if (this.#commitBeganMs !== undefined) return monotonicMs() - this.#commitBeganMs > COUNTED_MS;
    this.#commitBeganMs = monotonicMs();
    queueMicrotask(() => (this.#commitBeganMs = undefined));
    return false;
  };

  async #writeAlone(statements: readonly Statement[], rehearse: Rehearse): Promise<WriteOutcome> {
    if (this.#restsUntilMs > monotonicMs()) await delay(this.#restsUntilMs - monotonicMs());
    const beganMs = monotonicMs();
    let rowsAffected: readonly number[] = [];
    try {
      const outcome = await this.#driver.writeAlone(async (full) => {
        const rehearsed = await rehearse(statements, this.#runMs, full);
        rowsAffected = rehearsed.rowsAffected;
        return { kind: "statements", statements: rehearsed.statements };
      });
      return outcome.ok ? { ...outcome, rowsAffected } : outcome;
    } finally {
      const tookMs = monotonicMs() - beganMs;
      if (tookMs > LONG_MS) this.#restsUntilMs = monotonicMs() + tookMs * REST_SHARE;
    }
  }
}
