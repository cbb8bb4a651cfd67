/**
 * Runs users' SQL transactions under a deadline and a memory limit, although the main thread cannot interrupt SQLite.
 *
 * A transaction runs in the main thread, and shares a commit with other writes, if it is so simple that the database
 * can count the rows that it visits. Any other transaction, or one that turns out to be too costly, gets a trial run in
 * a child process that can be killed. This file calls that a _rehearsal_:
 *
 * 1. It waits for the previous rehearsal, and then all other writes are paused.
 * 2. The child process runs the statements, records the changed rows, and rolls back.
 * 3. The main thread commits those rows, and other writes resume.
 *
 * The main thread does not run the SQL again, because `random()` or the time could make a second run costly.
 */
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, type Statement, type WriteOutcome } from "@patina/base";
import type { Requester, ReaderPool, RunTrial } from "@patina/queries";
import { monotonicMs } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";
import { commitDeadline } from "./commit-deadline.ts";

/**
 * After a rehearsal that took more than `LONG_MS`, the next one waits for this share of its duration, so that
 * replication can catch up.
 */
const REST_SHARE = 0.25;
const LONG_MS = 100;

export class UserWrites {
  readonly #driver: AgentDriver;
  readonly #rehearsalPool: ReaderPool;
  readonly #runMs: number;
  /** The monotonic time at which the rest after a long rehearsal ends. */
  #nextRehearsalMs = 0;
  /** Tells the database when the simple transactions of one commit have blocked the main thread for too long. */
  readonly #isCommitLate = commitDeadline();
  /**
   * The previous rehearsal, for which the next one waits. The pool's queue is not enough, because a killed process
   * frees its place in the pool immediately, but releases SQLite's write lock a moment later.
   */
  #previousRehearsal: Promise<unknown> = Promise.resolve();

  /** `rehearsalPool` has a single process. `runMs` is how long a rehearsal may keep all other writes waiting. */
  constructor(driver: AgentDriver, rehearsalPool: ReaderPool, runMs: number) {
    this.#driver = driver;
    this.#rehearsalPool = rehearsalPool;
    this.#runMs = runMs;
  }

  /** Runs the statements as one transaction. If it exceeds a limit, the outcome is `sql-deadline` or `sql-memory`. */
  async write(statements: readonly Statement[], client: Requester): Promise<WriteOutcome> {
    const driver = this.#driver;
    if (driver.database.canRunOnMainThread(statements)) {
      const outcome = await driver.write({ kind: "statements", statements, isLate: this.#isCommitLate });
      // Here, `sql-deadline` means that the transaction was too costly for the main thread, so it is rehearsed instead.
      if (outcome.ok || outcome.error.code !== "sql-deadline") return outcome;
    }
    // A restarted agent defers writes for a while. Wait here, so that this does not count against the deadline.
    if (driver.agent.defersWrites) await driver.earlierWrites();
    try {
      // `withTrialRunner` waits for the child process, and passes the function that runs statements in it.
      return await this.#rehearsalPool.withTrialRunner(async (rehearse) => this.#enqueue(statements, rehearse), client);
    } catch (thrown) {
      return { ok: false, error: asAppError(thrown) };
    }
  }

  /** Starts a rehearsal once the previous one has succeeded or failed. */
  #enqueue(statements: readonly Statement[], rehearse: RunTrial): Promise<WriteOutcome> {
    const outcome = this.#previousRehearsal.then(async () => this.#rehearseAndCommit(statements, rehearse));
    this.#previousRehearsal = outcome.catch(() => undefined);
    return outcome;
  }

  /** Rehearses the transaction while all other writes wait, and then commits the rows that it changed. */
  async #rehearseAndCommit(statements: readonly Statement[], rehearse: RunTrial): Promise<WriteOutcome> {
    if (this.#nextRehearsalMs > monotonicMs()) await delay(this.#nextRehearsalMs - monotonicMs());
    const beganMs = monotonicMs();
    let rowsAffected: readonly number[] = [];
    try {
      // `writeAlone` pauses other writes, and commits what the callback returns: generated statements that store the
      // recorded rows. Its signal aborts the rehearsal if too much other work queues up.
      const outcome = await this.#driver.writeAlone(async (queueFullSignal) => {
        const rehearsed = await rehearse(statements, this.#runMs, queueFullSignal);
        rowsAffected = rehearsed.rowsAffected;
        return { kind: "statements", statements: rehearsed.statements };
      });
      // Report the row counts of the user's statements, not those of the statements that wrote the recorded rows.
      return outcome.ok ? { ...outcome, rowsAffected } : outcome;
    } finally {
      const tookMs = monotonicMs() - beganMs;
      if (tookMs > LONG_MS) this.#nextRehearsalMs = monotonicMs() + tookMs * REST_SHARE;
    }
  }
}
