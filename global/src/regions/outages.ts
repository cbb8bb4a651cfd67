/**
 * When a router can no longer query a region, it counts the region as "lost", and sends its traffic elsewhere. Once the
 * region responds again, it is "returning" for a minute, and then live. Every router logs these changes. One router,
 * the coordinator, also stores each outage in the routers' replicated database, so that it is recorded only once.
 */
import { coordinatorOf } from "@patina/base";
import { type Daemon, recordOutages } from "@patina/daemon";
import type { RegionLinks } from "@patina/router";
import { defaultLinkConfig } from "@patina/view";

const CONTACT_LINES = {
  lost: "a region is lost, so other regions get its traffic",
  returning: "a lost region answers again, and ranks last for a minute",
  live: "a region has its traffic back",
};

/**
 * Logs each change of a region's state. A short loss raises no health warning but diverts traffic for over a minute, so
 * operators need the log to explain it.
 */
export function logReachabilityChanges(log: Daemon["log"], links: RegionLinks): void {
  links.onRegion((region, link) => {
    // `contact` is `lost` or `returning`, and undefined while the region is live.
    let lastContact = link?.contact;
    link?.onStatusChange(() => {
      if (link.contact === lastContact) return;
      lastContact = link.contact;
      log[lastContact === "lost" ? "warn" : "info"]({ region }, CONTACT_LINES[lastContact ?? "live"]);
    });
  });
}

export function recordRegionOutages(daemon: Daemon, links: RegionLinks, lostRegions: () => readonly string[]): void {
  // Require a measured round trip, because a router that has just started considers a region live before any contact.
  const isUp = (region: string): boolean => {
    const link = links.find(region);
    return link?.rttMs !== undefined && link.failure === undefined && link.contact !== "lost";
  };
  let outageStartByRegion = new Map<string, number>();
  recordOutages(daemon, "region", () => {
    // A region counts as lost only after `lostAfterMs` of silence, so a new outage began that long ago.
    const silentSinceMs = daemon.now().wallMs - defaultLinkConfig.lostAfterMs;
    outageStartByRegion = new Map(
      lostRegions().map((region) => [region, outageStartByRegion.get(region) ?? silentSinceMs]),
    );
    const isCoordinator = coordinatorOf(daemon.nodeId, daemon.members()) === daemon.nodeId;
    // Returning undefined means that this router records nothing in this round.
    if (!isCoordinator || !daemon.replica.may("coordinate")) return undefined;
    // `isStopped` would mean a clean shutdown. A lost region is always recorded as unreachable instead.
    return { down: [...outageStartByRegion].map(([name, sinceMs]) => ({ name, sinceMs, isStopped: false })), isUp };
  });
}
