/**
 * Compares the region's rows in the index with this agent's data, and decides which differences the summary corrects. A row that
 * is newer than the data may tell of changes that have not arrived here, so it is left alone at first:
 *
 *   older than the data ─────────────────────────────────────────────────────► corrected at once
 *   newer ──nothing arrives for `settledMs`──┬─ the app runs here ───────────► published again, whoever is down
 *                                            └─ the app is not here ─────────► removed by a border that sees most members
 *
 * A superfluous row costs routers one question. A missing row hides an app, and a part of a region must not remove apps that
 * only the larger part has.
 */
import { amongParts, type Hlc, hlcToMs, type IndexParts, type Now, partOf } from "@patina/base";
import type { IndexRow, PlacementClass, Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import type { IndexedRow } from "./messages.js";
import { seesMost } from "./quorum.js";
import type { RegionView } from "./region-view.js";

/**
 * Borders add single ticks to the stamp of their data, to outrank an earlier row without any newer data. A row that is ahead by no
 * more than this counts as such a correction, since a change that has not arrived here is hardly ever that close.
 */
const CORRECTIONS_MAX = 64n;

/** An index row that is newer than this agent's data, since when this agent knows it. */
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

/** One of several readings that make up an audit. */
export interface Round {
  readonly parts: IndexParts;
  readonly isLast: boolean;
}

const WHOLE: Round = { parts: { count: 1, wanted: [0] }, isLast: true };

export class IndexAudit {
  readonly #parts: IndexAuditParts;
  /** Apps published since the index was requested: the index may show their old rows. */
  #moved = new Set<string>();
  /** At most one per row of the index. */
  #newer = new Map<string, NewerRow>();
  /** Rows of apps that are not here wait for the last round, so that the brake sees how many there are. At most `appsMax`. */
  #ghosts: IndexRow[] = [];

  constructor(parts: IndexAuditParts) {
    this.#parts = parts;
  }

  /** This border begins to publish. */
  begin(): void {
    this.#ghosts = [];
  }

  /** The rows of `unsent` apps are still on their way. */
  onRequested(unsent: Iterable<string>): void {
    this.#moved = new Set(unsent);
  }

  onPublished(app: string): void {
    this.#moved.add(app);
  }

  /** Rows of all other parts are right. */
  onDiffering(parts: IndexParts): void {
    const differs = amongParts(parts);
    this.#newer = new Map([...this.#newer].filter(([app]) => differs(partOf(app))));
  }

  /** The index for the summary. Apps in `unseen` have not been readable since the start, so nothing is known of them. */
  compare(rows: readonly IndexedRow[], unseen: readonly string[], now: Now, { parts, isLast } = WHOLE): IndexRow[] {
    const { summary, config } = this.#parts;
    const isWanted = amongParts(parts);
    const isRead = (app: string): boolean => isWanted(partOf(app));
    const unjudged = new Set([...this.#moved, ...unseen]);
    const newer = new Map([...this.#newer].filter(([app]) => !isRead(app)));
    const judged = rows.filter(({ app }) => isRead(app) && !unjudged.has(app));
    const compared = judged.map((row) => this.#compareRow(row, newer, now));
    this.#newer = newer;
    const isGhost = (row: IndexRow): boolean => row.class !== undefined && summary.advertised(row.app) === undefined;
    const ghosts = [...this.#ghosts.filter(isGhost), ...compared.filter(isGhost)];
    this.#ghosts = isLast ? [] : ghosts.slice(0, config.summary.appsMax);
    return [
      ...compared.filter((row) => !isGhost(row)),
      ...(isLast ? ghosts : []),
      ...[...unjudged].map((app) => ({ app, class: summary.advertised(app) })),
    ];
  }

  #compareRow(row: IndexedRow, newer: Map<string, NewerRow>, now: Now): IndexRow {
    const { view, summary, generation } = this.#parts;
    const { app, class: cls } = row;
    const isOfEarlier = row.generation < generation;
    const here = summary.classOf(app);
    // True for nearly all rows. An agent of the earlier generation could still overwrite its rows, so each is published once more.
    if (cls === here) return { app, class: cls, isOutdated: isOfEarlier };
    const detailHighWater = view.highWater(app);
    // A row of an earlier generation contains nothing that this agent could have missed.
    const highWater = isOfEarlier ? 0n : row.highWater;
    if (highWater < detailHighWater) return { app, class: cls, highWater, detailHighWater };
    // The correction outranks the row, also in the memory of this border.
    const corrected = { app, class: cls, highWater, detailHighWater: highWater + 1n };
    if (highWater - detailHighWater <= CORRECTIONS_MAX) return corrected;
    const before = this.#newer.get(app);
    const since = before?.highWater === highWater ? before : { highWater, sinceMs: now.monotonicMs };
    newer.set(app, since);
    const isWrong = this.#isWrong(since, rankOf(here) > rankOf(cls), now);
    return isWrong ? corrected : { app, class: cls, highWater, detailHighWater };
  }

  /** Whether nothing more will arrive that could explain the row. `isHidden`: the row shows less than runs here. */
  #isWrong({ highWater, sinceMs }: NewerRow, isHidden: boolean, now: Now): boolean {
    const { view, config } = this.#parts;
    const hasWaited = now.monotonicMs - sinceMs >= config.settledMs;
    if (!this.#seesEnough()) return isHidden && hasWaited;
    return hasWaited || hlcToMs(highWater) + config.settledMs < hlcToMs(view.regionHighWater());
  }

  /** True if no version is missing, and most of the members that may know more are connected. */
  #seesEnough(): boolean {
    const { view } = this.#parts;
    if (view.hasGaps()) return false;
    const connected = view.members().filter(({ state }) => state === "alive" || state === "left");
    return seesMost(view.voters(), new Set([view.nodeId, ...connected.map(({ nodeId }) => nodeId)]));
  }
}

function rankOf(cls: PlacementClass | undefined): number {
  return cls === undefined ? 0 : cls === "standby" ? 1 : 2;
}
