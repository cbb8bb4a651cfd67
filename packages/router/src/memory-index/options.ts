/**
 * What a router supplies to `MemoryIndex`, the class that builds its in-memory map of apps from the global index.
 *
 * `MemoryIndex` reads two tables: `placements` has one row per app and region, and `regions` has each region's heartbeat. A bad
 * row must not break the router, so invalid rows are set aside in a quarantine. A journal also records which rows are
 * being applied, so that a row which has crashed the process can be found after the restart.
 */
import type { SqlValue } from "@patina/base";
import type { Quarantine, QuarantinedRow } from "./quarantine.ts";
import type { PlacementRow, RegionRow } from "./rows.ts";
import type { Switches } from "@patina/placement";

/** A row such as "iad runs shop", not yet validated. iad sets its timestamp. `origin` is the database that wrote it. */
export type StoredPlacement = PlacementRow & { readonly origin: SqlValue };

/** A heartbeat row, not yet validated. `epoch` and `hlc` together are its timestamp. */
export type StoredRegion = RegionRow & {
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
  readonly origin: SqlValue;
};

/**
 * A pagination cursor, to be passed back unchanged to the `MemoryIndexRows` that returned it. `name` has the bytes of the
 * page's last app name. `isText` says whether SQLite stores those bytes as text, since a damaged row may have a blob.
 */
export interface PageEnd {
  readonly name: SqlValue;
  readonly isText: boolean;
}

export interface PlacementsPage {
  readonly rows: readonly StoredPlacement[];
  /** Undefined after the last page. */
  readonly next: PageEnd | undefined;
}

/** Reads the two tables from this router's database. */
export interface MemoryIndexRows {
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
  /** Runs `apply`, and records `entries`, which identify the rows, as being in progress meanwhile. */
  during(entries: readonly string[], apply: () => void): void;
}

export interface MemoryIndexOptions {
  readonly rows: MemoryIndexRows;
  readonly journal: ApplyJournal;
  readonly quarantine: Quarantine;
  /** The tables, regions and writers whose changes an operator has told this router to ignore. */
  readonly switches: () => Switches;
  readonly wallMs: () => number;
  /** A row was quarantined. */
  readonly onQuarantined: (row: QuarantinedRow) => void;
}
