/**
 * Decides how long to wait for services or checks ("items") that have gone missing from a Consul agent's lists. The
 * cause may be `consul reload`, which first removes all items and then restores them. For example, polls that list 300,
 * 120, 0, 90 and 300 items show a reload, whereas 300, 299, 299, 299 and 299 show a real loss.
 *
 * Each `PossibleReload` is the wait for one group of items that went missing together. Three signs of a reload make the
 * wait start over: many more items vanish, awaited items return, or many checks come or go without their services.
 * Services in a crash loop can imitate the first two signs, and must not extend the wait forever.
 */

/** The wait is over after this many consecutive calm polls. A poll is calm if it shows no sign of a reload. */
const CALM_POLLS = 3;
/** Losing this many items between two polls suggests a reload. A deploy removes fewer. */
export const LOST_AT_ONCE = 20;
/** One reload can directly follow another. Beyond this many further mass losses, the cause may be a crash loop. */
const FURTHER_RELOADS_MAX = 2;

/** A set of services and checks, each written as `service ID` or `check ID`. */
export type Items = ReadonlySet<string>;

/** How one poll differs from the previous one. */
export interface PollDifference {
  /** All known items that this poll lacks, including those that were already missing. */
  readonly missing: Items;
  /** The number of items that have newly gone missing. */
  readonly lostCount: number;
  /** Whether this poll has any item that the previous one lacked. */
  readonly hasGained: boolean;
  /**
   * True if many checks have disappeared or returned while their services stayed. A crash loop cannot cause this,
   * because a crashing service disappears together with its checks.
   */
  readonly isCertainReload: boolean;
}

export class PossibleReload {
  /** The items whose return is awaited. */
  #awaitedItems: Items;
  /** The reload counts as `removing` items until a poll gains an item, and as `restoring` them afterwards. */
  #phase: "removing" | "restoring" = "removing";
  #calmPolls = 0;
  #furtherReloads = 0;

  constructor(missing: Items) {
    this.#awaitedItems = missing;
  }

  get isOver(): boolean {
    return this.#calmPolls >= CALM_POLLS;
  }

  /** Whether the reload may still be running, and some awaited item has not returned. */
  waitsFor(isMissing: (item: string) => boolean): boolean {
    return !this.isOver && [...this.#awaitedItems].some(isMissing);
  }

  /** Updates the count of calm polls, and then the awaited items. `present` has all items that the new poll lists. */
  observe(poll: PollDifference, present: Items): void {
    const notReturned = new Set([...this.#awaitedItems].filter((item) => !present.has(item)));
    const hasAnyReturned = notReturned.size < this.#awaitedItems.size;

    // The poll counts as calm, unless a sign of a reload resets the count.
    this.#calmPolls++;
    // Returning items suggest a reload, unless the same poll also loses items, as it would during crash loops.
    if (hasAnyReturned && poll.lostCount === 0) this.#resetCalmPolls();
    if (poll.isCertainReload) this.#resetCalmPolls();

    // While the reload is still removing items, any new loss belongs to the reload.
    if (this.#phase === "removing") this.#attributeLossesToReload(poll);
    else this.#observeWhileRestoring(poll, notReturned);
  }

  /** Starts waiting for every item that is missing now, and infers the reload's phase from the poll. */
  #attributeLossesToReload(poll: PollDifference): void {
    this.#awaitedItems = poll.missing;
    this.#phase = poll.hasGained ? "restoring" : "removing";
    // If many items vanish and none appears, as in 300, 120, 0, the reload is still running.
    if (isMassLoss(poll) && !poll.hasGained) this.#resetCalmPolls();
  }

  /** Handles a poll in the `restoring` phase. This reload removes no more items, so a new loss has another cause. */
  #observeWhileRestoring(poll: PollDifference, notReturned: Items): void {
    if (isMassLoss(poll) && this.#furtherReloads < FURTHER_RELOADS_MAX) {
      // Another reload has probably started, as when the polls list 0, 90 and then 10 items.
      this.#furtherReloads++;
      this.#attributeLossesToReload(poll);
      this.#phase = "removing"; // The new reload starts in its first phase, even if this poll has also gained items.
    } else if (poll.isCertainReload) {
      // `FURTHER_RELOADS_MAX` only guards against crash loops, so it does not limit a proven reload.
      this.#attributeLossesToReload(poll);
    } else {
      // The reload goes on normally, as in 0, 90, 300, so ignore any new loss. Stop waiting for the items that have
      // returned. Otherwise a service that keeps crashing would extend the wait each time it returned.
      this.#awaitedItems = notReturned;
    }
  }

  #resetCalmPolls(): void {
    this.#calmPolls = 0;
  }
}

function isMassLoss(poll: PollDifference): boolean {
  return poll.lostCount >= LOST_AT_ONCE;
}
