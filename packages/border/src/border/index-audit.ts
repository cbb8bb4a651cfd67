/**
 * Compares a region's rows in the global index with its publisher's data, and decides which differences to correct. An
 * index row that is newer than the data may reflect changes that have not reached this agent yet, so it is left alone
 * at first:
 *
 *   older than the data ────────────────────────────────────────────► corrected at once
 *   newer ──nothing arrives for `settledMs`──┬─ the app runs here ──► published again, whoever is down
 *                                            └─ the app is not here ► removed, if this agent can reach most members
 *
 * The rules favour keeping rows. A superfluous row (a "ghost") only costs routers one request, whereas a missing row
 * hides an app. The smaller side of a network partition must not remove apps that only the larger side has.
 */
import { amongParts, type Hlc, hlcToMs, type IndexParts, isUpFor, type Now, partOf } from "@patina/base";
import type { PlacementClass } from "../rows.js";
import type { IndexRow } from "../summary-messages.js";
import type { Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import type { IndexedRow } from "./messages.js";
import { seesMost } from "./quorum.js";
import type { RegionView } from "./region-view.js";

/**
 * Publishers add single ticks to a timestamp in order to overwrite a row without having newer data. A row that is ahead
 * by at most this many ticks counts as such a correction, because a real change that has not arrived is hardly ever
 * that close.
 */
const CORRECTIONS_MAX = 64n;

/** An index row that is newer than this agent's data, and when this agent first saw it. */
interface NewerRow {
  readonly highWater: Hlc;
  readonly sinceMs: number;
}

export interface IndexAuditParts {
  readonly view: RegionView;
  readonly summary: Summary;
  readonly generation: number;
  readonly config: BorderConfig;
}

/** An audit reads the index in rounds, each of which covers some "parts" (hash buckets of app names). */
export interface Round {
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const SINGLE_ROUND: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  readonly #parts: IndexAuditParts;
  /** Apps published since the index was requested: the index may show their old rows. */
  #justPublished = new Set<string>();
  /** By app, so there is at most one entry per row of the index. */
  #newer = new Map<string, NewerRow>();
  /**
   * Superfluous rows are collected until the last round, so that the limit on mass removals sees their full number. At
   * most `appsMax` are kept.
   */
  #ghosts: IndexRow[] = [];

  constructor(parts: IndexAuditParts) {
    this.#parts = parts;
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

  /** Call it with the parts whose checksums differ. The rows of all other parts are correct. */
  onDiffering(parts: IndexParts): void {
    const differs = amongParts(parts);
    this.#newer = new Map([...this.#newer].filter(([app]) => differs(partOf(app))));
  }

  /**
   * Prepares index rows for `Summary`, which makes the repairs. It knows each app's class (`serving` or `standby`) both
   * as observed in the region (`classOf`) and as the index should have it (`advertised`). An undefined class means that
   * the app is absent. The `unreadable` apps have never been read successfully, so they are left alone.
   */
  compare(
    rows: readonly IndexedRow[],
    unreadable: readonly string[],
    now: Now,
    { parts, isLast } = SINGLE_ROUND,
  ): IndexRow[] {
    const { summary, config } = this.#parts;
    const isWanted = amongParts(parts);
    const isInRound = (app: string): boolean => isWanted(partOf(app));
    const skippedApps = new Set([...this.#justPublished, ...unreadable]);
    // Keep the newer rows of other parts. `#compareRow` adds those of this round.
    const newer = new Map([...this.#newer].filter(([app]) => !isInRound(app)));
    const rowsToCompare = rows.filter(({ app }) => isInRound(app) && !skippedApps.has(app));
    const compared = rowsToCompare.map((row) => this.#compareRow(row, newer, now));
    this.#newer = newer;
    const isGhost = (row: IndexRow): boolean => row.class !== undefined && summary.advertised(row.app) === undefined;
    const ghosts = [...this.#ghosts.filter(isGhost), ...compared.filter(isGhost)];
    this.#ghosts = isLast ? [] : ghosts.slice(0, config.summary.appsMax);
    return [
      ...compared.filter((row) => !isGhost(row)),
      ...(isLast ? ghosts : []),
      // Skipped apps are reported with the class that the summary expects, so that it does not repair them.
      ...[...skippedApps].map((app) => ({ app, class: summary.advertised(app) })),
    ];
  }

  /**
   * Gives a differing row two timestamps: `highWater` from the index, and `detailHighWater` from this agent's data. The
   * summary repairs the row unless the index's timestamp is later. A row that is well ahead is recorded in `newer`.
   */
  #compareRow(row: IndexedRow, newer: Map<string, NewerRow>, now: Now): IndexRow {
    const { view, summary, generation } = this.#parts;
    const { app, class: cls } = row;
    const isOfEarlierGeneration = row.generation < generation;
    const localClass = summary.classOf(app);
    // Nearly all rows are correct. A row from before a restore is still published once more, because an agent of the
    // old generation could otherwise overwrite it.
    if (cls === localClass) return { app, class: cls, isOutdated: isOfEarlierGeneration };
    const detailHighWater = view.highWater(app);
    // A row of an earlier generation contains nothing that this agent could have missed.
    const highWater = isOfEarlierGeneration ? 0n : row.highWater;
    const withRealTimestamps = { app, class: cls, highWater, detailHighWater };
    if (highWater < detailHighWater) return withRealTimestamps; // The data is newer, so the row gets repaired.
    // To repair a row that is not older than the data, the data must claim to be one tick later than the row.
    const forcedRepair = { app, class: cls, highWater, detailHighWater: highWater + 1n };
    const isEarlierCorrection = highWater - detailHighWater <= CORRECTIONS_MAX;
    if (isEarlierCorrection) return forcedRepair;
    const before = this.#newer.get(app);
    const newerRow = before?.highWater === highWater ? before : { highWater, sinceMs: now.monotonicMs };
    newer.set(app, newerRow);
    const understatesApp = presenceLevel(localClass) > presenceLevel(cls);
    const isWrong = this.#isWrong(newerRow, understatesApp, now);
    return isWrong ? forcedRepair : withRealTimestamps;
  }

  /**
   * Whether no change that could explain the row is going to arrive. `understatesApp` means that the row shows less
   * than is running here, for example `standby` for an app that is serving.
   */
  #isWrong({ highWater, sinceMs }: NewerRow, understatesApp: boolean, now: Now): boolean {
    const { view, config } = this.#parts;
    const hasWaited = now.monotonicMs - sinceMs >= config.settledMs;
    if (!this.#hasCompleteView()) return understatesApp && hasWaited;
    // There is no need to wait if this agent already has changes that are more than `settledMs` later than the row.
    return hasWaited || hlcToMs(highWater) + config.settledMs < hlcToMs(view.regionHighWater());
  }

  /** True if no version is missing, and most of the members are either alive or have stopped cleanly. */
  #hasCompleteView(): boolean {
    const { view } = this.#parts;
    if (view.hasGaps()) return false;
    const accountedFor = view.members().filter(({ state }) => isUpFor("completeness", state));
    return seesMost(view.voters(), new Set([view.nodeId, ...accountedFor.map(({ nodeId }) => nodeId)]));
  }
}

function presenceLevel(cls: PlacementClass | undefined): number {
  if (cls === undefined) return 0;
  return cls === "standby" ? 1 : 2;
}
