/**
 * The inputs and effects of `Summary`, the state machine that tells the global index which apps a region runs. The
 * index has one row per app and region. `Summary` publishes the row when the app appears, and withdraws it a while
 * after the app disappears. It also audits the index regularly, by reading the rows back and repairing any differences.
 *
 * A row's `class` is `serving` if one of the app's machines is started, and otherwise `standby`. Its `highWater` is a
 * timestamp: of two changes to a row, the index keeps the later one.
 */
import type { Hlc, IndexParts } from "@patina/base";
import type { PlacementClass } from "./rows.ts";

/**
 * A timer for delayed withdrawals, due at `atMs` on the monotonic clock. Each new timer replaces the previous timer.
 */
export interface SummaryTimer {
  readonly kind: "due";
  readonly atMs: number;
}

/** A row that an audit has read from the index, with annotations that this agent has added. */
export interface IndexRow {
  readonly app: string;
  /** Undefined if the row has been withdrawn. The index still keeps such a row's timestamp. */
  readonly class: PlacementClass | undefined;
  /** The row's timestamp in the index, or 0 if the region has been restored from a backup since. */
  readonly highWater?: Hlc;
  /**
   * Annotation: when the app last changed in this agent's database. If `highWater` is later, this agent may have missed
   * a change, so `Summary` leaves the row alone.
   */
  readonly detailHighWater?: Hlc;
  /** Annotation: the row is from before a restore, and must be published again even if its class is right. */
  readonly isOutdated?: boolean;
}

export type SummaryInput =
  /**
   * An app has been read from this agent's database. `class` is undefined if the app is gone. If it was deleted on
   * purpose (`deliberate`), its row is withdrawn without the usual delay.
   */
  | {
      readonly kind: "observed";
      readonly app: string;
      readonly class: PlacementClass | undefined;
      readonly highWater: Hlc;
      readonly deliberate?: boolean;
    }
  /**
   * An audit has read the region's rows from the index. `rows` includes withdrawn rows, because the index accepts a
   * repair only if it is dated after the withdrawal. If only some apps were read, `parts` names their hash buckets.
   */
  | { readonly kind: "index"; readonly rows: readonly IndexRow[]; readonly parts?: IndexParts | undefined }
  /**
   * This agent starts or stops publishing for its region. Start only after all apps have been `observed`, because an
   * audit would otherwise withdraw the rows of the remaining apps.
   */
  | { readonly kind: "role"; readonly publishing: boolean }
  | { readonly kind: "wake"; readonly timer: SummaryTimer }
  /** An operator allows a mass withdrawal. If too many apps disappear at once, their rows stay until this input. */
  | { readonly kind: "confirm-withdrawals" };

export type SummaryEffect =
  | { readonly kind: "publish"; readonly app: string; readonly class: PlacementClass; readonly highWater: Hlc }
  | { readonly kind: "withdraw"; readonly app: string; readonly highWater: Hlc }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: SummaryTimer }
  /**
   * An alert that a mass withdrawal is waiting for an operator. `{ apps: 80, of: 100 }` means 80 of the 100 rows.
   * `apps: 0` ends the alert.
   */
  | { readonly kind: "held"; readonly apps: number; readonly of: number }
  /** An audit found missing, wrong or outdated rows (`missing`), and rows of absent apps (`ghosts`). */
  | { readonly kind: "repair"; readonly missing: number; readonly ghosts: number }
  /** The app is not published, since the region already has `appsMax` rows. */
  | { readonly kind: "refused"; readonly app: string };

export interface SummaryCounts {
  /** Published changes. */
  readonly transitions: number;
  /** Rows republished after an audit found them missing, wrong, or from before a restore. */
  readonly repaired: number;
  /** Withdrawals that were cancelled because the app returned. */
  readonly suppressed: number;
  /** Withdrawals that are waiting for an operator. */
  readonly held: number;
}
