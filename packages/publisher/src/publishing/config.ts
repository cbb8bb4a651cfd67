/** The publisher's timings and limits. All agents use the same, so that a new publisher behaves like the previous one. */
import { assert } from "@patina/base";
import { checkSummaryConfig, defaultSummaryConfig, type SummaryConfig, testSummaryConfig } from "../config.ts";

export interface PublisherConfig {
  /** The limits of the published list (the "summary"), and the delays before an app is removed from it. */
  readonly summary: SummaryConfig;

  // Updating the summary. When an app's data changes, the publisher reads the app from the database again.

  /** How long the publisher collects changes before it reads the changed apps. */
  readonly gatherMs: number;
  /** How long the other agents collect changes. They read less often, because nobody needs their summaries yet. */
  readonly restingGatherMs: number;
  /** The most apps that are read in one batch, so that a flood of changes never blocks the thread. */
  readonly appsPerLook: number;
  /** The pause between two batches. */
  readonly lookAgainMs: number;

  // Sending the summary to the routers, the servers of the global index. The index has one row for each app.

  /** The most rows in one message. */
  readonly rowsPerPublish: number;
  /** Limits the total length of the app names in a message, so that it does not time out on a slow connection. */
  readonly charsPerPublish: number;
  /** The delay before a failed message is sent again. It doubles with each failure, up to `retryMaxMs`. */
  readonly retryMinMs: number;
  readonly retryMaxMs: number;
  /** How often the publisher sends the routers a heartbeat. */
  readonly heartbeatMs: number;
  /** The most agent URLs that a heartbeat lists. */
  readonly apisMax: number;

  // Choosing the publisher. The agents are ranked, and normally the first one publishes.

  /** The shortest time between two decisions about who publishes, because many members often change at once. */
  readonly roleMs: number;
  /** If the routers get no heartbeat for this long, the next agent publishes. */
  readonly standInAfterMs: number;
  /** How many of the highest-ranked agents keep a summary, so that they can take over at once. */
  readonly keepersMax: number;
  /**
   * The number of apps from which an outgoing publisher keeps publishing until its successor has started. A smaller
   * region needs no such overlap, because the successor reads all apps in about a second.
   */
  readonly handOverFromApps: number;

  // Auditing. The publisher compares the index with the region's data, and repairs wrong rows.

  /** How often an audit runs. */
  readonly auditMs: number;
  /**
   * The approximate number of rows per checksum. An audit divides the rows into at most `INDEX_PARTS_MAX` parts, and
   * compares one checksum for each part.
   */
  readonly rowsPerPart: number;
  /** The approximate number of rows that an audit reads and repairs at a time, from parts whose checksums differ. */
  readonly rowsPerRound: number;
  /** How long the publisher collects routers' reports of wrong rows before it starts an extra audit. */
  readonly reportGatherMs: number;
  /** The shortest time between an audit and such an extra audit, because the index may be large. */
  readonly reportAuditMs: number;
  /**
   * The time that a change may need to reach every agent. If an index row is newer than the publisher's data, the
   * publisher waits this long for the change before it overwrites the row.
   */
  readonly settledMs: number;
}

export const defaultPublisherConfig: PublisherConfig = {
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
export const testPublisherConfig: PublisherConfig = {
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

export function checkPublisherConfig(config: PublisherConfig): void {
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
