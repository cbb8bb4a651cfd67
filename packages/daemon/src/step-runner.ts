/**
 * Feeds inputs, such as received frames and timers, to the replication logic. That logic, the class `Agent`, does no
 * I/O, and returns effects instead, such as "send these bytes". One input with its effects is a _step_.
 */
import type { Agent, Effect, Input } from "@patina/replication";
import { systemNow } from "@patina/system";
import { InputQueue } from "./io/input-queue.ts";
import type { BlackBox } from "./membership/black-box.ts";

/** Is called after every step. Observers only record what happened, for example in metrics. */
export type StepObserver = (input: Input, effects: readonly Effect[]) => void;

interface StepRunnerParts {
  readonly agent: Agent;
  /** Shared memory from which a watchdog thread can read the current step. */
  readonly blackBox: BlackBox;
  readonly perform: (effect: Effect) => void;
  /** Receives the factor by which periodic work must slow down because the host is overloaded. */
  readonly onSlowdown: (factor: number) => void;
}

export class StepRunner {
  readonly queue = new InputQueue();
  readonly observers = new Set<StepObserver>();
  /** Once this is set, all inputs are ignored. */
  isStopped = false;
  readonly #parts: StepRunnerParts;

  constructor(parts: StepRunnerParts) {
    this.#parts = parts;
  }

  /** Queues an input behind the earlier ones. */
  enqueue(input: Input): void {
    if (this.isStopped) return;
    const queuedBytes = input.kind === "stream-frame" ? input.bytes.length : 0;
    this.queue.enqueue(() => this.runNow(input), queuedBytes);
  }

  runNow(input: Input, now = systemNow()): void {
    if (this.isStopped) return;
    const { agent, blackBox, perform, onSlowdown } = this.#parts;
    recordForWatchdog(blackBox, input);
    if (input.kind === "slowdown") onSlowdown(input.factor);
    const effects = agent.handle(input, now);
    for (const effect of effects) perform(effect);
    for (const observer of this.observers) observer(input, effects);
  }
}

/** Lets the watchdog report the input if its step blocks the thread. */
function recordForWatchdog(blackBox: BlackBox, input: Input): void {
  if (input.kind === "stream-frame") blackBox.noteStep(`frame of ${input.stream}`, input.bytes);
  else blackBox.noteStep(input.kind === "wake" ? `wake: ${input.timer.kind}` : input.kind);
}
