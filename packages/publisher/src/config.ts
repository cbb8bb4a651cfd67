/**
 * The timings and limits of the summary, the list of apps that a region publishes to the global index. Most of them
 * slow down removals: an app that disappears stays published for a "hold-down" period, and mass removals need an
 * operator's confirmation. All agents of a region use the same settings, because they would otherwise disagree about
 * what to publish.
 */
import { assert } from "@patina/base";

export interface SummaryConfig {
  /**
   * The delay between an app's disappearance and the removal of its row. Restarts and deployments take less than 5 s.
   */
  readonly holdDownMs: number;
  /** The longest hold-down of an app that keeps flapping. It stays published meanwhile. */
  readonly holdDownMaxMs: number;
  /**
   * How often an app may disappear before each further time doubles its hold-down. Deployments never reach this number.
   */
  readonly flapsFree: number;
  /** An app's count of disappearances halves in this time. */
  readonly flapHalfLifeMs: number;
  /** The most apps whose disappearances are counted. The least recent one is forgotten first. */
  readonly flappersMax: number;
  /** The most removals whose times are remembered, so that a returning app's row can be dated after its removal. */
  readonly withdrawnMax: number;
  /** The fraction of its rows that a region may remove within `brakeWindowMs` without confirmation. */
  readonly withdrawFractionMax: number;
  /** Fewer removals than this within one window are always allowed. */
  readonly withdrawFloor: number;
  readonly brakeWindowMs: number;
  /** The most apps that a region publishes. Further apps are rejected and reported, and published apps stay. */
  readonly appsMax: number;
  /**
   * The most rejected apps that are queued until there is room. Beyond this, the publishing agent loses track of them.
   * The index's servers must then ask the region about every app that they lack, until another agent takes over.
   */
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
