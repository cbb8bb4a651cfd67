/**
 * Delivers expired timers to the replication logic (`Agent`). A timer waits in the queue like any other input, with two
 * exceptions: `marks`, which measures replication lag, and `sync`, which starts a round of anti-entropy with a peer.
 */
import type { Agent, AgentTimer, Input } from "@patina/replication";
import { systemNow } from "@patina/system";
import type { LogFlusher } from "./io/log-flusher.js";
import type { StepRunner } from "./step-runner.js";

export class TimerInputs {
  /** Flushes SQLite's write-ahead log in a background thread. `AgentDriver` sets it during startup. */
  flusher: LogFlusher | undefined;
  readonly #agent: Agent;
  /** Passes an input to the agent at once (`runNow`), or in its turn (`enqueue`). Its `queue` takes any function. */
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
   * The queue is held while other work, such as a user's long transaction, needs the database to itself. The agent must
   * still notice that its replica is becoming stale. Measuring lag writes nothing, so it can skip the queue.
   */
  #measureReplicationLag(input: Input): void {
    // The exception is a restarted agent that still defers local writes, because any timer may make it commit them.
    const skipsQueue = this.#steps.queue.isHeld && !this.#agent.defersWrites;
    if (skipsQueue) this.#steps.runNow(input);
    else this.#steps.enqueue(input);
  }

  /**
   * Runs when the timer's turn has come. Some rounds sync the database to disk (`syncsAt`), which would block the main
   * thread. The background thread then flushes the log first, and the round runs afterwards.
   */
  #startAntiEntropyRound(input: Input): void {
    const steps = this.#steps;
    const now = systemNow();
    const needsDiskFlush = !steps.isStopped && this.#agent.syncsAt(now);
    if (needsDiskFlush) void this.flusher?.flushBefore(() => steps.runNow(input), steps.queue);
    else steps.runNow(input, now);
  }
}
