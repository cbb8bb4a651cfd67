/**
 * Selects the rows that an audit passes on for repair. In an audit, a region's publishing agent reads its rows back
 * from the global index, and compares them with its own list of apps (`Summary`). `compareRows` judges each row, and
 * this class keeps what must be remembered from one read to the next.
 */
import { amongParts as inBuckets, type IndexParts, type Now, partOf as bucketOf } from "@patina/base";
import type { IndexRow } from "../summary-messages.js";
import type { IndexedRow } from "./messages.js";
import type { NewerRow } from "./newer-rows.js";
import { compareRows, type LocalRegion } from "./row-comparison.js";

/** An audit reads the index in rounds, each of which covers some hash buckets of app names. */
export interface Round {
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const SINGLE_ROUND: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  /** This agent's own data, with which the index is compared. */
  readonly #parts: LocalRegion;
  /** Apps published since the index was requested: the index may show their old rows. */
  #justPublished = new Set<string>();
  /** For each app whose index row is newer than the local data, since when this agent has waited for the change. */
  #newer = new Map<string, NewerRow>();
  /** The index rows of apps that the summary lacks ("ghosts"), from the earlier rounds. At most `appsMax`. */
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

  /** Call it with the buckets whose checksums differ. All other rows are correct, so any wait for them ends. */
  onDiffering(buckets: IndexParts): void {
    const differs = inBuckets(buckets);
    this.#newer = new Map([...this.#newer].filter(([app]) => differs(bucketOf(app))));
  }

  /**
   * Prepares one round's index rows for `Summary`, which makes the repairs. A row's `class` is `serving`, `standby`, or
   * undefined for an absent app. The `unreadable` apps have never been read successfully, so they are left alone.
   */
  compare(
    rows: readonly IndexedRow[],
    unreadable: readonly string[],
    now: Now,
    { parts: buckets, isLast } = SINGLE_ROUND,
  ): IndexRow[] {
    const { summary } = this.#parts;
    const isWanted = inBuckets(buckets);
    const isInRound = (app: string): boolean => isWanted(bucketOf(app));
    const skippedApps = new Set([...this.#justPublished, ...unreadable]);

    const rowsToCompare = rows.filter(({ app }) => isInRound(app) && !skippedApps.has(app));
    const compared = compareRows(this.#parts, rowsToCompare, this.#newer, now);
    const waitsInOtherBuckets = [...this.#newer].filter(([app]) => !isInRound(app));
    this.#newer = new Map([...waitsInOtherBuckets, ...compared.waits]);

    // Skipped apps are reported with the class that the summary expects, so that it does not repair them.
    const assumedCorrect = [...skippedApps].map((app) => ({ app, class: summary.advertised(app) }));
    return [...this.#deferGhostsToLastRound(compared.rows, isLast), ...assumedCorrect];
  }

  /** Holds all ghosts back until the last round, so that the limit on mass removals sees their full number. */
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
