/**
 * The inputs and effects of `Summary`, the state machine that keeps one row per app for a region's part of the global
 * index. A row has the app's class (serving or standby) and a timestamp (`highWater`). When an app disappears, its row
 * stays for a "hold-down" period, and a "brake" holds back mass removals until an operator confirms them.
 */
import type { Hlc, IndexParts } from "@patina/base";
import type { PlacementClass } from "./rows.js";

/** `atMs`: when it is due on the monotonic clock. Only the latest timer counts. */
export interface SummaryTimer {
  readonly kind: "due";
  readonly atMs: number;
}

export interface IndexRow {
  readonly app: string;
  /** Undefined for a removed row whose timestamp is still known. */
  readonly class: PlacementClass | undefined;
  /** The row's timestamp in the index, or 0 if it is from an older generation. */
  readonly highWater?: Hlc;
  /** The latest timestamp of the app's rows at this agent. If it is lower than `highWater`, this agent is behind. */
  readonly detailHighWater?: Hlc;
  /** The row must be published again, even if its class is right. */
  readonly isOutdated?: boolean;
}

export type SummaryInput =
  /**
   * The app's present class, or undefined if the region lacks it. `deliberate` means that it was deleted on purpose,
   * and skips the hold-down.
   */
  | {
      readonly kind: "observed";
      readonly app: string;
      readonly class: PlacementClass | undefined;
      readonly highWater: Hlc;
      readonly deliberate?: boolean;
    }
  /**
   * The region's rows in the index, to be audited regularly and after every change of role. Removed rows are included,
   * because a change with an earlier timestamp would lose against them. With `parts`, only those parts were read.
   */
  | { readonly kind: "index"; readonly rows: readonly IndexRow[]; readonly parts?: IndexParts | undefined }
  /** Set `publishing` only with complete data, because every row would otherwise look superfluous. */
  | { readonly kind: "role"; readonly publishing: boolean }
  | { readonly kind: "wake"; readonly timer: SummaryTimer }
  | { readonly kind: "confirm-withdrawals" };

export type SummaryEffect =
  | { readonly kind: "publish"; readonly app: string; readonly class: PlacementClass; readonly highWater: Hlc }
  | { readonly kind: "withdraw"; readonly app: string; readonly highWater: Hlc }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: SummaryTimer }
  /**
   * The brake is holding back the removal of `apps` rows out of `of`, which needs an alert. `apps` is 0 once none is
   * held.
   */
  | { readonly kind: "held"; readonly apps: number; readonly of: number }
  /** An audit found missing, wrong or outdated rows, and rows of absent apps. */
  | { readonly kind: "repair"; readonly missing: number; readonly ghosts: number }
  /** The app is not published, since the region already has `appsMax` rows. */
  | { readonly kind: "refused"; readonly app: string };

export interface SummaryCounts {
  /** Published changes. */
  readonly transitions: number;
  /** Rows republished after an audit found them missing, wrong, or of an older generation. */
  readonly repaired: number;
  /** Cancelled removals of apps that returned. */
  readonly suppressed: number;
  /** Removals stopped by the brake. */
  readonly held: number;
}
