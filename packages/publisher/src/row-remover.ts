/**
 * Removes the rows of vanished apps from the global index, cautiously. A row has `isObserved` set while its app exists
 * in the region. Two separate safeguards delay its removal:
 *
 * 1. Unless the app was deleted on purpose, the row waits for a "hold-down" period, in case the app is only restarting.
 * 2. The row is then "due". If too many rows are due at once, a brake blocks them all, and they are reported as `held`.
 *
 * `PendingRemovals` makes those decisions. This class acts on them, and returns the resulting effects: changes to
 * publish, reports for the operator, and requests for a timer.
 */
import type { Now } from "@patina/base";
import type { PendingRemovals } from "./pending-removals.ts";
import type { RowSlots } from "./row-slots.ts";
import type { Row } from "./rows.ts";
import type { SummaryEffect, SummaryTimer } from "./summary-messages.ts";

const NO_TIMER = Infinity;

export class RowRemover {
  readonly #removals: PendingRemovals;
  /** The region's rows, whose number is limited. Deleting one makes room for a waiting app. */
  readonly #slots: RowSlots;
  #timerDueMs = NO_TIMER;
  #reportedHeldCount = 0;

  constructor(removals: PendingRemovals, slots: RowSlots) {
    this.#removals = removals;
    this.#slots = slots;
  }

  onAppVanished(row: Row, now: Now): SummaryEffect[] {
    if (!row.isObserved) return []; // The disappearance is already known, so the hold-down is not restarted.
    row.isObserved = false;
    const untilMs = this.#removals.startHoldDown(row, now.monotonicMs);
    return this.#wakeAt(untilMs, now);
  }

  /** An app that was deleted on purpose skips the hold-down. */
  onAppDeleted(row: Row, now: Now): SummaryEffect[] {
    row.isObserved = false;
    this.#removals.makeDue(row);
    return this.removeIfAllowed(now);
  }

  onAppReturned(row: Row, now: Now): SummaryEffect[] {
    row.isObserved = true;
    this.#removals.cancel(row);
    // If one app returns while the brake is on, more may follow, so removals pause for one hold-down period.
    const isBrakeOn = this.#reportedHeldCount > 0;
    if (isBrakeOn) this.#removals.pause(now.monotonicMs);
    // With one removal less, the rest may no longer be a mass removal.
    return isBrakeOn || this.#removals.due.size > 0 ? this.removeIfAllowed(now) : [];
  }

  onTimer({ atMs }: SummaryTimer, now: Now): SummaryEffect[] {
    if (atMs !== this.#timerDueMs) return []; // This timer has been replaced.
    this.#timerDueMs = NO_TIMER;
    const nextExpiryMs = this.#removals.expireHoldDowns(now.monotonicMs);
    return [...this.#wakeAt(nextExpiryMs, now), ...this.removeIfAllowed(now)];
  }

  /** An operator allows the removals that the brake is blocking. */
  onConfirmed(now: Now): SummaryEffect[] {
    this.#removals.resetBrake();
    const changes = this.#removeDueRows(now);
    // Reset again, so that the confirmed removals do not count against later ones.
    this.#removals.resetBrake();
    return [...changes, ...this.#reportHeld()];
  }

  /** Removes all due rows or none. If the brake blocks them, it reports that, and tries again later. */
  removeIfAllowed(now: Now): SummaryEffect[] {
    const isAllowed = this.#removals.mayRemoveDue(this.#slots.rowCount, now.monotonicMs);
    const changes = isAllowed ? this.#removeDueRows(now) : [];
    const report = this.#reportHeld();
    const retry = this.#removals.due.size > 0 ? this.#wakeAt(this.#removals.nextAttemptMs(now.monotonicMs), now) : [];
    return [...changes, ...report, ...retry];
  }

  #removeDueRows(now: Now): SummaryEffect[] {
    if (this.#removals.due.size === 0) return [];
    const deletions = Array.from(this.#removals.due, (row) => this.#slots.delete(row));
    this.#removals.onDueRemoved(now.monotonicMs);
    return [...deletions, ...this.#slots.admitWaitingApps()];
  }

  #reportHeld(): SummaryEffect[] {
    const heldCount = this.#removals.due.size;
    if (heldCount === this.#reportedHeldCount) return [];
    this.#reportedHeldCount = heldCount;
    return [{ kind: "held", apps: heldCount, of: this.#slots.rowCount }];
  }

  /** Requests a timer, unless one will already fire by then. */
  #wakeAt(atMs: number, now: Now): SummaryEffect[] {
    if (atMs >= this.#timerDueMs) return [];
    this.#timerDueMs = atMs;
    const afterMs = Math.max(0, atMs - now.monotonicMs);
    return [{ kind: "wake", afterMs, timer: { kind: "due", atMs } }];
  }
}
