/**
 * What a router supplies to `Rib`, the class that builds its in-memory map of apps from the global index: a reader for
 * the index's tables, and a journal that survives a crash. The table `placements` has one row per app and region, and
 * `regions` has each region's heartbeat. A row's timestamp is its `epoch` and `hlc`, and its `origin` is the database
 * in which it was written.
 */
import type { SqlValue } from "@patina/base";
import type { Quarantine, QuarantinedRow } from "./quarantine.js";
import type { PlacementRow, RegionRow } from "./rows.js";
import type { Switches } from "./switches.js";

/** An unchecked row, with the origin that wrote it. A placement's timestamp comes from its region. */
export type StoredPlacement = PlacementRow & { readonly origin: SqlValue };

export type StoredRegion = RegionRow & {
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
  readonly origin: SqlValue;
};

/** Where a page ended; only the reader that made it can use it. The name in a damaged row may not even be text. */
export interface PageEnd {
  readonly name: SqlValue;
  readonly isText: boolean;
}

export interface PlacementsPage {
  readonly rows: readonly StoredPlacement[];
  /** Undefined after the last page. */
  readonly next: PageEnd | undefined;
}

/** The global tier's tables at this agent. */
export interface RibRows {
  /** The rows of one app, ordered by region. */
  placements(app: string): readonly StoredPlacement[];
  /**
   * The next `appsMax` apps with all their rows, ordered by app and region. `after` is the previous page's `next`, or
   * undefined for the first page.
   */
  placementsPage(after: PageEnd | undefined, appsMax: number): PlacementsPage;
  /** Ordered by region; only one if `region` is given. */
  regions(region?: string): readonly StoredRegion[];
}

/** Records which rows are being applied. After a crash, `interrupted` has the entries that were in progress. */
export interface ApplyJournal {
  readonly interrupted: readonly string[];
  during(states: readonly string[], take: () => void): void;
}

export interface RibOptions {
  readonly rows: RibRows;
  readonly journal: ApplyJournal;
  readonly quarantine: Quarantine;
  readonly switches: () => Switches;
  readonly wallMs: () => number;
  /** A row was quarantined. */
  readonly onQuarantined: (row: QuarantinedRow) => void;
}
