/**
 * Decides what a region publishes to the global index: one row per app, with the app's class (`serving` if the app has
 * a started machine, or else `standby`). A row is sent when its app appears, disappears or changes class, and when the
 * index turns out to be wrong. Of two versions of a row, the index keeps the version with the later timestamp
 * (`highWater`).
 */
import { type Hlc, type IndexParts, type Now, unreachable } from "@patina/base";
import { checkSummaryConfig, type SummaryConfig } from "./config.ts";
import { rowsToRepublish } from "./index-repair.ts";
import { Overflow } from "./overflow.ts";
import { type PlacementClass, Rows } from "./rows.ts";
import { adoptGhosts } from "./ghost-rows.ts";
import { RowRemover } from "./row-remover.ts";
import { publishEffect, RowSlots } from "./row-slots.ts";
import { PendingRemovals } from "./pending-removals.ts";
import type { IndexRow, SummaryCounts, SummaryEffect, SummaryInput } from "./summary-messages.ts";

export class Summary {
  readonly #config: SummaryConfig;
  /** The rows that the index should have. `isObserved` is false if the app is gone, and its row awaits removal. */
  readonly #rows: Rows;
  /** The apps that are waiting for a row, because the region has reached its limit (`appsMax`). */
  readonly #overflow: Overflow;
  /** Adds a new app to `#rows` if there is room, or else to `#overflow`. */
  readonly #slots: RowSlots;
  /** The rows that await removal because their apps are gone. */
  readonly #removals: PendingRemovals;
  /** Removes each such row after a delay. If too many rows are due at once, it waits for an operator's confirmation. */
  readonly #remover: RowRemover;
  #effects: SummaryEffect[] = [];
  /** Only one agent of the region publishes. A few others keep their rows up to date too, ready to take over. */
  #isPublishing = false;
  /** The number of published changes, apart from repairs of the index. */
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
    this.#slots = new RowSlots(config, this.#rows, this.#overflow);
    this.#remover = new RowRemover(this.#removals, this.#slots);
  }

  /** Applies one input, and returns the effects for the caller to perform. An unchanged app costs only one lookup. */
  handle(input: SummaryInput, now: Now): SummaryEffect[] {
    switch (input.kind) {
      case "observed": // An app was read from the region's database. It has no class if it is gone.
        if (input.class === undefined) this.#onAppAbsent(input.app, input.highWater, input.deliberate === true, now);
        else this.#onAppPresent(input.app, input.class, input.highWater, now);
        break;
      case "index": // The region's rows have been read back from the index.
        if (this.#isPublishing) this.#repairIndex(input.rows, input.parts, now);
        break;
      case "role":
        this.#isPublishing = input.publishing;
        break;
      case "wake":
        this.#emit(this.#remover.onTimer(input.timer, now));
        break;
      case "confirm-withdrawals": // An operator allows a mass removal.
        this.#emit(this.#remover.onConfirmed(now));
        break;
      default:
        return unreachable(input);
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #onAppAbsent(app: string, changedAt: Hlc, isDeliberate: boolean, now: Now): void {
    const row = this.#rows.get(app);
    if (row === undefined) {
      this.#overflow.remove(app);
      return;
    }
    row.highWater = later(row.highWater, changedAt);
    // Unless the app was deleted on purpose, its removal is delayed in case it returns. A superfluous row only costs a
    // request to the region, whereas a missing row makes a running app unfindable.
    this.#emit(isDeliberate ? this.#remover.onAppDeleted(row, now) : this.#remover.onAppVanished(row, now));
  }

  #onAppPresent(app: string, appClass: PlacementClass, changedAt: Hlc, now: Now): void {
    const row = this.#rows.get(app);
    if (row === undefined) return this.#emit(this.#slots.add(app, appClass, changedAt));
    const previousTimestamp = row.highWater;
    row.highWater = later(row.highWater, changedAt);
    if (!row.isObserved) {
      // The app is back before its row was removed, so the removal is cancelled.
      this.#suppressed++;
      this.#emit(this.#remover.onAppReturned(row, now));
    }
    if (row.class === appClass) return; // The usual case, in which nothing is published.
    this.#rows.setClass(row, appClass);
    // The index accepts the new class only with a later timestamp. `changedAt` may not be later, because an edit of the
    // schema can change an app's class without any write to the app's data.
    row.highWater = later(row.highWater, previousTimestamp + 1n);
    this.#emit([publishEffect(row)]);
  }

  /** Makes the index match `#rows`. `bucketsRead` says which of the index's hash buckets `indexRows` cover. */
  #repairIndex(indexRows: readonly IndexRow[], bucketsRead: IndexParts | undefined, now: Now): void {
    const indexed = new Map(indexRows.map((row) => [row.app, row]));
    const wrongInIndex = rowsToRepublish(this.#rows.values(), indexed, bucketsRead);
    for (const row of wrongInIndex) {
      // The repair must be dated late enough to replace the index's row. The caller supplies a time for that purpose,
      // `detailHighWater`, which is normally the app's last change in this agent's database.
      const latestLocalWrite = indexed.get(row.app)?.detailHighWater ?? 0n;
      row.highWater = later(row.highWater, latestLocalWrite);
      this.#effects.push(publishEffect(row)); // Bypasses `#emit`, so that it does not count as a transition.
    }

    // A "ghost" is an index row whose app is not in the region. `#remover` works only on `#rows`, so `adoptGhosts`
    // copies the ghosts into `#rows`. Their removal is due at once.
    const ghosts = adoptGhosts(indexed.values(), this.#rows, this.#overflow, this.#config);
    for (const ghost of ghosts) this.#removals.makeDue(ghost);

    const missing = wrongInIndex.length;
    this.#repaired += missing;
    if (missing + ghosts.length > 0) this.#effects.push({ kind: "repair", missing, ghosts: ghosts.length });
    this.#emit(this.#remover.removeIfAllowed(now));
  }

  /** Queues effects for `handle` to return. Changes to the index are dropped unless this agent is publishing. */
  #emit(effects: readonly SummaryEffect[]): void {
    for (const effect of effects) {
      const changesIndex = effect.kind === "publish" || effect.kind === "withdraw";
      if (changesIndex && !this.#isPublishing) continue;
      if (changesIndex) this.#transitions++;
      this.#effects.push(effect);
    }
  }

  /** The app's class as last observed in the region, regardless of what is published. */
  observedClassOf(app: string): PlacementClass | undefined {
    const row = this.#rows.get(app);
    return row?.isObserved === true ? row.class : undefined;
  }

  /** The class that the index should have for the app; undefined if it should have no row. */
  advertisedClassOf(app: string): PlacementClass | undefined {
    return this.#rows.get(app)?.class;
  }

  /** The apps that should have a row in the index, including apps whose rows await removal. */
  apps(): Iterable<string> {
    return this.#rows.keys();
  }

  /** Apps beyond `appsMax`. They get a row when there is room. */
  get overflow(): Pick<Overflow, "size" | "apps"> {
    return this.#overflow;
  }

  /** The checksums that the index should have if its rows are divided into `count` hash buckets. */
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
      // A due row is removed at once, unless it is part of a mass removal that is waiting for an operator.
      held: this.#removals.due.size,
    };
  }
}

function later(a: Hlc, b: Hlc): Hlc {
  return a > b ? a : b;
}
