/**
 * Decides when `Summary` may remove a vanished app's row from the global index. A row passes two stages, and leaves
 * either of them if its app returns:
 *
 * 1. Hold-down: the row waits a few seconds, so that a restart changes nothing. `Damping` lengthens the wait of an app
 *    that keeps disappearing.
 * 2. Due: the row waits for the `Brake`, which limits mass removals. If 500 of 1000 apps vanish at once, for example,
 *    the publisher's data is probably wrong, and the brake blocks all due rows.
 */
import { Brake } from "./brake.ts";
import type { SummaryConfig } from "./config.ts";
import { Damping } from "./damping.ts";
import type { Row } from "./rows.ts";

export class PendingRemovals {
  readonly #config: SummaryConfig;
  readonly #damping: Damping;
  readonly #brake: Brake;
  /** The end of each row's hold-down. */
  readonly #holdDown = new Map<Row, number>();
  readonly #due = new Set<Row>();
  /** When an app last returned while other removals were blocked. */
  #returnedMs = -Infinity;

  constructor(config: SummaryConfig) {
    this.#config = config;
    this.#damping = new Damping(config);
    this.#brake = new Brake(config);
  }

  get due(): ReadonlySet<Row> {
    return this.#due;
  }

  /** Returns when the hold-down ends. */
  startHoldDown(row: Row, nowMs: number): number {
    const untilMs = nowMs + this.#damping.recordFlapAndGetDelayMs(row.app, nowMs);
    this.#holdDown.set(row, untilMs);
    return untilMs;
  }

  /** Makes the rows due whose hold-down is over. Returns when the next one ends, or Infinity if none is left. */
  expireHoldDowns(nowMs: number): number {
    let nextMs = Infinity;
    for (const [row, untilMs] of this.#holdDown) {
      if (untilMs > nowMs) nextMs = Math.min(nextMs, untilMs);
      else this.makeDue(row);
    }
    return nextMs;
  }

  makeDue(row: Row): void {
    this.#holdDown.delete(row);
    this.#due.add(row);
  }

  cancel(row: Row): void {
    this.#holdDown.delete(row);
    this.#due.delete(row);
  }

  /**
   * Call it when an app returns while other removals are blocked. More apps may return, so all removals pause for the
   * length of one hold-down.
   */
  pause(nowMs: number): void {
    this.#returnedMs = nowMs;
  }

  /**
   * Whether all due rows may be removed now. Rows in hold-down count towards the brake too, because a publisher with
   * bad data loses its apps one by one, and the first removal must wait until it is clear whether more follow.
   */
  mayRemoveDue(totalRows: number, nowMs: number): boolean {
    if (nowMs < this.#pausedUntilMs()) return false;
    return this.#brake.allows(this.#due.size + this.#holdDown.size, totalRows, nowMs);
  }

  /** When `mayRemoveDue` is worth asking again. */
  nextAttemptMs(nowMs: number): number {
    const pausedUntilMs = this.#pausedUntilMs();
    return nowMs < pausedUntilMs ? pausedUntilMs : this.#brake.oldestExpiresAtMs;
  }

  onDueRemoved(nowMs: number): void {
    this.#brake.recordRemovals(this.#due.size, nowMs);
    this.#due.clear();
  }

  /** Makes the brake forget all earlier removals. */
  resetBrake(): void {
    this.#brake.reset();
  }

  #pausedUntilMs(): number {
    return this.#returnedMs + this.#config.holdDownMs;
  }
}
