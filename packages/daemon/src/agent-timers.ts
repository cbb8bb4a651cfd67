/**
 * Runs the timers that the replication logic asks `AgentDriver` for. Most are plain timeouts. The exceptions are two
 * periodic _rounds_: `sync` compares versions with a peer, and `marks` measures replication lag. A round that is due in
 * about a second fires at the one-second tick of all periodic work instead, which saves a wake-up. Agents tick at
 * different moments, so the rounds of a cluster are still spread out.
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
