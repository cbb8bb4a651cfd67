/**
 * Starts a router's monitoring of the regions, once at startup. A region can fail in two independent ways:
 *
 * - Its heartbeats become overdue. The metrics show this, and the router sends the region the routers' addresses (an
 *   "introduction"), in case it has lost them.
 * - The router cannot query it, and counts it as "lost". This is logged, recorded as an outage, and raised as a
 *   finding, a warning in `patina status`.
 */
import type { Daemon } from "@patina/daemon";
import { gradesOf, type RegionState } from "@patina/placement";
import type { MemoryIndex } from "@patina/router";
import { systemNow } from "@patina/system";
import type { RouterMetrics } from "@patina/telemetry";
import type { PublisherAuth } from "./index/publisher-auth.ts";
import type { RouterDriver } from "./placement/router-driver.ts";
import { introduceRouters } from "./regions/introductions.ts";
import { logReachabilityChanges, recordRegionOutages } from "./regions/outages.ts";

interface RegionWatchOptions {
  /** Holds each region's last heartbeat. */
  readonly memoryIndex: MemoryIndex;
  /** Knows which regions may publish. */
  readonly publisherAuth: PublisherAuth;
  readonly metrics: RouterMetrics;
  readonly routerDriver: RouterDriver;
}

/** The delay before `lost-region` is reported, because a restore can make a region unreachable for a moment. */
const REPORT_LOSS_AFTER_SECONDS = 10;

/** Reports unreachable regions in metrics, findings and logs, and tells regions where the routers are. */
export function watchRegions(
  daemon: Daemon,
  { memoryIndex, publisherAuth, metrics, routerDriver }: RegionWatchOptions,
): void {
  const { router } = routerDriver;
  // A region whose CA has been removed is no longer expected. Its row stays, but its missing heartbeats raise no alert.
  const expectedRegions = (): RegionState[] =>
    [...memoryIndex.regions.values()].filter(({ region }) => publisherAuth.mayPublish(region));
  metrics.addRegionsGauge(() => gradesOf(expectedRegions(), systemNow(), routerDriver.config));
  metrics.addSearchesGauge(() => router.source.searchedApps);
  const lostRegions = (): string[] =>
    expectedRegions().flatMap(({ region }) => (router.links.find(region)?.contact === "lost" ? region : []));
  watchLost(daemon, lostRegions);
  logReachabilityChanges(daemon.log, router.links);
  recordRegionOutages(daemon, router.links, lostRegions);
  // The next introduction is due when a heartbeat becomes overdue, so plan it anew when the CAs or heartbeats change.
  const planIntroductions = introduceRouters(daemon, expectedRegions);
  publisherAuth.onCasReloaded(planIntroductions);
  memoryIndex.followRegions(planIntroductions);
}

/**
 * Reports the regions that this router cannot query. Heartbeats would not show this, because a region can send them
 * while its own API is unreachable.
 */
function watchLost(daemon: Daemon, lostRegions: () => readonly string[]): void {
  const text = (): string | undefined => {
    const names = lostRegions();
    if (names.length === 0) return undefined;
    return `this router counts ${names.join(", ")} as lost: its agents are unreachable, or most of them are down`;
  };
  daemon.watchFinding("lost-region", text, REPORT_LOSS_AFTER_SECONDS);
}
