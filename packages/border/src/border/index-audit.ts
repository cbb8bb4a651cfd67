/**
 * In an audit, a region's publishing agent reads its rows back from the global index. Its own list of apps (`Summary`)
 * then repairs the rows that differ. This class stands between the two, and holds back repairs that would be premature.
 */
import { amongParts as inBuckets, type IndexParts, type Now, partOf as bucketOf } from "@patina/base";
import type { IndexRow } from "../summary-messages.js";
import type { IndexedRow } from "./messages.js";
import type { NewerRow } from "./newer-rows.js";
import { compareRows, type LocalRegion } from "./row-comparison.js";

/** An audit reads the index in rounds, each of which covers some hash buckets of app names. */
export interface Round {
  /** The buckets to read. For example, `{ count: 4, wanted: [0, 1] }` covers half of all apps. */
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const SINGLE_ROUND: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  /** This agent's summary, database and configuration. */
  readonly #parts: LocalRegion;
  /** The apps that were published during the read. The index may still show their old rows, which need no repair. */
  #justPublished = new Set<string>();
  /**
   * The waiting repairs, by app, each with the time when its wait began. A repair waits if the index row is newer than
   * this agent's data, because the row may reflect a change that has not replicated here yet.
   */
  #newer = new Map<string, NewerRow>();
  /** The index rows whose apps no longer exist here ("ghosts"). Their removal is held back until the last round. */
  #ghosts: IndexRow[] = [];

  constructor(local: LocalRegion) {
    this.#parts = local;
  }

  /** Call it when this agent starts to publish. */
  begin(): void {
    this.#ghosts = [];
  }

  /**
   * Call it when the index is requested. The rows of the `unsent` apps are still on their way, and are not compared.
   */
  onRequested(unsent: Iterable<string>): void {
    this.#justPublished = new Set(unsent);
  }

  onPublished(app: string): void {
    this.#justPublished.add(app);
  }

  /** Call it with the buckets whose checksums differ. All others are correct, so their waiting repairs are dropped. */
  onDiffering(buckets: IndexParts): void {
    const differs = inBuckets(buckets);
    this.#newer = new Map([...this.#newer].filter(([app]) => differs(bucketOf(app))));
  }

  /**
   * Takes one round's index rows, and returns the rows to show to `Summary`. The `unreadable` apps are left alone,
   * because this agent has never managed to read them from its own database.
   */
  compare(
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
    // This marks which rows may be repaired now, and returns the waits that begin or continue in this round's buckets.
    const compared = compareRows(this.#parts, rowsToCompare, this.#newer, now);
    const waitsInOtherBuckets = [...this.#newer].filter(([app]) => !isInRound(app));
    this.#newer = new Map([...waitsInOtherBuckets, ...compared.waits]);

    // `Summary` would take an omitted row for a missing one, so each skipped app gets the row that `Summary` expects.
    // A row's `class` is `serving`, `standby`, or undefined for an absent app.
    const assumedCorrect = [...skippedApps].map((app) => ({ app, class: summary.advertised(app) }));
    return [...this.#deferGhostsToLastRound(compared.rows, isLast), ...assumedCorrect];
  }

  /** `Summary` blocks the removal of suspiciously many apps. For that, it must see the ghosts of all rounds at once. */
  #deferGhostsToLastRound(rows: readonly IndexRow[], isLastRound: boolean): IndexRow[] {
    const { summary, config } = this.#parts;
    const isGhost = (row: IndexRow): boolean => row.class !== undefined && summary.advertised(row.app) === undefined;
    // Check the earlier ghosts again, because their apps may have appeared since.
    const ghosts = [...this.#ghosts, ...rows].filter(isGhost);
    const otherRows = rows.filter((row) => !isGhost(row));
    this.#ghosts = isLastRound ? [] : ghosts.slice(0, config.summary.appsMax);
    return isLastRound ? [...otherRows, ...ghosts] : otherRows;
  }
}
