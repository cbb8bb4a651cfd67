/** Times and limits of the summary. All borders of a region use the same, because otherwise they would disagree. */
import { assert } from "@patina/base";

export interface SummaryConfig {
  /** From an app's disappearance to the removal of its row. Restarts and deploys take less than 5 s. */
  readonly holdDownMs: number;
  /** The longest hold-down of an app that keeps flapping. It stays published meanwhile. */
  readonly holdDownMaxMs: number;
  /** Disappearances without a penalty; each further one doubles the hold-down. Deploys never reach this number. */
  readonly flapsFree: number;
  /** Half of an app's flaps are forgiven in this time. */
  readonly flapHalfLifeMs: number;
  /** Apps with recorded flaps. When full, the one that flapped longest ago is dropped. */
  readonly flappersMax: number;
  /** Removed apps whose last stamps are remembered. When full, the one removed longest ago is dropped. */
  readonly withdrawnMax: number;
  /** The fraction of its rows that a region may remove within `brakeWindowMs` without confirmation. */
  readonly withdrawFractionMax: number;
  /** Fewer removals in a window are always allowed. */
  readonly withdrawFloor: number;
  readonly brakeWindowMs: number;
  /** Rows per region. Further apps are refused with an effect, and published ones stay. */
  readonly appsMax: number;
  /** Refused apps that are remembered. Beyond this, routers ask the region about every unknown app until another agent publishes. */
  readonly overflowMax: number;
}

export const defaultSummaryConfig: SummaryConfig = {
  holdDownMs: 5_000,
  holdDownMaxMs: 120_000,
  flapsFree: 5,
  flapHalfLifeMs: 60_000,
  flappersMax: 10_000,
  withdrawnMax: 10_000,
  withdrawFractionMax: 0.2,
  withdrawFloor: 10,
  brakeWindowMs: 60_000,
  appsMax: 1_000_000,
  overflowMax: 100_000,
};

/** Small limits, so that tests reach them often. */
export const testSummaryConfig: SummaryConfig = {
  holdDownMs: 100,
  holdDownMaxMs: 1_000,
  flapsFree: 2,
  flapHalfLifeMs: 1_000,
  flappersMax: 4,
  withdrawnMax: 4,
  withdrawFractionMax: 0.5,
  withdrawFloor: 3,
  brakeWindowMs: 1_000,
  appsMax: 32,
  overflowMax: 4,
};

export function checkSummaryConfig(config: SummaryConfig): void {
  assert(config.holdDownMs <= config.holdDownMaxMs, "damping lengthens the hold-down");
  assert(config.withdrawFractionMax >= 0 && config.withdrawFractionMax <= 1, "withdrawFractionMax is a fraction");
  assert(config.withdrawFloor >= 1 && config.appsMax >= 1, "limits are positive");
  assert(config.flappersMax >= 1 && config.withdrawnMax >= 1, "limits are positive");
}
