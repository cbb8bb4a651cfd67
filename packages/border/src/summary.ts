/**
 * Reduces a region's data to one row per app for the global index. A row changes only when the app appears, disappears,
 * or changes its class (serving or standby), so a thousand other updates send nothing. In the index, the row with the
 * later timestamp (`highWater`) wins.
 *
 * A superfluous row costs one request to the region, but a missing row makes a running app unfindable. A new app is
 * therefore published at once, whereas a removal is delayed, and is cancelled if the app returns.
 *
 * One agent of the region, the publisher, sends the rows. A few others run this silently, ready to take over.
 */
import { assert, type Hlc, type IndexParts, type Now, unreachable } from "@patina/base";
import { checkSummaryConfig, type SummaryConfig } from "./config.js";
import { isNewerThanLocalData, rowsToRepublish } from "./index-repair.js";
import { Overflow } from "./overflow.js";
import { type PlacementClass, type Row, Rows } from "./rows.js";
import { WithdrawnStamps } from "./withdrawn-stamps.js";
import { PendingRemovals } from "./pending-removals.js";
import type { IndexRow, SummaryCounts, SummaryEffect, SummaryInput } from "./summary-messages.js";

const NO_TIMER = Infinity;

export class Summary {
  readonly #config: SummaryConfig;
  /**
   * The row of a vanished app waits here for a hold-down period, and is then due for removal. If too many rows are due
   * at once, a brake holds them all, for an operator to confirm.
   */
  readonly #removals: PendingRemovals;
  /** The timestamps of removed rows, which a returning app's row must exceed. */
  readonly #withdrawn: WithdrawnStamps;
  /** The rows that the index should have. `isObserved` is false if the app is gone, and its row awaits removal. */
  readonly #rows: Rows;
  /** The apps that are waiting for a row, because the region has reached its limit (`appsMax`). */
  readonly #overflow: Overflow;
  #effects: SummaryEffect[] = [];
  #isPublishing = false;
  /** When the latest timer is due. */
  #timerDueMs = NO_TIMER;
  #reportedHeldCount = 0;
  /** The number of published changes, not counting an audit's republished rows, which are `#repaired`. */
  #transitions = 0;
  #repaired = 0;
  /** The number of removals that were cancelled because the app returned. */
  #suppressed = 0;

  /** `generation` increases each time the region is restored from a backup. */
  constructor(config: SummaryConfig, generation = 1) {
    checkSummaryConfig(config);
    this.#config = config;
    this.#rows = new Rows(generation);
    this.#overflow = new Overflow(config.overflowMax);
    this.#removals = new PendingRemovals(config);
    this.#withdrawn = new WithdrawnStamps(config.withdrawnMax);
  }

  /** Handles one input. An observation without a change costs one lookup. */
  handle(input: SummaryInput, now: Now): SummaryEffect[] {
    switch (input.kind) {
      case "observed":
        this.#onObserved(input, now);
        break;
      case "index": // The region's rows have been read back from the index.
        if (this.#isPublishing) this.#audit(input.rows, input.parts, now);
        break;
      case "role":
        this.#isPublishing = input.publishing;
        break;
      case "wake":
        if (input.timer.atMs === this.#timerDueMs) this.#onWake(now);
        break;
      case "confirm-withdrawals": // An operator allows the removals that the brake is holding.
        this.#removals.resetBrake();
        this.#withdrawDue(now);
        // Reset again, so that the confirmed removals do not count against later ones.
        this.#removals.resetBrake();
        this.#reportHeld();
        break;
      default:
        return unreachable(input);
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** The app's class as last observed in the region, regardless of what is published. */
  classOf(app: string): PlacementClass | undefined {
    const row = this.#rows.get(app);
    return row?.isObserved === true ? row.class : undefined;
  }

  /** The class that the index should have for the app; undefined if it should have no row. */
  advertised(app: string): PlacementClass | undefined {
    return this.#rows.get(app)?.class;
  }

  /** Every row that the index should have, including those in hold-down or held by the brake. */
  apps(): Iterable<string> {
    return this.#rows.keys();
  }

  /** Apps beyond `appsMax`. They get a row when there is room. */
  get overflow(): Pick<Overflow, "size" | "apps"> {
    return this.#overflow;
  }

  /** The checksums that the index should have if its rows are divided into `count` hash buckets ("parts"). */
  sums(count: number): number[] {
    return this.#rows.sums(count);
  }

  get appCount(): number {
    return this.#rows.size;
  }

  get counts(): SummaryCounts {
    return {
      transitions: this.#transitions,
      repaired: this.#repaired,
      suppressed: this.#suppressed,
      // Due rows are withdrawn at once if the brake allows it, so any that remain are held.
      held: this.#removals.due.size,
    };
  }

  #onObserved(input: Extract<SummaryInput, { kind: "observed" }>, now: Now): void {
    const row = this.#rows.get(input.app);
    // An observation without a class means that the region does not have the app.
    if (input.class === undefined) {
      if (row !== undefined) this.#onAppGone(row, input.highWater, input.deliberate === true, now);
      else this.#overflow.remove(input.app);
      return;
    }
    if (row === undefined) {
      this.#add(input.app, input.class, input.highWater);
      return;
    }
    const previousTimestamp = row.highWater;
    row.highWater = later(row.highWater, input.highWater);
    if (!row.isObserved) this.#onAppReturned(row, now);
    if (row.class === input.class) return; // The usual case, in which nothing is published.
    this.#rows.setClass(row, input.class);
    // The timestamp must increase even without newer data, as when the schema's definition of an app has changed.
    row.highWater = later(row.highWater, previousTimestamp + 1n);
    this.#publishChange(row);
  }

  #add(app: string, placement: PlacementClass, highWater: Hlc): void {
    if (this.#rows.size >= this.#config.appsMax) {
      if (this.#overflow.add({ app, class: placement, highWater })) this.#effects.push({ kind: "refused", app });
      return;
    }
    const existsInRegion = true;
    const timestamp = this.#withdrawn.next(app, highWater);
    this.#publishChange(this.#rows.add(app, placement, timestamp, existsInRegion));
  }

  #onAppGone(row: Row, highWater: Hlc, isDeliberate: boolean, now: Now): void {
    row.highWater = later(row.highWater, highWater);
    // The app's disappearance is already known, so its hold-down is not restarted.
    if (!row.isObserved && !isDeliberate) return;
    row.isObserved = false;
    if (isDeliberate) {
      this.#removals.makeDue(row);
      this.#withdrawIfAllowed(now);
    } else {
      const untilMs = this.#removals.startHoldDown(row, now.monotonicMs);
      this.#wakeAt(untilMs, now);
    }
  }

  #onAppReturned(row: Row, now: Now): void {
    row.isObserved = true;
    this.#suppressed++;
    this.#removals.cancel(row);
    // If one app returns while the brake is on, more may follow, so removals pause for one hold-down period.
    const isBrakeOn = this.#reportedHeldCount > 0;
    if (isBrakeOn) this.#removals.pause(now.monotonicMs);
    // With one removal less, the rest may no longer be a mass removal.
    if (isBrakeOn || this.#removals.due.size > 0) this.#withdrawIfAllowed(now);
  }

  #onWake(now: Now): void {
    this.#timerDueMs = NO_TIMER;
    const nextMs = this.#removals.expireHoldDowns(now.monotonicMs);
    this.#wakeAt(nextMs, now);
    this.#withdrawIfAllowed(now);
  }

  /** Repairs the index, whose rows the publisher regularly reads back. The brake applies to these removals too. */
  #audit(rows: readonly IndexRow[], parts: IndexParts | undefined, now: Now): void {
    const indexed = new Map(rows.map((row) => [row.app, row]));
    const wrongInIndex = rowsToRepublish(this.#rows.values(), indexed, parts);
    for (const row of wrongInIndex) {
      const latestLocalWrite = indexed.get(row.app)?.detailHighWater ?? 0n;
      row.highWater = later(row.highWater, latestLocalWrite);
      this.#emitPublish(row);
    }
    const missing = wrongInIndex.length;
    const ghosts = this.#queueGhostsForRemoval(indexed);
    this.#repaired += missing;
    if (missing + ghosts > 0) this.#effects.push({ kind: "repair", missing, ghosts });
    this.#withdrawIfAllowed(now);
  }

  /** Adds and counts the rows that only the index has ("ghosts"), so that they can be withdrawn. */
  #queueGhostsForRemoval(indexed: ReadonlyMap<string, IndexRow>): number {
    let ghosts = 0;
    for (const indexRow of indexed.values()) {
      const { app, class: placement, detailHighWater: latestLocalWrite = 0n } = indexRow;
      // Skip a row that is already withdrawn, that belongs in the index, or that is too new for this agent to judge.
      if (placement === undefined || this.#rows.has(app) || isNewerThanLocalData(indexRow)) continue;
      if (this.#rows.size >= this.#config.appsMax + this.#config.overflowMax) break;
      // Another publisher may have had room for an app that is in the overflow here. That app keeps its row, despite
      // the limit.
      const existsInRegion = this.#overflow.remove(app);
      const row = this.#rows.add(app, placement, latestLocalWrite, existsInRegion);
      if (existsInRegion) continue;
      this.#removals.makeDue(row);
      ghosts++;
    }
    return ghosts;
  }

  /** Removes all due rows or none. If the brake holds them, it reports that, and tries again later. */
  #withdrawIfAllowed(now: Now): void {
    if (this.#removals.mayRemoveDue(this.#rows.size, now.monotonicMs)) this.#withdrawDue(now);
    this.#reportHeld();
    if (this.#removals.due.size > 0) this.#wakeAt(this.#removals.nextAttemptMs(now.monotonicMs), now);
  }

  #withdrawDue(now: Now): void {
    if (this.#removals.due.size === 0) return;
    for (const row of this.#removals.due) {
      assert(!row.isObserved, "an app that is there is not withdrawn");
      this.#rows.delete(row);
      this.#withdrawn.note(row.app, row.highWater);
      if (!this.#isPublishing) continue;
      this.#transitions++;
      this.#effects.push({ kind: "withdraw", app: row.app, highWater: row.highWater });
    }
    this.#removals.onDueRemoved(now.monotonicMs);
    const room = this.#config.appsMax - this.#rows.size;
    for (const waiting of this.#overflow.take(room)) this.#add(waiting.app, waiting.class, waiting.highWater);
  }

  #reportHeld(): void {
    if (this.#removals.due.size === this.#reportedHeldCount) return;
    this.#reportedHeldCount = this.#removals.due.size;
    this.#effects.push({ kind: "held", apps: this.#removals.due.size, of: this.#rows.size });
  }

  #publishChange(row: Row): void {
    if (!this.#isPublishing) return;
    this.#transitions++;
    this.#emitPublish(row);
  }

  #emitPublish({ app, class: placement, highWater }: Row): void {
    this.#effects.push({ kind: "publish", app, class: placement, highWater });
  }

  /** Arms one timer for the next event. */
  #wakeAt(atMs: number, now: Now): void {
    if (atMs >= this.#timerDueMs) return;
    this.#timerDueMs = atMs;
    const afterMs = Math.max(0, atMs - now.monotonicMs);
    this.#effects.push({ kind: "wake", afterMs, timer: { kind: "due", atMs } });
  }
}

function later(a: Hlc, b: Hlc): Hlc {
  return a > b ? a : b;
}
