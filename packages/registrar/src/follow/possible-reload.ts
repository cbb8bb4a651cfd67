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
  /** The phase that the reload would be in, if it is one. */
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

    // The poll counts as calm, unless one of the rules below sees a sign of a reload and restarts the wait.
    this.#calmPolls++;
    // A reload returns items without losing others, whereas with many crashing services, every poll loses something.
    if (hasAnyReturned && poll.lostCount === 0) this.#restartWait();
    if (poll.isCertainReload) this.#restartWait();

    if (this.#phase === "removing") this.#observeRemoving(poll);
    else this.#observeRestoring(poll, notReturned);
  }

  /** As in 300, 120, 0. The reload explains this poll's losses too, so everything that is missing is awaited. */
  #observeRemoving(poll: PollDifference): void {
    this.#awaitedItems = poll.missing;
    this.#phase = poll.hasGained ? "restoring" : "removing";
    if (isMassLoss(poll) && !poll.hasGained) this.#restartWait();
  }

  /** As in 0, 90, 300, unless another reload interrupts. */
  #observeRestoring(poll: PollDifference, notReturned: Items): void {
    if (isMassLoss(poll) && this.#furtherReloads < FURTHER_RELOADS_MAX) {
      // As in 0, 90, 10: assume that another reload has begun.
      this.#furtherReloads++;
      this.#observeRemoving(poll);
      this.#phase = "removing"; // Even if the poll has also gained items.
    } else if (poll.isCertainReload) {
      // This cannot be a crash loop, so the limit does not apply.
      this.#observeRemoving(poll);
    } else {
      // The awaited set only shrinks, so a service that keeps crashing and returning extends the wait just once.
      // New losses get their own `PossibleReload`.
      this.#awaitedItems = notReturned;
    }
  }

  #restartWait(): void {
    this.#calmPolls = 0;
  }
}

function isMassLoss(poll: PollDifference): boolean {
  return poll.lostCount >= LOST_AT_ONCE;
}
