/** Times and limits of a border. All borders of a region use the same, so that a new publisher behaves like the last. */
import { assert } from "@patina/base";
import { checkSummaryConfig, defaultSummaryConfig, type SummaryConfig, testSummaryConfig } from "../config.js";

export interface BorderConfig {
  readonly summary: SummaryConfig;
  /** How long changes are collected before the touched apps are examined. */
  readonly gatherMs: number;
  /**
   * The same for a border that does not publish. It is longer, since reading an app's rows takes time, and no one waits for the
   * result.
   */
  readonly restingGatherMs: number;
  /** Apps examined per step. The rest follows `lookAgainMs` later, so that a flood never blocks the thread. */
  readonly appsPerLook: number;
  readonly lookAgainMs: number;
  /** The first so many agents in the order of publishers keep the summary, so that they can take over at once. */
  readonly keepersMax: number;
  /** With so many apps, a publisher goes on until its successor has begun. Fewer are examined within about a second. */
  readonly handOverFromApps: number;
  /** The shortest time between two decisions about the publisher, since members often change in crowds. */
  readonly roleMs: number;
  readonly heartbeatMs: number;
  /** Without a heartbeat at the global tier for this long, the next agent publishes. */
  readonly standInAfterMs: number;
  /** How often the region's whole index is compared with its data. */
  readonly auditMs: number;
  /** An audit divides the index into parts of about so many rows, up to `INDEX_PARTS_MAX` parts. */
  readonly rowsPerPart: number;
  /** An audit reads differing parts in rounds of about so many rows, and sends each round's repairs before the next. */
  readonly rowsPerRound: number;
  /** The shortest time between audits that routers cause, since the index may be large. */
  readonly doubtAuditMs: number;
  /** How long the doubts of routers are collected before such an audit. */
  readonly doubtGatherMs: number;
  /** By then a change has reached every agent of the region. */
  readonly settledMs: number;
  /** Rows per message to the global tier. */
  readonly rowsPerPublish: number;
  /** Characters of their names, so that long names do not make a message miss its deadline on a slow link. */
  readonly charsPerPublish: number;
  readonly retryMinMs: number;
  readonly retryMaxMs: number;
  /** Agents listed in the heartbeat. */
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
  doubtAuditMs: 2000,
  doubtGatherMs: 300,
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
  doubtAuditMs: 500,
  doubtGatherMs: 150,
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
