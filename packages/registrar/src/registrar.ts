/**
 * The registrar's main loop for one source of services, such as Docker. Each pass lists the services, combines them
 * with the results of their health checks, and updates their rows in the `machines` table. A pass runs after every
 * change, and at least every 30 seconds.
 *
 * While passes succeed, the registrar renews a lease that tells the agent that the rows are current. If the source or
 * the agent is down, the rows stay as they are, but the lease is no longer renewed. The agent is told why the source
 * cannot be read.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { PassWaiters } from "./pass-waiters.ts";
import { RowSync, type RowSyncOptions } from "./row-sync.ts";
import { UnreadableSource } from "./unreadable-source.ts";

export interface RegistrarOptions extends RowSyncOptions {
  /** Whether an error should make the registrar exit. All other errors are retried. */
  readonly isFatal?: (thrown: unknown) => boolean;
}

/** A pass waits this long for more changes, because a deploy causes several events for each container. */
const GATHER_MS = 50;
const FULL_PASS_EVERY_MS = 30_000;
const RETRY_AFTER_MS = 1000;

export class Registrar {
  readonly #options: RegistrarOptions;
  readonly #rowSync: RowSync;
  /** The Consul API requests that are waiting for their rows to be written. */
  readonly #waiters = new PassWaiters();
  #previousProblems = new Set<string>();
  /** Aborting this ends the pause before the next pass. */
  #woken = new AbortController();

  constructor(options: RegistrarOptions) {
    this.#options = options;
    this.#rowSync = new RowSync(options);
    options.health.onChanged(this.wake);
    options.lease.onRestore(this.wake);
  }

  /** Asks for a pass. If one is running, another follows it. */
  readonly wake = (): void => this.#woken.abort();

  /** Asks for a pass, and resolves when it has succeeded or failed, or after a short timeout. */
  wakeAndWaitForPass(): Promise<void> {
    this.wake();
    return this.#waiters.wait();
  }

  async run(stop: AbortSignal): Promise<void> {
    const { lease, isFatal } = this.#options;
    stop.addEventListener("abort", this.wake);
    const renewing = this.#keepRenewingLease(stop);
    while (!stop.aborted) {
      const releaseWaiters = this.#waiters.passStarted();
      this.#woken = new AbortController();
      const { signal } = this.#woken;
      let problems: string[];
      let pauseMs = FULL_PASS_EVERY_MS;
      try {
        problems = await this.#rowSync.runPass(stop);
        this.#waiters.passSucceeded();
      } catch (thrown) {
        // Suspend the renewals, because the rows may now be out of date.
        lease.suspend(thrown instanceof UnreadableSource ? thrown.message : undefined);
        if (isFatal?.(thrown) === true) throw thrown;
        problems = [`the rows stay as they are, and their lease is not being renewed: ${messageOf(thrown)}`];
        pauseMs = RETRY_AFTER_MS;
      }
      this.#logNewProblems(new Set(problems));
      releaseWaiters();
      await delay(pauseMs, undefined, { signal }).catch(() => undefined); // `wake` ends the pause.
      // Gather further changes only if that delays no Consul API request.
      if (this.#waiters.isEmpty) await delay(GATHER_MS);
    }
    await renewing;
  }

  #keepRenewingLease(stop: AbortSignal): Promise<void> {
    const { lease, rows, say } = this.#options;
    let previousFailure: string | undefined;
    return lease.run(stop, (failure) => {
      if (failure !== undefined && failure !== previousFailure)
        say(`cannot renew the lease for the rows ${rows.pattern}: ${failure}`, "warning");
      if (failure !== undefined) this.wake(); // The agent may come back with different rows, as after losing its disk.
      previousFailure = failure;
    });
  }

  #logNewProblems(problems: Set<string>): void {
    const { say } = this.#options;
    for (const problem of problems) if (!this.#previousProblems.has(problem)) say(problem, "warning");
    this.#previousProblems = problems;
  }
}
