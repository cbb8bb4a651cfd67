/** Tells the record of outages which regions this router has lost. */
import { type Daemon, recordOutages } from "@patina/daemon";
import { defaultLinkConfig, type RegionLinks } from "@patina/view";

export function recordRegionOutages(daemon: Daemon, links: RegionLinks, lost: () => readonly string[]): void {
  // A router that has just started calls a region live before it has heard of it.
  const isUp = (region: string): boolean => {
    const link = links.find(region);
    return link?.rttMs !== undefined && link.failure === undefined && link.contact !== "lost";
  };
  let since = new Map<string, number>();
  recordOutages(daemon, "region", () => {
    const silentSinceMs = daemon.now().wallMs - defaultLinkConfig.lostAfterMs;
    since = new Map(lost().map((region) => [region, since.get(region) ?? silentSinceMs]));
    const isFirst = daemon.members().every(({ state, nodeId }) => state !== "alive" || nodeId >= daemon.nodeId);
    if (!isFirst || !daemon.hasSynced) return undefined;
    return { down: [...since].map(([name, sinceMs]) => ({ name, sinceMs, isStopped: false })), isUp };
  });
}
