/**
 * Delivers expired timers to the replication logic (`Agent`). Most timers simply wait in the agent's input queue. The
 * timer `marks`, which measures replication lag, may skip the queue. The timer `sync`, which starts a round of
 * anti-entropy with a peer, may also have to wait for the disk.
 */
import type { Agent, AgentTimer, Input } from "@patina/replication";
import { systemNow } from "@patina/system";
import type { LogFlusher } from "./io/log-flusher.ts";
import type { StepRunner } from "./step-runner.ts";

export class TimerInputs {
  /** Flushes SQLite's write-ahead log in a background thread. `AgentDriver` sets it during startup. */
  flusher: LogFlusher | undefined;
  readonly #agent: Agent;
  /**
   * Passes an input to the agent at once (`runNow`) or through the queue (`enqueue`). `queue.enqueue` puts a function
   * into the same queue.
   */
  readonly #steps: StepRunner;

  constructor(agent: Agent, steps: StepRunner) {
    this.#agent = agent;
    this.#steps = steps;
  }

  deliver(timer: AgentTimer): void {
    const input = { kind: "wake", timer } as const;
    if (timer.kind === "marks") this.#measureReplicationLag(input);
    else if (timer.kind === "sync") this.#steps.queue.enqueue(() => this.#startAntiEntropyRound(input));
    else this.#steps.enqueue(input);
  }

  /**
   * Delivers `marks` ahead of the queue, because lookups are served while the queue waits, and must know that the
   * replica has become stale. The queue waits during a user's long transaction, for example. After a step that has
   * stalled the thread, it also yields to all the requests that have arrived meanwhile.
   */
  #measureReplicationLag(input: Input): void {
    // A restarted agent defers local writes until peers confirm that its database is not an old copy. Any timer may
    // make the agent commit those writes, so in that state even `marks` must wait for the database.
    const mustWait = this.#steps.queue.hasExclusiveWork && this.#agent.defersWrites;
    if (mustWait) this.#steps.enqueue(input);
    else this.#steps.runNow(input);
  }

  /**
   * Delivers `sync`, once the timer has reached the front of the queue. Some rounds flush the log to disk, which would
   * block the main thread. Before such a round, the background thread flushes the log.
   */
  #startAntiEntropyRound(input: Input): void {
    const steps = this.#steps;
    const now = systemNow();
    const needsDiskFlush = !steps.isStopped && this.#agent.wouldSyncDiskAt(now);
    if (needsDiskFlush) void this.flusher?.flushBefore(() => steps.runNow(input), steps.queue);
    else steps.runNow(input, now);
  }
}
