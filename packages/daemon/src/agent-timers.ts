/**
 * Runs the timers of the replication logic. Most are plain timeouts.
 *
 * Two timers start periodic _rounds_: `sync` asks a peer for missing changes, and `marks` measures replication lag. The
 * process already wakes up once a second for its other periodic work, so a round that is due in about a second fires at
 * that tick, which saves a wake-up. Agents tick at different moments, so a cluster's rounds are still spread out.
 */
import type { AgentTimer } from "@patina/replication";

export class AgentTimers {
  readonly #onFired: (timer: AgentTimer) => void;
  readonly #timeouts = new Set<NodeJS.Timeout>();
  readonly #roundsAtNextTick = new Set<"sync" | "marks">();

  constructor(onFired: (timer: AgentTimer) => void) {
    this.#onFired = onFired;
  }

  schedule(timer: AgentTimer, afterMs: number): void {
    const isRound = timer.kind === "sync" || timer.kind === "marks";
    const isDueInAboutASecond = Math.round(afterMs / 1000) === 1;
    if (isRound && isDueInAboutASecond) this.#roundsAtNextTick.add(timer.kind);
    else this.#after(afterMs, () => this.#onFired(timer));
  }

  /** Fires the rounds that are due. Call it every second. */
  tick(): void {
    const due = [...this.#roundsAtNextTick];
    this.#roundsAtNextTick.clear();
    for (const kind of due) this.#onFired({ kind });
  }

  cancelTimeouts(): void {
    for (const timeout of this.#timeouts) clearTimeout(timeout);
  }

  #after(delayMs: number, work: () => void): void {
    // `setTimeout` waits at least a millisecond, which would add up when a flood of changes is applied in many steps.
    if (delayMs === 0) return void setImmediate(work);
    const timer = setTimeout(() => {
      this.#timeouts.delete(timer);
      work();
    }, delayMs);
    this.#timeouts.add(timer);
  }
}
