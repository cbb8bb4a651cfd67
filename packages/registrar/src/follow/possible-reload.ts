/**
 * Decides how long to wait for services or checks ("items") that have vanished from a Consul agent's lists. The cause
 * may be `consul reload`, which first removes all items and then restores them. For example, polls that list 300, 120,
 * 0, 90 and 300 items show a reload, whereas 300, 299, 299, 299 and 299 show a real loss.
 *
 * The caller creates one `PossibleReload` for the items that go missing together, and shows it each later poll.
 */

/** A loss is accepted after this many consecutive polls without a sign of a reload. */
const CALM_POLLS = 3;
/** Losing this many items between two polls suggests a reload. A deploy removes fewer. */
export const LOST_AT_ONCE = 20;
/**
 * How often another mass loss may extend the wait. One reload can directly follow another, but crash loops can look the
 * same, and must not extend it forever.
 */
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
   * True if many checks have disappeared or returned while their services stayed. A crash loop removes a service
   * together with its checks, so this must be a reload. The sign works even if each poll falls into a different reload.
   */
  readonly isCertainReload: boolean;
}

export class PossibleReload {
  /** The items whose return is awaited. */
  #awaitedItems: Items;
  /** A reload is taken to be removing items until a poll gains one, and to be restoring them from then on. */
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

  observe(poll: PollDifference, present: Items): void {
    const notReturned = new Set([...this.#awaitedItems].filter((item) => !present.has(item)));
    const hasAnyReturned = notReturned.size < this.#awaitedItems.size;

    // The poll counts as calm, unless a sign of a reload resets the count.
    this.#calmPolls++;
    // Returning items are such a sign, provided that none is lost. In crash loops, every poll would lose something.
    if (hasAnyReturned && poll.lostCount === 0) this.#resetCalmPolls();
    if (poll.isCertainReload) this.#resetCalmPolls();

    // Now decide which items to await. While the reload is still removing items, any new loss belongs to it.
    if (this.#phase === "removing") this.#attributeLossesToReload(poll);
    else this.#observeWhileRestoring(poll, notReturned);
  }

  /** Treats the poll's losses as part of the reload, so everything that is missing now is awaited. */
  #attributeLossesToReload(poll: PollDifference): void {
    this.#awaitedItems = poll.missing;
    this.#phase = poll.hasGained ? "restoring" : "removing";
    // If many items vanish and none appears, as in 300, 120, 0, the reload is still running.
    if (isMassLoss(poll) && !poll.hasGained) this.#resetCalmPolls();
  }

  /** A reload that is restoring items loses none. New losses are therefore either another reload, or unrelated. */
  #observeWhileRestoring(poll: PollDifference, notReturned: Items): void {
    if (isMassLoss(poll) && this.#furtherReloads < FURTHER_RELOADS_MAX) {
      // Probably another reload, as in 0, 90, 10.
      this.#furtherReloads++;
      this.#attributeLossesToReload(poll);
      this.#phase = "removing"; // The new reload starts in its first phase, even if this poll has also gained items.
    } else if (poll.isCertainReload) {
      // Certainly a reload and not a crash loop, so `FURTHER_RELOADS_MAX` does not apply.
      this.#attributeLossesToReload(poll);
    } else {
      // The usual case, as in 0, 90, 300. Any new loss is unrelated, and gets its own `PossibleReload`. An item that
      // has returned is no longer awaited, so a service that keeps crashing extends the wait just once.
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
