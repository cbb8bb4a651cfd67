/**
 * Decides when `consul reload` can no longer explain why some services or checks ("items") are missing from a Consul
 * agent's lists. `SteadyView` creates one `PossibleReload` for the items that go missing together, called a wave, and
 * shows it each later poll. After three polls in a row without a sign of a reload, the loss is accepted.
 *
 * A reload has two phases, each with its own sign:
 *
 * 1. Removing: a poll loses many items, and gains none. The lost items join the wave.
 * 2. Restoring: an item of the wave returns in a poll that has lost nothing.
 *
 * For example, polls that list 300, 120, 0, 90 and 300 items show a reload, whereas 300, 299, 299, 299 and 299 show a
 * real loss.
 *
 * Services in crash loops also come and go, but cannot imitate the restoring phase for long. If many are crashing,
 * every poll loses something. If few are, each counts just once, because an item leaves the wave when it returns.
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
  #wave: Items;
  /** The phase that the reload would be in, if it is one. */
  #phase: "removing" | "restoring" = "removing";
  #calmPolls = 0;
  #furtherReloads = 0;

  constructor(missing: Items) {
    this.#wave = missing;
  }

  get isOver(): boolean {
    return this.#calmPolls >= CALM_POLLS;
  }

  /** Whether the reload may still be running, and some item of its wave has not returned. */
  waitsFor(isMissing: (item: string) => boolean): boolean {
    return !this.isOver && [...this.#wave].some(isMissing);
  }

  observe({ missing, lostCount, hasGained, isCertainReload }: PollDifference, present: Items): void {
    const stillMissing = new Set([...this.#wave].filter((item) => !present.has(item)));
    const showsRestoring = stillMissing.size < this.#wave.size && lostCount === 0;
    const isMassLoss = lostCount >= LOST_AT_ONCE;
    const showsRemoving = isMassLoss && !hasGained;

    // A mass loss after the removal phase may be the start of another reload.
    const mayBeAnotherReload = isMassLoss && this.#phase === "restoring";
    if (mayBeAnotherReload) this.#furtherReloads++;
    const restartsRemovalPhase = mayBeAnotherReload && this.#furtherReloads <= FURTHER_RELOADS_MAX;

    const canExplainNewLosses = this.#phase === "removing" || restartsRemovalPhase || isCertainReload;
    if (canExplainNewLosses) {
      this.#wave = missing;
      this.#countPoll(showsRemoving || showsRestoring || isCertainReload);
      // The removal phase ends as soon as any item appears, unless it has only begun with this poll.
      this.#phase = hasGained && !restartsRemovalPhase ? "restoring" : "removing";
    } else {
      // New losses get their own `PossibleReload`. Only a returning item extends this wait.
      this.#wave = stillMissing;
      this.#countPoll(showsRestoring);
    }
  }

  #countPoll(hasSignOfReload: boolean): void {
    this.#calmPolls = hasSignOfReload ? 0 : this.#calmPolls + 1;
  }
}
