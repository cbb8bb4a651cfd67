/**
 * The timer with which a busy member collects received changes for a few milliseconds, so that many of them share one
 * database transaction. The caller keeps the changes themselves.
 */
import type { ReplicaEffect } from "./replica-effect.js";

export class Gathering {
  /** Whether changes are waiting to be applied together with later ones. */
  hasChanges = false;
  /** The timer keeps running if the changes are applied early, and then serves the next batch. */
  isTimerSet = false;

  waitForMore(afterMs: number): ReplicaEffect[] {
    this.hasChanges = true;
    if (this.isTimerSet) return [];
    this.isTimerSet = true;
    return [{ kind: "wake", afterMs, timer: { kind: "gathered" } }];
  }

  onTimer(): void {
    this.isTimerSet = false;
  }

  onApplied(): void {
    this.hasChanges = false;
  }
}
