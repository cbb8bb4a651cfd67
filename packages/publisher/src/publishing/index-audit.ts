/**
 * One agent of each region regularly audits the global index. It reads the region's rows back, and `Summary`, the
 * agent's own list of apps, repairs every row that differs from the list. The rows first pass through this class, which
 * holds back three kinds of premature repair:
 *
 * - The agent has just published a change of the app, which had not reached the index when the row was read.
 * - The row is newer than the agent's data, so the agent may be the one that is wrong.
 * - The row would be removed, but it is not yet known how many other rows will be removed too.
 */
import { amongParts as inBuckets, type IndexParts, type Now, partOf as bucketOf } from "@patina/base";
import type { IndexRow } from "../summary-messages.ts";
import type { IndexedRow } from "./messages.ts";
import type { NewerRow } from "./newer-rows.ts";
import { compareRows, type LocalRegion } from "./row-comparison.ts";

/** An audit reads the index in rounds, each of which covers some hash buckets of app names. */
export interface Round {
  /** The buckets to read. For example, `{ count: 4, wanted: [0, 1] }` covers half of all apps. */
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const SINGLE_ROUND: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  /** This agent's summary, database and configuration. The field is unrelated to a round's `parts`. */
  readonly #parts: LocalRegion;
  /** The apps whose new rows may not have reached the index when it was read. Their old rows need no repair. */
  #justPublished = new Set<string>();
  /** For each app whose index row is newer than the local data, since when this agent has been waiting to catch up. */
  #newer = new Map<string, NewerRow>();
  /**
   * The index rows whose apps no longer exist here ("ghosts"). Their removal is held back until the last round, or they
   * would pass the limit on mass withdrawals a few at a time.
   */
  #ghosts: IndexRow[] = [];

  constructor(local: LocalRegion) {
    this.#parts = local;
  }

  /** Forgets the ghosts of an unfinished audit. Call it when this agent starts or stops publishing. */
  forgetDeferredRemovals(): void {
    this.#ghosts = [];
  }

  /** Call it when the index is about to be read. The new rows of the `unsent` apps are still on their way. */
  skipUnsentApps(unsent: Iterable<string>): void {
    this.#justPublished = new Set(unsent);
  }

  onPublished(app: string): void {
    this.#justPublished.add(app);
  }

  /** Takes the buckets whose checksums differ. The rows in all other buckets are correct, so their waits end. */
  endWaitsOutside(buckets: IndexParts): void {
    const differs = inBuckets(buckets);
    this.#newer = new Map([...this.#newer].filter(([app]) => differs(bucketOf(app))));
  }

  /**
   * Takes one round's index rows, and returns the rows to show to `Summary`. The `unreadable` apps are left alone,
   * because this agent has never managed to read them from its own database.
   */
  deferPrematureRepairs(
    rows: readonly IndexedRow[],
    unreadable: readonly string[],
    now: Now,
    { parts: buckets, isLast } = SINGLE_ROUND,
  ): IndexRow[] {
    const { summary } = this.#parts;
    const isBucketInRound = inBuckets(buckets);
    const isInRound = (app: string): boolean => isBucketInRound(bucketOf(app));
    const skippedApps = new Set([...this.#justPublished, ...unreadable]);

    const rowsToCompare = rows.filter(({ app }) => isInRound(app) && !skippedApps.has(app));
    // `compareRows` marks the rows that may be repaired now. Its `waits` cover only this round's buckets.
    const compared = compareRows(this.#parts, rowsToCompare, this.#newer, now);
    const waitsInOtherBuckets = [...this.#newer].filter(([app]) => !isInRound(app));
    this.#newer = new Map([...waitsInOtherBuckets, ...compared.waits]);

    // If a skipped app were simply left out, `Summary` would conclude that the index lacks the app, and publish it
    // again. Each skipped app therefore gets a made-up row with the class (`serving` or `standby`) that `Summary`
    // expects.
    const assumedCorrect = [...skippedApps].map((app) => ({ app, class: summary.advertisedClassOf(app) }));
    return [...this.#deferGhostsToLastRound(compared.rows, isLast), ...assumedCorrect];
  }

  /**
   * Returns the rows without their ghosts, except that the last round returns the ghosts of all rounds. `Summary`
   * blocks the removal of suspiciously many apps, so it must see all ghosts at once. While the replica may lack running
   * apps, it sees none, and a later audit finds them again.
   */
  #deferGhostsToLastRound(rows: readonly IndexRow[], isLastRound: boolean): IndexRow[] {
    const { summary, config, view } = this.#parts;
    const isGhost = (row: IndexRow): boolean =>
      row.class !== undefined && summary.advertisedClassOf(row.app) === undefined;
    // Check the earlier ghosts again, because their apps may have appeared since.
    const ghosts = [...this.#ghosts, ...rows].filter(isGhost);
    const otherRows = rows.filter((row) => !isGhost(row));
    this.#ghosts = isLastRound ? [] : ghosts.slice(0, config.summary.appsMax);
    return isLastRound && view.mayLackApps !== true ? [...otherRows, ...ghosts] : otherRows;
  }
}
