/**
 * Reports the regions that this router has lost contact with. Every router logs when a region is lost, is returning, or
 * is live again. The live router with the lowest node id also passes the lost regions to `recordOutages`, so that each
 * outage is recorded once.
 */
import { coordinatorOf } from "@patina/base";
import { type Daemon, recordOutages } from "@patina/daemon";
import { defaultLinkConfig, type RegionLinks } from "@patina/view";

const CONTACT_LINES = {
  lost: "a region is lost, so other regions get its traffic",
  returning: "a lost region answers again, and ranks last for a minute",
  live: "a region has its traffic back",
};

/**
 * Logs each change of a region's state. A short loss raises no finding but diverts traffic for over a minute, so
 * operators need the log to explain it.
 */
export function logContacts(log: Daemon["log"], links: RegionLinks): void {
  links.onRegion((region, link) => {
    // `contact` is `lost` or `returning`, and undefined while the region is live.
    let known = link?.contact;
    link?.onStatusChange(() => {
      if (link.contact === known) return;
      known = link.contact;
      log[known === "lost" ? "warn" : "info"]({ region }, CONTACT_LINES[known ?? "live"]);
    });
  });
}

export function recordRegionOutages(daemon: Daemon, links: RegionLinks, lost: () => readonly string[]): void {
  // Require a measured round trip, because a router that has just started considers a region live before any contact.
  const isUp = (region: string): boolean => {
    const link = links.find(region);
    return link?.rttMs !== undefined && link.failure === undefined && link.contact !== "lost";
  };
  let since = new Map<string, number>();
  recordOutages(daemon, "region", () => {
    // A region counts as lost only after `lostAfterMs` of silence, so a new outage began that long ago.
    const silentSinceMs = daemon.now().wallMs - defaultLinkConfig.lostAfterMs;
    since = new Map(lost().map((region) => [region, since.get(region) ?? silentSinceMs]));
    const isFirst = coordinatorOf(daemon.nodeId, daemon.members()) === daemon.nodeId;
    // Returning undefined means that this router records nothing in this round.
    if (!isFirst || !daemon.hasSynced) return undefined;
    return { down: [...since].map(([name, sinceMs]) => ({ name, sinceMs, isStopped: false })), isUp };
  });
}
