/**
 * The inputs and effects of `Summary`, the state machine that tells the global index which apps a region runs. The
 * index has one row per app and region. `Summary` publishes the row when the app appears, and withdraws it a while
 * after the app disappears. It also audits the index regularly, by reading the rows back and repairing any differences.
 *
 * A row's `class` is `serving` if one of the app's machines is started, and otherwise `standby`. Its `highWater` is a
 * timestamp: of two changes to a row, the index keeps the later one.
 */
import type { Hlc, IndexParts } from "@patina/base";
import type { PlacementClass } from "./rows.js";

/** `atMs`: when it is due on the monotonic clock. Only the latest timer counts. */
export interface SummaryTimer {
  readonly kind: "due";
  readonly atMs: number;
}

/** A row that an audit has read back from the index. */
export interface IndexRow {
  readonly app: string;
  /** Undefined for a removed row whose timestamp is still known. */
  readonly class: PlacementClass | undefined;
  /** The row's timestamp in the index, or 0 if the region has been restored from a backup since. */
  readonly highWater?: Hlc;
  /**
   * Not from the index, but added for comparison: when the app last changed in this agent's own database. If the index
   * has a later timestamp, this agent is behind.
   */
  readonly detailHighWater?: Hlc;
  /** The row must be published again, even if its class is right. */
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
   * The region's rows have been read from the index for an audit, as happens regularly and after every `role` input.
   * Removed rows are included, because the index would ignore a repair with a timestamp before their removal.
   * If only some apps were read, `parts` names their hash buckets.
   */
  | { readonly kind: "index"; readonly rows: readonly IndexRow[]; readonly parts?: IndexParts | undefined }
  /**
   * Whether this agent is the one that publishes for its region. Set `publishing` only with complete data, because
   * every row would otherwise look superfluous.
   */
  | { readonly kind: "role"; readonly publishing: boolean }
  | { readonly kind: "wake"; readonly timer: SummaryTimer }
  /** If too many apps disappear at once, their rows stay until an operator confirms the removal with this input. */
  | { readonly kind: "confirm-withdrawals" };

export type SummaryEffect =
  | { readonly kind: "publish"; readonly app: string; readonly class: PlacementClass; readonly highWater: Hlc }
  | { readonly kind: "withdraw"; readonly app: string; readonly highWater: Hlc }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: SummaryTimer }
  /**
   * A mass removal is waiting for an operator, which needs an alert. `{ apps: 80, of: 100 }` means 80 of the 100 rows.
   * `apps` is 0 once none is waiting.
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
  /** Cancelled removals of apps that returned. */
  readonly suppressed: number;
  /** Removals that had to wait for an operator. */
  readonly held: number;
}
