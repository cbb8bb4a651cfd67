/**
 * Reduces a region's data to one row per app for the global index. A row changes only when the app appears, disappears,
 * or changes its class (serving or standby), so a thousand other updates send nothing.
 *
 *   absent ──seen──► advertised ──gone──► hold-down ──over──► due ──brake allows──► absent
 *                        ▲   └──deleted─────────────────────────┤
 *                        └──────────────seen again──────────────┴── (brake holds: stays due, and advertised)
 *
 * The first few agents of the region run this on the same data and have the same state, but only the publisher sends
 * rows. Removals are slow on purpose: each waits for a hold-down period, and the brake stops mass removals. A
 * superfluous row (a "ghost") costs one request to the region, but a missing row makes a running app unfindable.
 */
import { amongParts, assert, type Hlc, type IndexParts, type Now, unreachable } from "@patina/base";
import { Brake } from "./brake.js";
import { checkSummaryConfig, type SummaryConfig } from "./config.js";
import { Damping } from "./damping.js";
import { Overflow } from "./overflow.js";
import { type PlacementClass, type Row, Rows } from "./rows.js";
import { WithdrawnStamps } from "./withdrawn-stamps.js";

export type { PlacementClass } from "./rows.js";

/** `atMs`: when it is due on the monotonic clock. Only the latest timer counts. */
export interface SummaryTimer {
  readonly kind: "due";
  readonly atMs: number;
}

export interface IndexRow {
  readonly app: string;
  /** Undefined for a removed row whose timestamp is still known. */
  readonly class: PlacementClass | undefined;
  /** The row's timestamp in the index, or 0 if it is from an older generation. */
  readonly highWater?: Hlc;
  /** The latest timestamp of the app's rows at this agent. If it is lower than `highWater`, this agent is behind. */
  readonly detailHighWater?: Hlc;
  /** The row must be published again, even if its class is right. */
  readonly isOutdated?: boolean;
}

export type SummaryInput =
  /**
   * The app's present class, or undefined if the region lacks it. `deliberate` means that it was deleted on purpose,
   * and skips the hold-down.
   */
  | {
      readonly kind: "observed";
      readonly app: string;
      readonly class: PlacementClass | undefined;
      readonly highWater: Hlc;
      readonly deliberate?: boolean;
    }
  /**
   * The region's rows in the index, to be audited regularly and after every change of role. Removed rows are included,
   * because a change with an earlier timestamp would lose against them. With `parts`, only those parts were read.
   */
  | { readonly kind: "index"; readonly rows: readonly IndexRow[]; readonly parts?: IndexParts | undefined }
  /** Set `publishing` only with complete data, because every row would otherwise look superfluous. */
  | { readonly kind: "role"; readonly publishing: boolean }
  | { readonly kind: "wake"; readonly timer: SummaryTimer }
  | { readonly kind: "confirm-withdrawals" };

export type SummaryEffect =
  | { readonly kind: "publish"; readonly app: string; readonly class: PlacementClass; readonly highWater: Hlc }
  | { readonly kind: "withdraw"; readonly app: string; readonly highWater: Hlc }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: SummaryTimer }
  /**
   * The brake is holding back the removal of `apps` rows out of `of`, which needs an alert. `apps` is 0 once none is
   * held.
   */
  | { readonly kind: "held"; readonly apps: number; readonly of: number }
  /** An audit found missing, wrong or outdated rows, and rows of absent apps. */
  | { readonly kind: "repair"; readonly missing: number; readonly ghosts: number }
  /** The app is not published, since the region already has `appsMax` rows. */
  | { readonly kind: "refused"; readonly app: string };

export interface SummaryCounts {
  /** Published changes. */
  readonly transitions: number;
  /** Rows republished after an audit found them missing, wrong, or of an older generation. */
  readonly repaired: number;
  /** Cancelled removals of apps that returned. */
  readonly suppressed: number;
  /** Removals stopped by the brake. */
  readonly held: number;
}

export class Summary {
  readonly #config: SummaryConfig;
  readonly #damping: Damping;
  readonly #brake: Brake;
  readonly #withdrawn: WithdrawnStamps;
  readonly #rows: Rows;
  readonly #overflow: Overflow;
  readonly #holdDown = new Map<Row, number>(); // The end of each hold-down.
  /** The rows that are ready for removal, and wait only for the brake. */
  readonly #due = new Set<Row>();
  #effects: SummaryEffect[] = [];
  #isPublishing = false;
  /** When the latest timer is due, or Infinity without one. */
  #armedMs = Infinity;
  #reportedHeldCount = 0;
  /** When an app last returned while others were held. */
  #returnedMs = -Infinity;
  #transitions = 0;
  #repaired = 0;
  #suppressed = 0;

  constructor(config: SummaryConfig, generation = 1) {
    checkSummaryConfig(config);
    this.#config = config;
    this.#rows = new Rows(generation);
    this.#overflow = new Overflow(config.overflowMax);
    this.#damping = new Damping(config);
    this.#brake = new Brake(config);
    this.#withdrawn = new WithdrawnStamps(config.withdrawnMax);
  }

  /** Handles one input. An observation without a change costs one lookup. */
  handle(input: SummaryInput, now: Now): SummaryEffect[] {
    switch (input.kind) {
      case "observed":
        this.#onObserved(input, now);
        break;
      case "index":
        if (this.#isPublishing) this.#audit(input.rows, input.parts, now);
        break;
      case "role":
        this.#isPublishing = input.publishing;
        break;
      case "wake":
        if (input.timer.atMs === this.#armedMs) this.#onWake(now);
        break;
      case "confirm-withdrawals":
        this.#brake.reset();
        this.#withdrawDue(now);
        // Reset again, so that the confirmed removals do not count against later ones.
        this.#brake.reset();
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

  /** The checksums that a router's map should have, in `count` parts. */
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
      held: this.#due.size,
    };
  }

  #onObserved(input: Extract<SummaryInput, { kind: "observed" }>, now: Now): void {
    const row = this.#rows.get(input.app);
    if (input.class === undefined) {
      if (row !== undefined) this.#onGone(row, input.highWater, input.deliberate === true, now);
      else this.#overflow.remove(input.app);
      return;
    }
    if (row === undefined) {
      this.#add(input.app, input.class, input.highWater);
      return;
    }
    const publishedAt = row.highWater;
    row.highWater = greater(row.highWater, input.highWater);
    if (!row.isObserved) this.#onReturn(row, now);
    if (row.class === input.class) return;
    this.#rows.setClass(row, input.class);
    // The timestamp must increase even without newer data, as when the schema's definition of an app has changed.
    row.highWater = greater(row.highWater, publishedAt + 1n);
    this.#publish(row);
  }

  #add(app: string, placement: PlacementClass, highWater: Hlc): void {
    if (this.#rows.size >= this.#config.appsMax) {
      if (this.#overflow.add({ app, class: placement, highWater })) this.#effects.push({ kind: "refused", app });
      return;
    }
    this.#publish(this.#rows.add(app, placement, this.#withdrawn.next(app, highWater), true));
  }

  #onGone(row: Row, highWater: Hlc, isDeliberate: boolean, now: Now): void {
    row.highWater = greater(row.highWater, highWater);
    // The app's disappearance is already known, so its hold-down is not restarted.
    if (!row.isObserved && !isDeliberate) return;
    row.isObserved = false;
    if (isDeliberate) {
      this.#holdDown.delete(row);
      this.#due.add(row);
      this.#settle(now);
    } else {
      const untilMs = now.monotonicMs + this.#damping.holdDownMs(row.app, now.monotonicMs);
      this.#holdDown.set(row, untilMs);
      this.#arm(untilMs, now);
    }
  }

  #onReturn(row: Row, now: Now): void {
    row.isObserved = true;
    this.#suppressed++;
    this.#holdDown.delete(row);
    this.#due.delete(row);
    if (this.#reportedHeldCount > 0) this.#returnedMs = now.monotonicMs;
    // With one removal less, the rest may no longer be a mass removal.
    if (this.#due.size + this.#reportedHeldCount > 0) this.#settle(now);
  }

  #onWake(now: Now): void {
    this.#armedMs = Infinity;
    let nextMs = Infinity;
    for (const [row, untilMs] of this.#holdDown) {
      if (untilMs > now.monotonicMs) nextMs = Math.min(nextMs, untilMs);
      else {
        this.#holdDown.delete(row);
        this.#due.add(row);
      }
    }
    this.#arm(nextMs, now);
    this.#settle(now);
  }

  /**
   * Compares the index with this agent's data. A superfluous row is removed like any other, subject to the brake. A row
   * that is newer than this agent's data is left alone, because this agent may be cut off from its region.
   */
  #audit(rows: readonly IndexRow[], parts: IndexParts | undefined, now: Now): void {
    const isPartRead = parts && amongParts(parts);
    const indexed = new Map(rows.map((row) => [row.app, row]));
    let missing = 0;
    let ghosts = 0;
    // First, publish the rows that are missing or wrong in the index.
    for (const row of this.#rows.values()) {
      if (isPartRead?.(row.part) === false) continue;
      const indexRow = indexed.get(row.app);
      const needsNoRepair =
        indexRow !== undefined && indexRow.isOutdated !== true && (indexRow.class === row.class || isAhead(indexRow));
      if (needsNoRepair) continue;
      // The row is due for removal, and another agent has already removed it.
      if (!row.isObserved && indexRow?.class === undefined) continue;
      row.highWater = greater(row.highWater, indexRow?.detailHighWater ?? 0n);
      this.#emitPublish(row);
      missing++;
    }
    // Then adopt the rows that only the index has, so that they can be withdrawn.
    for (const indexRow of indexed.values()) {
      const { app, class: placement, detailHighWater = 0n } = indexRow;
      if (placement === undefined || this.#rows.has(app) || isAhead(indexRow)) continue;
      if (this.#rows.size >= this.#config.appsMax + this.#config.overflowMax) break;
      // Another publisher may have had room for an app that is in the overflow here. That app keeps its row, despite
      // the limit.
      const row = this.#rows.add(app, placement, detailHighWater, this.#overflow.remove(app));
      if (row.isObserved) continue;
      this.#due.add(row);
      ghosts++;
    }
    this.#repaired += missing;
    if (missing + ghosts > 0) this.#effects.push({ kind: "repair", missing, ghosts });
    this.#settle(now);
  }

  /**
   * Removes all due rows or none. Rows in hold-down count towards the brake too, because a publisher with bad data
   * loses its apps one by one, and the first removal must wait until it is clear whether more follow. Likewise, nothing
   * is removed while held apps are still returning.
   */
  #settle(now: Now): void {
    const gone = this.#due.size + this.#holdDown.size;
    const returningUntilMs = this.#returnedMs + this.#config.holdDownMs;
    const isReturning = now.monotonicMs < returningUntilMs;
    if (!isReturning && this.#brake.allows(gone, this.#rows.size, now.monotonicMs)) this.#withdrawDue(now);
    this.#reportHeld();
    if (this.#due.size > 0) this.#arm(isReturning ? returningUntilMs : this.#brake.reliefMs, now);
  }

  #withdrawDue(now: Now): void {
    if (this.#due.size === 0) return;
    this.#brake.note(this.#due.size, now.monotonicMs);
    for (const row of this.#due) {
      assert(!row.isObserved, "an app that is there is not withdrawn");
      this.#rows.delete(row);
      this.#withdrawn.note(row.app, row.highWater);
      if (!this.#isPublishing) continue;
      this.#transitions++;
      this.#effects.push({ kind: "withdraw", app: row.app, highWater: row.highWater });
    }
    this.#due.clear();
    const room = this.#config.appsMax - this.#rows.size;
    for (const waiting of this.#overflow.take(room)) this.#add(waiting.app, waiting.class, waiting.highWater);
  }

  #reportHeld(): void {
    if (this.#due.size === this.#reportedHeldCount) return;
    this.#reportedHeldCount = this.#due.size;
    this.#effects.push({ kind: "held", apps: this.#due.size, of: this.#rows.size });
  }

  #publish(row: Row): void {
    if (!this.#isPublishing) return;
    this.#transitions++;
    this.#emitPublish(row);
  }

  #emitPublish({ app, class: placement, highWater }: Row): void {
    this.#effects.push({ kind: "publish", app, class: placement, highWater });
  }

  /** Arms one timer for the next event. */
  #arm(atMs: number, now: Now): void {
    if (atMs >= this.#armedMs) return;
    this.#armedMs = atMs;
    const afterMs = Math.max(0, atMs - now.monotonicMs);
    this.#effects.push({ kind: "wake", afterMs, timer: { kind: "due", atMs } });
  }
}

/** Whether the index has a later timestamp than this agent's data. */
function isAhead({ highWater = 0n, detailHighWater = 0n }: IndexRow): boolean {
  return highWater > detailHighWater;
}

function greater(a: Hlc, b: Hlc): Hlc {
  return a > b ? a : b;
}
