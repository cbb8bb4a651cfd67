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
    // A reload returns items without losing others, whereas with many crashing services, every poll loses something.
    const showsRestoring = notReturned.size < this.#awaitedItems.size && poll.lostCount === 0;

    const startsFurtherReload = this.#tryCountFurtherReload(poll.lostCount);
    const mayBeRemoving = this.#phase === "removing" || startsFurtherReload || poll.isCertainReload;
    if (mayBeRemoving) {
      // The reload explains this poll's losses too, so wait for everything that is missing.
      this.#awaitedItems = poll.missing;
      const hasFinishedRemoving = poll.hasGained && !startsFurtherReload;
      this.#phase = hasFinishedRemoving ? "restoring" : "removing";
      const showsRemoving = poll.lostCount >= LOST_AT_ONCE && !poll.hasGained;
      this.#countPoll(showsRemoving || showsRestoring || poll.isCertainReload);
    } else {
      // The awaited set now only shrinks, so a service that keeps crashing and returning extends the wait just once.
      // New losses get their own `PossibleReload`.
      this.#awaitedItems = notReturned;
      this.#countPoll(showsRestoring);
    }
  }

  /** Returns true if this is a mass loss in the restoring phase, and may still count as the start of another reload. */
  #tryCountFurtherReload(lostCount: number): boolean {
    if (this.#phase === "removing" || lostCount < LOST_AT_ONCE) return false;
    this.#furtherReloads++;
    return this.#furtherReloads <= FURTHER_RELOADS_MAX;
  }

  #countPoll(hasSignOfReload: boolean): void {
    this.#calmPolls = hasSignOfReload ? 0 : this.#calmPolls + 1;
  }
}
