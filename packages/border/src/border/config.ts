/**
 * The timings and limits of the border, the component that publishes a region's list of apps to the global index. Every
 * agent of a region runs a border, but only one publishes at a time. All use the same settings, so that a new publisher
 * behaves like the previous one.
 */
import { assert } from "@patina/base";
import { checkSummaryConfig, defaultSummaryConfig, type SummaryConfig, testSummaryConfig } from "../config.js";

export interface BorderConfig {
  readonly summary: SummaryConfig;
  /** How long changes are collected before the touched apps are examined. */
  readonly gatherMs: number;
  /**
   * The same for an agent that is not publishing. It is longer, because reading an app's rows takes time, and nobody is
   * waiting for the result.
   */
  readonly restingGatherMs: number;
  /**
   * The apps examined per step. The next step follows `lookAgainMs` later, so that a flood of changes never blocks the
   * thread.
   */
  readonly appsPerLook: number;
  readonly lookAgainMs: number;
  /**
   * This many agents at the front of the publishing order keep the summary of all apps, so that they can take over at
   * once.
   */
  readonly keepersMax: number;
  /**
   * With at least this many apps, a publisher continues until its successor has started. A successor examines fewer
   * apps within about a second.
   */
  readonly handOverFromApps: number;
  /** The shortest time between two decisions about who publishes, because many members often change at once. */
  readonly roleMs: number;
  readonly heartbeatMs: number;
  /** Without a heartbeat at the global tier for this long, the next agent publishes. */
  readonly standInAfterMs: number;
  /** How often the region's whole index is compared with its data. */
  readonly auditMs: number;
  /** An audit compares checksums of parts with about this many rows each, up to `INDEX_PARTS_MAX` parts. */
  readonly rowsPerPart: number;
  /**
   * An audit reads the differing parts in rounds of about this many rows, and sends each round's repairs before the
   * next.
   */
  readonly rowsPerRound: number;
  /**
   * The shortest time between audits that are triggered by a router's report of a wrong row, because the index may be
   * large.
   */
  readonly reportAuditMs: number;
  /** How long such reports are collected before the audit starts. */
  readonly reportGatherMs: number;
  /** The time within which a change is assumed to reach every agent of the region. */
  readonly settledMs: number;
  /** The most rows in one message to a router. */
  readonly rowsPerPublish: number;
  /** Limits the total length of the app names in a message, so that it does not time out on a slow connection. */
  readonly charsPerPublish: number;
  readonly retryMinMs: number;
  readonly retryMaxMs: number;
  /** The most agent URLs that a heartbeat lists. */
  readonly apisMax: number;
}

export const defaultBorderConfig: BorderConfig = {
  summary: defaultSummaryConfig,
  gatherMs: 20,
  restingGatherMs: 1000,
  appsPerLook: 16,
  lookAgainMs: 4,
  keepersMax: 3,
  handOverFromApps: 2000,
  roleMs: 1000,
  heartbeatMs: 5000,
  standInAfterMs: 20_000,
  auditMs: 15_000,
  rowsPerPart: 64,
  rowsPerRound: 10_000,
  reportAuditMs: 2000,
  reportGatherMs: 300,
  settledMs: 30_000,
  rowsPerPublish: 500,
  charsPerPublish: 16_000,
  retryMinMs: 200,
  retryMaxMs: 5000,
  apisMax: 8,
};

/** Short times and small limits, so that tests reach them often. */
export const testBorderConfig: BorderConfig = {
  summary: {
    ...testSummaryConfig,
    holdDownMs: 800,
    holdDownMaxMs: 3000,
    withdrawFractionMax: 0.34,
    brakeWindowMs: 4000,
    appsMax: 256,
  },
  gatherMs: 20,
  restingGatherMs: 200,
  appsPerLook: 3,
  lookAgainMs: 4,
  keepersMax: 2,
  handOverFromApps: 20,
  roleMs: 400,
  heartbeatMs: 1000,
  standInAfterMs: 4000,
  auditMs: 2500,
  rowsPerPart: 1,
  rowsPerRound: 6,
  reportAuditMs: 500,
  reportGatherMs: 150,
  settledMs: 3000,
  rowsPerPublish: 4,
  charsPerPublish: 100,
  retryMinMs: 100,
  retryMaxMs: 1000,
  apisMax: 3,
};

export function checkBorderConfig(config: BorderConfig): void {
  checkSummaryConfig(config.summary);
  assert(
    config.standInAfterMs >= 3 * config.heartbeatMs,
    "every second heartbeat may be left out, and one may be late",
  );
  assert(config.gatherMs <= config.restingGatherMs, "who publishes looks at least as often as the others");
  assert(config.retryMinMs <= config.retryMaxMs, "a retry waits no longer than it may");
  assert(config.rowsPerPublish >= 1 && config.appsPerLook >= 1 && config.apisMax >= 1, "limits are positive");
  assert(config.keepersMax >= 1 && config.rowsPerPart >= 1 && config.rowsPerRound >= 1, "limits are positive");
}
