/**
 * Decides which rows of the global index a region's publishing agent may correct. Suppose the index says that `shop`
 * runs in this region, but this agent's database has no such app. Either the row is a stale "ghost", or `shop` is so
 * new that it has not replicated here yet. A row whose timestamp (`highWater`) is older than the local data is
 * therefore corrected at once, and a newer row only after the change behind it has had time to arrive.
 */
import { amongParts as inBuckets, type Hlc, type IndexParts, type Now, partOf as bucketOf } from "@patina/base";
import type { IndexRow } from "../summary-messages.js";
import type { Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import type { IndexedRow } from "./messages.js";
import { isWaitOver, type NewerRow, presenceLevel } from "./newer-rows.js";
import type { RegionView } from "./region-view.js";

/**
 * A correction overwrites a row by adding one tick to its timestamp. A row that is at most this many ticks ahead of the
 * local data counts as an earlier correction, because a real change is hardly ever that close.
 */
const CORRECTIONS_MAX = 64n;

export interface IndexAuditParts {
  readonly view: RegionView;
  /** This agent's list of the region's apps: what runs here (`classOf`), and what it publishes (`advertised`). */
  readonly summary: Summary;
  /** Increases each time the region is restored from a backup. */
  readonly generation: number;
  readonly config: BorderConfig;
}

/** An audit reads the index in rounds, each of which covers some hash buckets of app names. */
export interface Round {
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const SINGLE_ROUND: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  readonly #parts: IndexAuditParts;
  /** Apps published since the index was requested: the index may show their old rows. */
  #justPublished = new Set<string>();
  /** The rows that are newer than the local data, and whose changes this agent is waiting for. At most one per app. */
  #newer = new Map<string, NewerRow>();
  /**
   * Ghosts are collected until the last round, so that the limit on mass removals sees their full number. At
   * most `appsMax` are kept.
   */
  #ghosts: IndexRow[] = [];

  constructor(dependencies: IndexAuditParts) {
    this.#parts = dependencies;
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

    // Keep waiting for the newer rows of other buckets. `#compareRow` adds those of this round.
    const stillNewer = new Map([...this.#newer].filter(([app]) => !isInRound(app)));
    const rowsToCompare = rows.filter(({ app }) => isInRound(app) && !skippedApps.has(app));
    const compared = rowsToCompare.map((row) => this.#compareRow(row, stillNewer, now));
    this.#newer = stillNewer;

    // Skipped apps are reported with the class that the summary expects, so that it does not repair them.
    const assumedCorrect = [...skippedApps].map((app) => ({ app, class: summary.advertised(app) }));
    return [...this.#deferGhostsToLastRound(compared, isLast), ...assumedCorrect];
  }

  /** Returns the rows without their ghosts, except in the last round, which gets the ghosts of all rounds. */
  #deferGhostsToLastRound(rows: readonly IndexRow[], isLastRound: boolean): IndexRow[] {
    const { summary, config } = this.#parts;
    const isGhost = (row: IndexRow): boolean => row.class !== undefined && summary.advertised(row.app) === undefined;
    // Check the earlier ghosts again, because their apps may have appeared since.
    const ghosts = [...this.#ghosts, ...rows].filter(isGhost);
    const otherRows = rows.filter((row) => !isGhost(row));
    this.#ghosts = isLastRound ? [] : ghosts.slice(0, config.summary.appsMax);
    return isLastRound ? [...otherRows, ...ghosts] : otherRows;
  }

  #compareRow(row: IndexedRow, stillNewer: Map<string, NewerRow>, now: Now): IndexRow {
    const { view, summary, generation } = this.#parts;
    const { app, class: indexClass } = row;
    const predatesRestore = row.generation < generation;
    const localClass = summary.classOf(app);
    // Nearly all rows are correct. A row from before a restore is still published once more, because an agent of the
    // old generation could otherwise overwrite it.
    if (indexClass === localClass) return { app, class: indexClass, isOutdated: predatesRestore };

    const localTime = view.highWater(app);
    // A row from before a restore contains nothing that this agent could have missed.
    const indexTime = predatesRestore ? 0n : row.highWater;
    if (indexTime < localTime) return repairIfOlder(row, indexTime, localTime);
    const isEarlierCorrection = indexTime - localTime <= CORRECTIONS_MAX;
    if (isEarlierCorrection) return repairAnyway(row, indexTime);

    // The row is really newer. The wait for its change starts now, unless an earlier audit saw the same row.
    const before = this.#newer.get(app);
    const newerRow = before?.highWater === indexTime ? before : { highWater: indexTime, sinceMs: now.monotonicMs };
    stillNewer.set(app, newerRow);
    const understatesApp = presenceLevel(localClass) > presenceLevel(indexClass);
    const isWrong = isWaitOver(this.#parts, newerRow, understatesApp, now);
    return isWrong ? repairAnyway(row, indexTime) : repairIfOlder(row, indexTime, localTime);
  }
}

/** Reports a differing row with both timestamps. `Summary` repairs it unless the index's timestamp is later. */
function repairIfOlder(row: IndexedRow, indexTime: Hlc, localTime: Hlc): IndexRow {
  return { app: row.app, class: row.class, highWater: indexTime, detailHighWater: localTime };
}

/** Forces the repair, by claiming that the local data is one tick later than the row. */
function repairAnyway(row: IndexedRow, indexTime: Hlc): IndexRow {
  return repairIfOlder(row, indexTime, indexTime + 1n);
}
